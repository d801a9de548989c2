"""Orders that wait for a dead inventory hold no thread of the order service."""

import http.client
import json
import resource
import selectors
from contextlib import ExitStack, closing

import pytest
from postgres import UNSYNCED, PostgresCluster
from shop import Shop
from stack import Cluster, call, wait_until

MOST_WAITING = 1000


@pytest.fixture
def stack():
    _, hard = limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    with ExitStack() as stack:
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 8192), hard))
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        yield stack


def without_inventory(stack, folder, timeout, in_order="true"):
    server = stack.enter_context(PostgresCluster(max_prepared_transactions=2 * MOST_WAITING, settings=UNSYNCED))
    settings = {"transactions.default_timeout": timeout, "transactions.prepare_in_order": in_order}
    cluster = stack.enter_context(Cluster(1, folder, {"log.fsync": "false", **settings}))
    cluster.start()
    shop = stack.enter_context(closing(Shop(cluster, server, folder, in_a_hurry=False)))
    shop.start()
    server.execute(shop.ORDERS, f"INSERT INTO customer_balance SELECT n, 9 FROM generate_series(0, {MOST_WAITING}) n")
    shop.inventory.kill()
    return shop


def send_order(stack, shop, customer):
    address = shop.orders_url.removeprefix("http://")
    connection = stack.enter_context(closing(http.client.HTTPConnection(address, timeout=90)))
    order = {"customer": str(customer), "sku": "lamp", "quantity": 1, "amount": 1}
    connection.request("POST", "/orders", json.dumps(order))
    return connection


def answer_of(connection):
    response = connection.getresponse()
    return response.status, json.load(response)


def test_waiting_orders_are_bounded_leave_reads_alone_and_are_answered_at_a_stop(stack, tmp_path):
    shop = without_inventory(stack, tmp_path, "5m", in_order="false")  # So each order gets a prepared branch.
    waiting = stack.enter_context(selectors.DefaultSelector())
    for customer in range(MOST_WAITING + 1):
        connection = send_order(stack, shop, customer)
        waiting.register(connection.sock, selectors.EVENT_READ, connection)
    [(rejected, _)] = waiting.select(90)
    waiting.unregister(rejected.fileobj)
    status, body = answer_of(rejected.data)
    assert (status, body["outcome"]) == (503, "none")
    assert call("GET", f"{shop.orders_url}/balances/0").member("balance") == 9
    assert waiting.select(0) == []

    wait_until(lambda: len(shop.postgres.prepared_transactions()) == MOST_WAITING, "all have reached the coordinator")
    shop.orders.process.terminate()
    answers = [answer_of(one.data) for one in waiting.get_map().values()]
    verdicts = {(status, body.get("outcome", body.get("code"))) for status, body in answers}
    # The callbacks get half a second, in which at least one must answer. The server then answers the rest itself.
    # Neither answer may claim that an order had no effect, because each has a prepared branch.
    assert verdicts - {(503, "outcome-unknown")} == {(202, "unknown")}
    assert shop.orders.process.wait(90) == 0


def test_the_caller_gets_the_abort_that_names_the_dead_service(stack, tmp_path):
    shop = without_inventory(stack, tmp_path, "4s")
    status, body = answer_of(send_order(stack, shop, 0))
    assert (status, "inventory" in body["reason"]) == (409, True), body
