"""The order of docs/guides/hot-rows.md: the order service's step has `hold`, and the inventory's is the pivot."""

import json
import subprocess
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import manual
import psycopg
import pytest
from shop import Order
from stack import SOURCE, call, program, wait_until

BUYERS = 8
SOLD_OUT = "aborted inventory: out of stock"


@pytest.fixture
def pool():
    with ThreadPoolExecutor(BUYERS) as pool:
        yield pool


@pytest.fixture
def new_sale(shop, new_order):
    """new_sale(stock, count): so many orders of different customers for a new article."""

    def make(stock, count):
        sku = new_order().order_id.replace("[", "-").replace("]", "")
        orders = [Order(f"{sku}-{number}", f"{sku}-{number}", sku, 1) for number in range(count)]
        shop.fill({sku: stock}, {order.customer: 100 for order in orders})
        return orders

    return make


def buy(shop, order):
    payload = shop.transaction(order)["branches"][0]["payload"] | {"order_id": order.order_id}
    command = [program("sale_client"), json.dumps(payload), *shop.cluster.urls]
    return subprocess.check_output(command, text=True, timeout=180).strip()


def wait_for_waiters(shop, database, count):
    waiters = f"SELECT count(*) FROM pg_stat_activity WHERE datname = '{database}' AND wait_event_type = 'Lock'"
    wait_until(lambda: shop.postgres.execute(database, waiters)[0][0] >= count, "they wait", explain=shop.log_tails)


def check_answers(shop, orders, answers):
    """The fixture `shop` checks the books afterwards."""
    shop.wait_until_settled()
    told = {order.order_id for order, answer in zip(orders, answers, strict=True) if answer.startswith("committed")}
    assert shop.orders_placed().keys() & {order.order_id for order in orders} == told


def test_the_page_shows_this_client():
    source = (SOURCE / "tests/integration/orders/programs/sale_client.cpp").read_text(encoding="utf-8")
    [block] = manual.blocks("docs/guides/hot-rows.md", "cpp")
    assert "".join(block.split()) in "".join(source.split())


def test_the_request_of_the_page_sells_the_article(shop, new_sale):
    [order] = new_sale(stock=1, count=1)
    [block] = manual.blocks("docs/guides/hot-rows.md", "http")
    text = block.replace("order-17", order.order_id).replace('"ada"', f'"{order.customer}"')
    line, body = text.replace('"lamp"', f'"{order.sku}"').split("\n", 1)
    method, path = line.split()
    answer = call(method, shop.cluster.wait_for_leader().url + path, json.loads(body))
    assert answer.member("outcome") == "committed", answer
    check_answers(shop, [order], ["committed"])


def test_the_article_sells_out_exactly(shop, new_sale, pool):
    orders = new_sale(stock=10, count=24)
    answers = list(pool.map(lambda order: buy(shop, order), orders))
    assert Counter(answers) == {"committed": 10, SOLD_OUT: 14}
    assert [buy(shop, order) for order in (orders[0], orders[-1])] == [answers[0], answers[-1]]
    check_answers(shop, orders, answers)


@pytest.mark.parametrize("victim", ["leader", "inventory"])
def test_the_sale_outlasts_a_kill_during_its_pivots(shop, new_sale, pool, victim):
    orders = new_sale(stock=5, count=BUYERS)
    with psycopg.connect(shop.postgres.url(shop.INVENTORY)) as holder:
        holder.execute("SELECT FROM stock WHERE sku = %s FOR UPDATE", (orders[0].sku,))
        running = [pool.submit(buy, shop, order) for order in orders]
        wait_for_waiters(shop, shop.INVENTORY, 1)
        (shop.inventory if victim == "inventory" else shop.cluster.wait_for_leader()).kill()
    shop.restart_the_dead()
    answers = [one.result() for one in running]
    assert Counter(answers) == {"committed": 5, SOLD_OUT: BUYERS - 5}
    check_answers(shop, orders, answers)


def test_a_deadlock_with_two_phase_commit_ends_at_the_lock_timeout(shop, new_sale, pool):
    """The pivot's order has the customer and wants the article, and the other order has them the other way round."""
    [first] = new_sale(stock=5, count=1)
    second = Order(f"{first.order_id}-2pc", first.customer, first.sku, 1)
    with psycopg.connect(shop.postgres.url(shop.ORDERS)) as holder:
        holder.execute("SELECT FROM customer_balance WHERE customer = %s FOR UPDATE", (first.customer,))
        with_pivot = pool.submit(buy, shop, first)
        wait_for_waiters(shop, shop.ORDERS, 1)
        in_two_phases = pool.submit(shop.submit, second)
        wait_until(lambda: shop.postgres.prepared_transactions(shop.INVENTORY), "the article is locked")
    check_answers(shop, [first, second], [with_pivot.result(), in_two_phases.result()])
    assert with_pivot.result() == "committed"
    leader = shop.cluster.wait_for_leader().url
    victim = call("GET", f"{leader}/v1/transactions/{second.order_id}")
    assert victim.member("conflict"), victim
