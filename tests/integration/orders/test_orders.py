"""Orders across two services and two databases: all of an order happens, or nothing of it."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from stack import call, wait_until


def test_an_order_commits_in_both_services(shop, new_order):
    """Stock is taken, the order exists and the money is paid, all by one transaction."""
    order = new_order("ada", "lamp", 3)
    stock, balances = shop.stock(), shop.balances()
    assert shop.submit(order) == "committed"
    shop.wait_until_settled()
    assert shop.stock()["lamp"] == stock["lamp"] - 3
    assert shop.balances()["ada"] == balances["ada"] - order.amount
    assert shop.orders_placed()[order.order_id] == ("ada", "lamp", 3, order.amount)


def test_an_order_can_be_read_as_soon_as_it_is_committed(shop, new_order):
    for _ in range(20):
        stock = shop.stock()["lamp"]
        placed = shop.place(new_order("ada", "lamp", 1))
        assert call("GET", f"{shop.orders_url}/orders/{placed.json['order']}").status == 200
        assert shop.stock()["lamp"] == stock - 1


def test_an_order_aborts_everywhere_when_the_stock_is_too_low(shop, new_order):
    """The inventory votes no: the order service must give the money back and keep no order."""
    order = new_order("ada", "desk", 6)
    stock, balances = shop.stock(), shop.balances()
    assert shop.submit(order) == "aborted"
    shop.wait_until_settled()
    assert (shop.stock(), shop.balances()) == (stock, balances)
    assert order.order_id not in shop.orders_placed()
    view = call("GET", f"{shop.cluster.nodes[0].url}/v1/transactions/{order.order_id}").json
    assert view["reason"] == "participant_refused"
    assert "stock" in view["detail"]


def test_an_order_aborts_everywhere_when_the_money_is_short(shop, new_order):
    """The order service votes no: the inventory must put the goods back on the shelf."""
    order = new_order("cleo", "lamp", 6)
    stock, balances = shop.stock(), shop.balances()
    assert shop.submit(order) == "aborted"
    shop.wait_until_settled()
    assert (shop.stock(), shop.balances()) == (stock, balances)
    assert order.order_id not in shop.orders_placed()


@pytest.mark.parametrize("again_at", ["the same node", "every node"])
def test_an_order_happens_once_when_it_is_submitted_again(shop, new_order, again_at):
    """The client lost the answer and asks again, at whatever node: it gets the first outcome, and pays once."""
    order = new_order("ben", "chair", 2)
    balances = shop.balances()
    assert shop.submit(order) == "committed"
    nodes = shop.cluster.nodes[:1] if again_at == "the same node" else shop.cluster.nodes
    for node in nodes:
        answer = shop.submit_once(order, node.url)
        assert (answer.status, answer.json["outcome"]) == (200, "committed")
    shop.wait_until_settled()
    assert shop.balances()["ben"] == balances["ben"] - order.amount


def test_another_order_under_a_used_id_is_refused(shop, new_order):
    """Same xid, other content: 422, and the first order stays as it is."""
    order = new_order("ben", "chair", 1)
    assert shop.submit(order) == "committed"
    other = type(order)(order.order_id, "ben", "chair", 2)
    answer = shop.submit_once(other, shop.cluster.nodes[0].url)
    assert (answer.status, answer.json["code"], answer.json["effect"]) == (422, "xid-reused", "none")
    shop.wait_until_settled()
    assert shop.orders_placed()[order.order_id][2] == 1


def test_a_follower_accepts_an_order_and_forwards_it(shop, new_order):
    """Any node takes any request: the follower's client sees the leader's decision."""
    follower = shop.cluster.follower()
    order = new_order("ada", "chair", 1)
    answer = wait_until(
        lambda: (got := shop.submit_once(order, follower.url)).status == 200 and got, "the follower forwards",
        explain=shop.log_tails)
    assert answer.json["outcome"] == "committed"
    seen = call("GET", f"{follower.url}/v1/transactions/{order.order_id}").json
    assert seen["outcome"] == "committed"


def test_orders_that_meet_are_all_placed(shop, new_order):
    """One customer orders the same goods twice at a time: each order has locked what the other one needs next."""
    balances = shop.balances()
    orders = [new_order("ada", "lamp", 1) for _ in range(30)]
    with ThreadPoolExecutor(2) as customers:
        answers = list(customers.map(shop.place, orders))
    assert [answer.status for answer in answers] == [201] * len(orders), answers
    shop.wait_until_settled()
    assert shop.balances()["ada"] == balances["ada"] - sum(order.amount for order in orders)


def test_goods_that_everybody_wants_are_sold_to_all(shop, new_order):
    """More orders than the services have workers wait for the same row, and none of them for its lock time-out."""
    customers = [f"customer-{number}" for number in range(32)]
    shop.fill({}, dict.fromkeys(customers, 1000))
    with ThreadPoolExecutor(len(customers)) as pool:
        outcomes = list(pool.map(lambda customer: shop.submit(new_order(customer, "lamp", 1)), customers))
    assert outcomes == ["committed"] * len(customers)
    shop.wait_until_settled()


def test_the_service_places_an_order_for_its_own_client(shop, new_order):
    """The order service is a client too: one POST to it is the whole purchase."""
    order = new_order("ada", "lamp", 2)
    balances = shop.balances()
    answer = shop.place(order)
    assert answer.status in (200, 201), answer
    shop.wait_until_settled()
    assert shop.balances()["ada"] == balances["ada"] - order.amount


@pytest.mark.parametrize("change, status", [
    ({"quantity": -5}, 400), ({"quantity": 1.9}, 400), ({"amount": -1}, 400), ({"protocol": "4pc"}, 400),
    ({"quantity": 0}, 400), ({"quantity": "many"}, 400), ({"sku": "la\0mp"}, 409), ({"customer": "ad\0a"}, 409)])
def test_an_order_that_makes_no_sense_is_refused(shop, change, status):
    """A shopper reads no row of the database, and a text with a NUL is not the text before it."""
    stock, balances = shop.stock(), shop.balances()
    order = {"customer": "ada", "sku": "lamp", "quantity": 1, "amount": 10} | change
    answer = call("POST", f"{shop.orders_url}/orders", order)
    assert answer.status == status, answer
    assert "DETAIL" not in answer.text and "Failing row" not in answer.text
    shop.wait_until_settled()
    assert (shop.stock(), shop.balances()) == (stock, balances)


@pytest.mark.parametrize("number", [1.9, -1, 2**64 - 5])
def test_a_number_that_does_not_fit_is_rejected(shop, number):
    stock = shop.stock()
    assert call("PUT", f"{shop.inventory_url}/stock/lamp", {"quantity": number}).status == 400
    assert shop.stock() == stock
