"""A caller of the order service retries with an Idempotency-Key, and orders once."""

import subprocess
import uuid
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from stack import call, program

ORDER = {"customer": "ada", "sku": "lamp", "quantity": 1, "amount": 10}


def post(shop, key, **changes):
    return call("POST", f"{shop.orders_url}/orders", ORDER | changes, 120, {"idempotency-KEY": key})


def row_of(shop, order_id):
    [(number,)] = shop.postgres.execute(shop.ORDERS, "SELECT number FROM customer_order WHERE id = %s", (order_id,))
    return {"order": order_id, "number": number}


@pytest.mark.parametrize("protocol", ["2pc", "3pc"])
def test_retries_order_once(shop, protocol):
    key, before = str(uuid.uuid4()), shop.orders_placed().keys()
    with ThreadPoolExecutor(4) as callers:
        answers = list(callers.map(lambda _: post(shop, key, protocol=protocol), range(4)))
    shop.wait_until_settled()
    answers.append(post(shop, f'"{key}"', protocol=protocol))
    told = row_of(shop, f"order-{key}") | {"outcome": "committed"}
    assert [(answer.status, answer.json) for answer in answers] == [(201, told)] * 5
    assert post(shop, key, protocol=protocol, quantity=2).status == 422
    assert shop.orders_placed().keys() - before == {f"order-{key}"}


def test_support_finds_an_order_by_its_number(shop):
    number = post(shop, "asked-about").json["number"]
    command = [program("concordat"), "--server", shop.cluster.wait_for_leader().url, "txn", "list", str(number)]
    assert "order-asked-about" in subprocess.check_output(command, text=True, timeout=90)


def test_a_lack_of_money_has_its_code(shop):
    answer = post(shop, "poor", customer="cleo", amount=10**6)
    assert (answer.status, answer.member("code"), "details" in answer.json) == (409, "out_of_money", False)


def test_a_refusal_is_repeated_and_keeps_its_key(shop):
    key = str(uuid.uuid4())
    assert [post(shop, key, sku=sku).status for sku in ("none", "none", "lamp")] == [409, 409, 422]


def test_an_order_that_the_coordinator_does_not_know_by_its_key_is_not_placed_again(shop, new_order):
    transaction = shop.transaction(new_order())
    transaction["branches"][0]["payload"]["order_id"] = "order-long-ago"
    assert call("POST", f"{shop.cluster.urls[0]}/v1/transactions", transaction).member("outcome") == "committed"
    shop.wait_until_settled()
    assert post(shop, "long-ago").json == row_of(shop, "order-long-ago") | {"outcome": "committed"}


def test_an_order_keeps_its_id_after_a_conflict(shop):
    conflict_once = """
        CREATE SEQUENCE attempt;
        CREATE FUNCTION conflict_once() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            IF nextval('attempt') = 1 THEN RAISE serialization_failure; END IF; RETURN NEW; END $$;
        CREATE TRIGGER conflict BEFORE UPDATE ON stock FOR EACH ROW EXECUTE FUNCTION conflict_once()"""
    shop.postgres.execute(shop.INVENTORY, conflict_once)
    answer = post(shop, "contested")
    shop.postgres.execute(shop.INVENTORY, "DROP FUNCTION conflict_once CASCADE; DROP SEQUENCE attempt")
    shop.wait_until_settled()
    assert answer.json == row_of(shop, "order-contested") | {"outcome": "committed"}
    assert call("GET", f"{shop.cluster.urls[0]}/v1/transactions/order-contested.2").member("outcome") == "committed"
    assert call("GET", f"{shop.orders_url}/orders/order-contested").json == ORDER | row_of(shop, "order-contested")


def test_an_order_gets_no_more_time_than_its_caller_waits(shop):
    def place(preference):
        return call("POST", f"{shop.orders_url}/orders", ORDER, 120, {"Prefer": preference})

    with psycopg.connect(shop.postgres.url(shop.INVENTORY)) as other:
        other.execute("SELECT FROM stock WHERE sku = 'lamp' FOR UPDATE")
        late = place("wait=1")  # The inventory's lock timeout is longer.
    assert late.status == 409
    assert (
        call("GET", f"{shop.cluster.urls[0]}/v1/transactions/{late.json['order']}").json["reason"] == "deadline_passed"
    )
    assert [place(one).status for one in ("wait=600", "respond-async, wait=20", "wait=soon")] == [201, 201, 400]
    headers = ({"Idempotency-Key": "sold-out", "Prefer": f"wait={seconds}"} for seconds in (5, 3))
    answers = [call("POST", f"{shop.orders_url}/orders", ORDER | {"sku": "none"}, 120, one) for one in headers]
    assert [one.status for one in answers] == [409, 409], "a retry may have less time left"
    shop.wait_until_settled()


@pytest.mark.parametrize("key", ["", "a.2", "a b", "k" * 51])
def test_a_key_that_is_no_id_orders_nothing(shop, key):
    answer = post(shop, key)
    assert (answer.status, "Idempotency-Key" in answer.text) == (400, True)


def test_a_route_replaces_a_connection_that_the_server_has_closed(shop):
    url = f"{shop.orders_url}/balances/ada"
    assert call("GET", url).status == 200
    others = "pg_stat_activity WHERE datname = 'orders'"
    shop.postgres.execute(shop.INVENTORY, f"SELECT pg_terminate_backend(pid, 60000) FROM {others}")
    assert call("GET", url).status == 200


def test_without_coordinators_the_outcome_is_unknown_and_a_retry_orders(shop):
    for node in shop.cluster.nodes:
        node.kill()
    assert post(shop, "patient").member("outcome") == "unknown"
    shop.cluster.restart_the_dead()
    assert post(shop, "patient").status == 201
