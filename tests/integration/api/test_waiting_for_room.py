"""With transactions.prepare_in_order, orders wait in the coordinator while a service has no room."""

import re

import pytest
from api_client import Api
from checks import concordat
from fake_participant import DEFAULTS, FakeParticipant, answer, reset
from stack import Cluster, metric, register_participant, wait_until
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
    settings = {"transactions.prepare_in_order": "true", "transactions.retry_cap": "200ms"}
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
    assert len({call.xid for call in shop.inventory.calls}) == ROOM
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
