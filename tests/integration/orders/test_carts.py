"""An order with several lines is one branch in each service."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from stack import call, wait_until


def cart(**quantities):
    lines = [{"sku": sku, "quantity": quantity} for sku, quantity in quantities.items()]
    return {"customer": "ada", "amount": 30, "lines": lines}


def post(shop, key, body):
    return call("POST", f"{shop.orders_url}/orders", body, headers={"Idempotency-Key": key})


def test_a_cart_is_ordered_once_and_read_back(shop):
    before, body = shop.stock(), cart(lamp=2, chair=1)
    number = post(shop, "cart", body).json["number"]
    shop.wait_until_settled()
    assert [post(shop, "cart", one).status for one in (body, cart(lamp=2, chair=2))] == [201, 422]
    assert call("GET", f"{shop.orders_url}/orders/order-cart").json == body | {"order": "order-cart", "number": number}
    lines = "SELECT line, sku, quantity FROM order_line WHERE order_id = 'order-cart' ORDER BY line"
    assert shop.postgres.execute(shop.ORDERS, lines) == [(1, "lamp", 2), (2, "chair", 1)]
    assert shop.stock() == before | {"lamp": before["lamp"] - 2, "chair": before["chair"] - 1}


def test_a_repeated_order_is_found_after_its_table_has_gained_a_column(shop):
    assert post(shop, "column", cart(lamp=1, chair=1)).status == 201
    shop.wait_until_settled()
    shop.postgres.execute(shop.ORDERS, "ALTER TABLE customer_order ADD note text")
    try:
        assert post(shop, "column", cart(lamp=1, chair=1)).status == 201
    finally:
        shop.postgres.execute(shop.ORDERS, "ALTER TABLE customer_order DROP note")


def test_one_missing_article_aborts_the_whole_cart(shop):
    before = shop.stock(), shop.orders_placed()
    refusal = {"reason": "inventory: out of stock", "code": "out_of_stock", "details": {"sku": "desk"}}
    answers = [post(shop, "too-many", cart(chair=1, desk=99)).json for _ in range(2)]
    assert answers == [{"order": "order-too-many", "outcome": "aborted"} | refusal] * 2
    shop.wait_until_settled()
    assert (shop.stock(), shop.orders_placed()) == before


@pytest.mark.parametrize(
    "body",
    [
        cart(),
        cart(lamp=1.9),
        cart(lamp=1, chair=-1),
        cart(lamp=1) | {"sku": "desk"},
        cart(**{f"a{n}": 1 for n in range(101)}),
    ],
)
def test_a_wrong_cart_is_rejected(shop, body):
    assert post(shop, "wrong-cart", body).status == 400


def test_a_cart_locks_its_articles_in_sorted_order(shop):
    """While it waits for the chair, it must not hold the lamp."""
    waits = "SELECT FROM pg_locks WHERE NOT granted"
    with ThreadPoolExecutor() as pool, psycopg.connect(shop.postgres.url(shop.INVENTORY)) as holder:
        holder.execute("SELECT FROM stock WHERE sku = 'chair' FOR UPDATE")
        answer = pool.submit(post, shop, "sorted", cart(lamp=1, chair=1))
        wait_until(lambda: holder.execute(waits).rowcount, "the cart waits")
        assert holder.execute("SELECT FROM stock WHERE sku = 'lamp' FOR UPDATE SKIP LOCKED").rowcount == 1
    assert answer.result().status == 201
