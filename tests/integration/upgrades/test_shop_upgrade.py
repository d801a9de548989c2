"""Today's order service takes over the database and the keys of the last release's, by the step of the changelog."""

import subprocess
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack

from earlier import successor_of
from shop import Shop
from stack import Program, call, free_ports, program, wait_until

ARTICLES = [f"article-{number}" for number in range(12, 0, -1)]


def order(customer, *articles, amount=30):
    lines = [{"sku": sku, "quantity": count} for count, sku in enumerate(articles, 1)]
    return {"customer": customer, "amount": amount} | (lines[0] if len(lines) == 1 else {"lines": lines})


PLACED = {
    "single": order("ada", "lamp"),
    "cart": order("ada", *ARTICLES),
    "free": order("ada", "lamp", "lamp", amount=0),
}
# These ids look like lines of the orders above, but the old shop never took them for that.
LOOKALIKES = {
    "single:2": order("ada", "lamp"),
    "cart:14": order("ada", "lamp", amount=0),
    "free:3": order("ben", "lamp", amount=0),
}
REFUSED, PREPARED, WAITING = order("ada", "none"), order("ben", "chair", "desk"), order("cleo", "lamp")


def post(shop, key, body):
    return call("POST", f"{shop.orders_url}/orders", body, 120, {"Idempotency-Key": key})


def ask(shop, method, path, body=None):
    return call(method, f"{shop.cluster.wait_for_leader().url}/v1/transactions/{path}", body)


def upgrade_nodes_and_schema(shop):
    for node in shop.cluster.nodes:
        assert node.terminate() == 0, node.log_tail()
        node.command = [successor_of(node), *node.command[1:], "--set", "transactions.default_timeout=5m"]
        node.start()
        shop.cluster.wait_until_ready()
    apply = [program("concordat"), "schema", "apply", "--database", shop.postgres.url(shop.ORDERS)]
    subprocess.run(apply, check=True, timeout=90)


def fill_old_tables(shop):
    shop.fill(dict.fromkeys([*ARTICLES, "lamp", "chair", "desk"], 100), dict.fromkeys(("ada", "ben", "cleo"), 1000))
    assert {post(shop, key, body).status for key, body in PLACED.items()} == {201}
    assert post(shop, "refused", REFUSED).status == 409
    for key, body in LOOKALIKES.items():
        branches = [
            {"participant": "order", "payload": body | {"order_id": f"order-{key}"}},
            {"participant": "inventory", "payload": body},
        ]
        assert ask(shop, "PUT", key.replace(":", "-"), {"branches": branches}).member("outcome") == "committed"


def leave_two_orders_under_way(shop, threads):
    """The order service dies with one of them prepared. The other waits for the inventory, which is frozen."""
    assert ask(shop, "PUT", "order-prepared", {"mode": "interactive", "protocol": "saga"}).status == 201
    for name in ("inventory", "order"):
        step = {"name": name, "participant": name, "payload": PREPARED, "hold": True}
        assert ask(shop, "POST", "order-prepared/steps", step).member("phase") == "prepared"
    shop.inventory.pause()
    threads.submit(post, shop, "waiting", WAITING)
    wait_until(lambda: ask(shop, "GET", "order-waiting").status == 200, "the coordinator has the order")
    shop.orders.kill()


def test_the_orders_and_keys_of_the_last_release_stay_whole(earlier_shop, tmp_path):
    shop, events = earlier_shop
    fill_old_tables(shop)
    upgrade_nodes_and_schema(shop)
    with ExitStack() as stack:
        threads = stack.enter_context(ThreadPoolExecutor())
        stack.callback(shop.inventory.resume)
        leave_two_orders_under_way(shop, threads)

        # At this level, a migration that has waited would not see the order that it has waited for.
        shop.postgres.execute("postgres", "ALTER DATABASE orders SET default_transaction_isolation = 'repeatable read'")
        shop.orders.command[0] = str(program("order-service"))
        address = f"127.0.0.1:{free_ports(1)[0]}"
        command = [*shop.orders.command[:2], address, *shop.orders.command[3:], "--advertise", shop.orders_url]
        second = Program("second replica", command, tmp_path / "second.log")
        stack.callback(second.kill)
        shop.orders.start()
        second.start()
        waits = """SELECT pid FROM pg_stat_activity
            WHERE wait_event_type = 'Lock' AND query ~ 'order_line|tables of a service'"""
        wait_until(lambda: len(shop.postgres.execute("postgres", waits)) == 2, "both wait", explain=shop.log_tails)
        decision = {"steps": ["inventory", "order"], "wait_for": "decision"}
        assert ask(shop, "POST", "order-prepared/commit", decision).member("outcome") == "committed"
        shop.orders.wait_for_url(f"{shop.orders_url}/readyz")
        second.wait_for_url(f"http://{address}/readyz")

        retry = threads.submit(post, shop, "waiting", WAITING)
        assert post(shop, "waiting", WAITING | {"amount": 1}).status == 422
        assert not wait([retry], timeout=0.5).done, retry.result()
        shop.inventory.resume()
        wait_until(lambda: ask(shop, "GET", "order-waiting").member("finished_at"), "the order has ended")
        assert retry.result().member("outcome") == "committed"

    assert shop.orders.terminate() == 0
    shop.restart_the_dead()  # The migration runs again.
    new = order("ada", "chair", "desk")
    assert post(shop, "new", new).status == 201
    shop.wait_until_settled()
    keyed = PLACED | {"prepared": PREPARED, "waiting": WAITING, "new": new}
    numbers = dict(shop.postgres.execute(shop.ORDERS, "SELECT id, number FROM customer_order"))
    assert {name: call("GET", f"{shop.orders_url}/orders/{name}").json for name in numbers} == {
        f"order-{key}": body | {"order": f"order-{key}", "number": numbers.get(f"order-{key}")}
        for key, body in (keyed | LOOKALIKES).items()
    }
    for key, body in keyed.items():
        assert post(shop, key, body).member("number") == numbers[f"order-{key}"]
        assert post(shop, key, body | {"amount": 1}).status == 422
    assert [post(shop, "refused", body).status for body in (REFUSED, new)] == [409, 422]
    shop.PLACED = Shop.PLACED
    assert shop.imbalances() == []

    shipped = "SELECT customer, sku, quantity FROM shipment WHERE order_id = 'order-new' ORDER BY number"
    lines = [("ada", "chair", 1), ("ada", "desk", 2)]
    wait_until(
        lambda: shop.postgres.execute(events.SHIPPING, shipped) == lines,
        "the old consumer ships",
        explain=events.log_tails,
    )
