"""A caller of the order service retries with an Idempotency-Key, and orders once."""

import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
from stack import call, wait_until

ORDER = {"customer": "ada", "sku": "lamp", "quantity": 1, "amount": 10}


def post(shop, key, **changes):
    return call("POST", f"{shop.orders_url}/orders", ORDER | changes, 120, {"idempotency-KEY": key})


@pytest.mark.parametrize("protocol", ["2pc", "3pc"])
def test_retries_order_once(shop, protocol):
    key, before = str(uuid.uuid4()), shop.orders_placed().keys()
    with ThreadPoolExecutor(4) as callers:
        answers = list(callers.map(lambda _: post(shop, key, protocol=protocol), range(4)))
    shop.wait_until_settled()
    answers.append(post(shop, f'"{key}"', protocol=protocol))
    assert {(answer.status, answer.member("order")) for answer in answers} == {(201, f"order-{key}")}
    assert post(shop, key, protocol=protocol, quantity=2).status == 422
    assert shop.orders_placed().keys() - before == {f"order-{key}"}


def test_a_refusal_is_repeated_and_keeps_its_key(shop):
    key = str(uuid.uuid4())
    assert [post(shop, key, sku=sku).status for sku in ("none", "none", "lamp")] == [409, 409, 422]


def test_an_order_that_the_coordinator_does_not_know_by_its_key_is_not_placed_again(shop, new_order):
    transaction = shop.transaction(new_order())
    transaction["branches"][0]["payload"]["order_id"] = "order-long-ago"
    assert call("POST", f"{shop.cluster.urls[0]}/v1/transactions", transaction).member("outcome") == "committed"
    shop.wait_until_settled()
    assert post(shop, "long-ago").json == {"order": "order-long-ago", "outcome": "committed"}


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
    assert answer.json == {"order": "order-contested", "outcome": "committed"}
    assert call("GET", f"{shop.cluster.urls[0]}/v1/transactions/order-contested.2").member("outcome") == "committed"
    assert call("GET", f"{shop.orders_url}/orders/order-contested").json == ORDER | {"order": "order-contested"}


@pytest.mark.parametrize("key", ["", "a.2", "a b", "k" * 51])
def test_a_key_that_is_no_id_orders_nothing(shop, key):
    answer = post(shop, key)
    assert (answer.status, "Idempotency-Key" in answer.text) == (400, True)


def test_without_coordinators_every_order_is_answered_and_none_is_called_aborted(shop):
    """The service has 16 threads for its routes. The other orders wait in its queue, and the probe must not."""
    keys = [str(uuid.uuid4()) for _ in range(40)]
    shop.fill({}, dict.fromkeys(keys, 10))
    for node in shop.cluster.nodes:
        node.kill()
    with ThreadPoolExecutor(len(keys)) as callers:
        orders = [callers.submit(post, shop, key, customer=key) for key in keys]
        probes = []
        wait_until(
            lambda: (
                probes.append(call("GET", f"{shop.orders_url}/readyz", timeout=25).status)
                or all(order.done() for order in orders)
            ),
            "all orders are answered",
            120,
        )
    assert set(probes) == {200}
    answers = [order.result() for order in orders]
    assert {answer.member("outcome") or answer.member("code") for answer in answers} == {"unknown", "overloaded"}
    shop.cluster.restart_the_dead()
    assert post(shop, keys[0], customer=keys[0]).status == 201
