"""The shop of the last release, whose orders have no numbers."""

from pathlib import Path

from shop import Shop
from stack import program


class EarlierShop(Shop):
    ASKS_FOR_NUMBERS = False
    PLACED = "SELECT id, customer, sku, quantity, amount FROM customer_order"


def successor_of(one):
    """Today's build of a program. The order service keeps its source, as a user's copy of it does."""
    name = Path(one.command[0]).name
    return str(program("earlier-order-service" if name == "order-service" else name))
