"""An installation of the last release becomes one of this version under load: nothing is lost, doubled or stands still.

The nodes are replaced first, and then services, relay and consumer, each in an order drawn anew. CONCORDAT_UPGRADES says
how often, CONCORDAT_SEED repeats a run.
"""

import os
from functools import partial
from pathlib import Path

import pytest
from earlier import successor_of
from shop import Customers, Order
from stack import call, wait_until

ROUNDS = int(os.environ.get("CONCORDAT_UPGRADES", "1"))
WORKERS = 4
# The last customer orders chairs at the order service: nobody else wants the same rows, and each of these orders must commit.
STOCK = {"lamp": 100_000, "desk": 30, "chair": 100_000}
BALANCES = {f"customer-{worker}": 1_000_000 for worker in range(WORKERS + 1)}
MIGRATIONS = Path(__file__).resolve().parents[3] / "migrations" / "participant"
NEWEST = max(int(path.name[:6]) for path in MIGRATIONS.glob("*.up.sql"))


def start_this_version(one):
    one.command[0] = successor_of(one)
    one.start()


def replace(one):
    assert one.terminate() == 0, one.log_tail()
    start_this_version(one)


def replace_node(shop, node):
    replace(node)
    node.wait_until_ready()
    shop.cluster.wait_for_leader()


def replace_relay_or_consumer(events, one):
    replace(one)
    events.wait_until_ready()


def replace_service(shop, service, url, database):
    """While branches of it are prepared and no node answers: it must start in spite of them, for nobody else can end them."""

    def leaves_branches_behind():
        for node in shop.cluster.nodes:
            node.pause()
        if shop.postgres.prepared_transactions(database):
            return True
        for node in shop.cluster.nodes:
            node.resume()
        return False

    wait_until(leaves_branches_behind, "a branch is prepared", explain=shop.log_tails)
    replace(service)
    service.wait_for_url(f"{url}/readyz")
    for node in shop.cluster.nodes:
        node.resume()
    shop.cluster.wait_for_leader()


def version_of_tables(postgres, database):
    return postgres.execute(database, "SELECT max(version) FROM concordat_schema_version")[0][0]


def order(worker, number):
    """Some find the shelf empty and must abort everywhere."""
    return Order(f"upgrade-{worker}-{number}", f"customer-{worker}", "desk" if number % 5 == 1 else "lamp", 1 + number % 3)


@pytest.mark.parametrize("round_", range(ROUNDS))
def test_a_released_version_is_upgraded_under_load(earlier_shop, rng, round_):
    shop, events = earlier_shop
    shop.fill(STOCK, BALANCES)
    nodes = [partial(replace_node, shop, node) for node in rng.sample(shop.cluster.nodes, 3)]
    steps = [partial(replace_service, shop, shop.orders, shop.orders_url, shop.ORDERS),
             partial(replace_service, shop, shop.inventory, shop.inventory_url, shop.INVENTORY),
             *(partial(replace_relay_or_consumer, events, one) for one in (events.relay, events.shippers[0]))]
    rng.shuffle(steps)
    customers = Customers(shop, WORKERS, order)
    placed = set()
    try:
        customers.resume()
        for step in nodes + steps:
            assert customers.wait_for_outcomes(10, seconds=60), shop.log_tails()
            step()
            answer = shop.place(Order("", f"customer-{WORKERS}", "chair", 1))  # by the service's own client
            assert answer.status == 201, answer
            placed.add(answer.json["order"])
        assert customers.wait_for_outcomes(10, seconds=60), shop.log_tails()
        customers.pause()
        shop.wait_until_settled()
        committed = customers.committed() | placed
        assert shop.imbalances(committed) == []
        events.wait_until_shipped(committed)
        assert set(events.shipped().items()) == {(order_id, 1) for order_id in committed}
        wait_until(lambda: all(version_of_tables(shop.postgres, database) == NEWEST
                               for database in (shop.ORDERS, shop.INVENTORY, events.SHIPPING)),
                   "all tables are upgraded", explain=shop.log_tails)
        for order_id, outcome in customers.outcomes.items():
            answer = call("GET", f"{rng.choice(shop.cluster.urls)}/v1/transactions/{order_id}")
            assert answer.member("outcome") == outcome, (order_id, outcome, answer)
    finally:
        for node in shop.cluster.nodes:
            node.resume()
        customers.close()
