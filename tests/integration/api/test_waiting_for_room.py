"""By default, orders wait in the coordinator while a service has no room."""

import re

import pytest
from api_client import Api
from checks import concordat
from fake_participant import DEFAULTS, FakeParticipant, answer, reset
from plain_stage import NEITHER, functions, services
from stack import Cluster, call, metric, register_participant, wait_until
from stub import Stub

ROOM = 2
WAITING = "concordat_transactions_waiting_for_room"
OUTAGES = {"reset": reset(), "unavailable": answer(503, retry_after_ms=50)}


class Shop:
    def __init__(self, cluster, specification, inventory, orders):
        self.cluster, self.inventory, self.orders = cluster, inventory, orders
        self.url, self.xids = cluster.urls[0], []
        self.api = Api(self.url, specification)
        self.register("inventory", inventory)
        self.register("orders", orders)

    def register(self, name, service):
        register_participant(self.cluster, name, service.url, max_concurrent_calls=ROOM)

    def submit(self, xid, names=("orders", "inventory"), **members):
        body = {"branches": [{"participant": name, "payload": {}} for name in names], "timeout": "5m", **members}
        sent = self.api("PUT", f"/v1/transactions/{xid}", body, headers={"Prefer": "respond-async"})
        assert sent.status in (200, 202)
        self.xids.append(xid)

    def get(self, xid):
        return self.api("GET", f"/v1/transactions/{xid}").json

    def outcome(self, xid):
        return wait_until(lambda: self.get(xid).get("outcome"), f"{xid} is decided")

    def fill(self, outage="unavailable", **members):
        """Uses up the room of `orders`, which prepares after the inventory."""
        self.orders.script("prepare", OUTAGES[outage])
        for number in range(ROOM):
            self.submit(f"early-{number}", **members)
        wait_until(lambda: all(self.get(xid)["branches"][0]["phase"] == "preparing" for xid in self.xids), "it is full")

    def expect_waiting(self, count):
        wait_until(lambda: metric(self.url, WAITING) == count, f"{count} transactions wait for room")

    def expect_commits(self):
        assert {self.outcome(xid) for xid in self.xids} == {"committed"}
        self.expect_waiting(0)


@pytest.fixture
def shop(tmp_path, specification):
    settings = {"transactions.retry_cap": "200ms"}
    with FakeParticipant() as inventory, FakeParticipant() as orders, Cluster(1, tmp_path, settings) as cluster:
        cluster.start()
        yield Shop(cluster, specification, inventory, orders)


def test_a_wait_is_shown_with_the_name_of_the_service(shop):
    shop.fill()
    shop.submit("late")
    shop.expect_waiting(1)
    shown = [(one["participant"], one["phase"], one.get("waits_for_room")) for one in shop.get("late")["branches"]]
    assert shown == [("orders", "enlisted", True), ("inventory", "enlisted", None)]
    assert re.search(r"late .*room at orders", concordat([shop.url], "txn", "list").stdout)
    assert re.search(r"orders +waits for room", concordat([shop.url], "txn", "get", "late").stdout)


def test_the_abort_at_the_deadline_names_the_service(shop):
    shop.fill(timeout="59s")  # With a longer one, the late order would be another flow, and pass.
    shop.submit("late", timeout="2s")
    assert shop.outcome("late") == "aborted"
    assert shop.get("late")["detail"].startswith("orders: it had no room for the transaction before the deadline")
    assert not shop.inventory.of("late", "prepare")
    shop.expect_waiting(0)


def test_another_flow_reaches_the_full_service_and_its_abort_names_it(shop):
    shop.fill()
    shop.submit("late", timeout="5s")
    assert shop.outcome("late") == "aborted"
    assert shop.orders.of("late", "prepare")
    assert shop.get("late")["detail"].startswith("orders: ")


@pytest.mark.parametrize("outage", OUTAGES)
@pytest.mark.parametrize("protocol", ["2pc", "3pc"])
def test_orders_wait_out_a_restart(shop, protocol, outage):
    shop.fill(outage, protocol=protocol)
    for number in range(10):
        shop.submit(f"late-{number}", protocol=protocol)
    shop.expect_waiting(10)
    assert len({one.xid for one in shop.inventory.calls}) == ROOM
    shop.orders.script("prepare", DEFAULTS["prepare"])
    shop.expect_commits()
    for xid in shop.xids:
        assert shop.inventory.of(xid, "prepare")[0].at < shop.orders.of(xid, "prepare")[0].at


@pytest.mark.parametrize("protocol", ["2pc", "3pc"])
def test_holders_of_named_locks_commit(shop, protocol):
    shop.fill()
    for number in range(6):
        shop.submit(f"late-{number}", protocol=protocol, locks=[{"name": f"sku:{number % 2}"}])
    shop.expect_waiting(2)
    assert shop.get("late-5")["waits_for_locks"]
    shop.orders.script("prepare", DEFAULTS["prepare"])
    shop.expect_commits()


def test_a_handler_submits_a_transaction_while_others_wait_for_its_service(shop):
    def checkout(_method, path, _headers, _body):
        *_, xid, _, operation = path.split("/")
        if operation == "prepare":
            shop.submit(f"inner-{xid}")
            shop.outcome(f"inner-{xid}")
        return 200, DEFAULTS[operation].body

    shop.fill()
    with Stub(checkout) as service:
        shop.register("checkout", service)
        for number in range(6):
            shop.submit(f"outer-{number}", ("checkout", "inventory"))
        wait_until(lambda: sum(xid.startswith("inner") for xid in shop.xids) >= ROOM, "the handlers have submitted")
        shop.expect_waiting(6)  # four outer transactions, and the inner ones of the other two
        shop.orders.script("prepare", DEFAULTS["prepare"])
        shop.expect_commits()
    assert len(set(shop.xids)) == ROOM + 12


def saga(last):
    first = {"name": "goods", "participant": "inventory", "payload": {}, "hold": True}
    return {
        "branches": None,
        "protocol": "saga",
        "steps": [first, {"name": "last", "participant": last, "payload": {}, "pivot": True}],
    }


def test_a_saga_with_a_hold_waits_before_its_first_step(shop):
    shop.orders.script("commit-one-phase", OUTAGES["unavailable"])
    for number in range(10):
        shop.submit(f"saga-{number}", **saga("orders"))
    wait_until(lambda: len({one.xid for one in shop.orders.calls}) >= ROOM, "the pivots are called")
    assert len({one.xid for one in shop.inventory.calls}) <= 2 * ROOM
    assert shop.get("saga-9")["branches"][1]["waits_for_room"]
    assert re.search(r"saga-9 .*room at orders", concordat([shop.url], "txn", "list").stdout)
    shop.orders.script("commit-one-phase", DEFAULTS["commit-one-phase"])
    shop.expect_commits()


def test_a_thousand_reservations_wait_for_a_webhook_without_room(shop):
    with services(shop.cluster) as make:
        payments = make({**functions(NEITHER, answers={"202": "wait"}), "hooks_url": shop.url})
        payments.script(*[202] * 1000)
        for number in range(1000):
            shop.submit(f"booking-{number}", **saga(payments.name))
        wait_until(lambda: len(payments.calls) == 1000, "all reservations are made")
        shop.submit("order")
        shop.submit("sale", **saga("orders"))
        assert (shop.outcome("order"), shop.outcome("sale")) == ("committed", "committed")
        assert shop.get("booking-999")["branches"][0]["phase"] == "prepared"
        for one in payments.calls:
            assert call("POST", one.headers["concordat-hook"], {"done": True}).status == 200
        shop.expect_commits()
