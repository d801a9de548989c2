"""Nodes of the last release get this version one by one, and go back. Meanwhile no order fails."""

import contextlib
import subprocess

import released
import secret_files
from earlier import EarlierShop, successor_of
from fake_participant import FakeParticipant
from plain_service import PlainService
from postgres import UNSYNCED, PostgresCluster
from shop import Customers, Order
from stack import Cluster, call, program, register_participant, wait_until

BUYERS = (("ada", "lamp"), ("ben", "chair"))  # they share no row, so each order must commit


def change(cluster, node, version):
    assert node.terminate() == 0, node.log_tail()
    node.command[0] = str(version)
    node.start()
    cluster.wait_until_ready()


def lead(cluster, node):
    def leads():
        leader = cluster.wait_for_leader()
        if leader is not node:
            call("POST", f"{leader.url}/v1/cluster/transfer", {"to": node.number})
        return leader is node

    wait_until(leads, f"node {node.number} leads", explain=cluster.log_tails)


def test_the_shop_is_upgraded_and_the_nodes_go_back_without_a_failed_order(tmp_path, monkeypatch):
    """The services have secret files, because a drawn secret raises the level and ends the way back."""
    earlier = released.build(released.LAST, *released.PROGRAMS)
    with PostgresCluster(settings=UNSYNCED) as postgres, contextlib.ExitStack() as stack:
        with monkeypatch.context() as environment:
            environment.setenv("CONCORDAT_BUILD_DIR", str(earlier.parent))
            cluster = stack.enter_context(
                Cluster(3, tmp_path, {"log.snapshot_after": "64KiB"} | secret_files.node_settings())
            )
            shop = stack.enter_context(contextlib.closing(EarlierShop(cluster, postgres, tmp_path)))
        shop.orders.command += ["--secret-file", secret_files.file_for(shop.ORDER_PARTICIPANT)]
        shop.inventory.command += ["--secret-file", secret_files.file_for(shop.INVENTORY_PARTICIPANT)]
        customers = Customers(shop, 2, lambda worker, number: Order(f"order-{worker}-{number}", *BUYERS[worker], 1))
        stack.callback(customers.close)

        def take_orders():
            assert customers.wait_for_outcomes(10, seconds=60), shop.log_tails()

        cluster.start()
        shop.start()
        shop.fill({item: 1_000_000 for _, item in BUYERS}, {name: 100_000_000 for name, _ in BUYERS})
        customers.resume()
        for node in cluster.nodes:
            take_orders()
            change(cluster, node, program("concordatd"))
        for database, service in ((shop.ORDERS, shop.orders), (shop.INVENTORY, shop.inventory)):
            apply = [program("concordat"), "schema", "apply", "--database", postgres.url(database)]
            subprocess.run(apply, check=True, timeout=90)
            take_orders()  # the released service works on the new schema
            assert service.terminate() == 0, service.log_tail()
            service.command[0] = successor_of(service)
            shop.restart_the_dead()
        for node in cluster.nodes:
            take_orders()
            change(cluster, node, earlier / "concordatd")
        take_orders()
        customers.pause()
        shop.wait_until_settled()
        assert set(customers.outcomes.values()) == {"committed"}
        assert shop.imbalances(customers.committed()) == []


def test_external_apis_keep_the_meaning_with_which_they_were_registered(tmp_path):
    earlier = released.build(released.LAST, *released.PROGRAMS) / "concordatd"
    plain = {"do": {"path": "/do"}}
    answers = [(202, {}, {}), (200, b"<html>Thank you</html>", {"Content-Type": "text/html"})]
    with PlainService() as cards, Cluster(1, tmp_path) as cluster:
        (node,) = cluster.nodes
        xids = (f"order-{number}" for number in range(100))

        def phase_after(name, answer):
            cards.script(answer)
            url = f"{node.url}/v1/transactions/{next(xids)}"
            steps = [{"name": "pay", "participant": name, "payload": {}, "pivot": True}]
            call("PUT", url, {"protocol": "saga", "steps": steps}, headers={"Prefer": "respond-async"})
            return wait_until(
                lambda: {call("GET", url).json["branches"][0]["phase"]} & {"done", "in_doubt"}, "it is answered"
            ).pop()

        node.command[0] = str(earlier)
        cluster.start()
        register_participant(cluster, "old", cards.url, plain=plain)
        change(cluster, node, program("concordatd"))
        register_participant(cluster, "old", cards.url, plain={"do": {"path": "/v2/do"}})
        subprocess.run(
            [program("concordat"), "-s", node.url, "participant", "set", "old", "--call-timeout", "7s"],
            check=True,
            timeout=60,
        )
        assert [phase_after("old", answer) for answer in answers] == ["done", "done"]
        wait_until(lambda: "unlisted_202" in node.log_text(), "the node warns")
        register_participant(cluster, "new", cards.url, plain=plain)
        change(cluster, node, earlier)
        assert phase_after("new", answers[0]) == "in_doubt"
        change(cluster, node, program("concordatd"))
        register_participant(cluster, "old", cards.url, plain={"do": {"path": "/do", "answers": {"html": "unknown"}}})
        assert [phase_after(name, answer) for name in ("old", "new") for answer in answers] == ["in_doubt"] * 4


def test_the_first_new_leader_raises_a_cluster_that_was_never_finalized(tmp_path):
    earlier = released.program(released.LAST, "concordatd")
    with FakeParticipant() as stock, Cluster(3, tmp_path) as cluster:
        new, old, _ = cluster.nodes

        def levels():
            return {call("GET", f"{url}/v1/cluster").member("level") for url in cluster.urls}

        def ask(method, path, body=None):
            return call(method, f"{old.url}/v1/transactions/{path}", body)

        for node in cluster.nodes:
            node.command[0] = str(earlier)
            node.command.append("--dev")  # with it, that release bootstraps a cluster at level 5
        cluster.start()
        register_participant(cluster, "stock", stock.url)
        for node in cluster.nodes:
            node.command.remove("--dev")
            change(cluster, node, earlier)
        lead(cluster, old)
        for protocol in ("2pc", "3pc"):
            begun = ask("PUT", protocol, {"mode": "interactive", "protocol": protocol, "timeout": "5m"})
            assert begun.status == 201, begun
            for _ in range(2):
                assert ask("POST", f"{protocol}/branches", {"participant": "stock", "payload": {}}).status == 201

        change(cluster, new, program("concordatd"))
        wait_until(lambda: levels() == {5}, "a new follower keeps the level", explain=cluster.log_tails)
        lead(cluster, new)
        wait_until(lambda: levels() == {6}, "a new leader raises it", explain=cluster.log_tails)
        assert ask("POST", "2pc/commit", {}).member("outcome") == "committed"
        change(cluster, new, earlier)
        assert ask("POST", "3pc/commit", {}).member("outcome") == "committed"


def test_the_release_opens_a_directory_after_its_sweeps(tmp_path):
    with Cluster(1, tmp_path, {"log.sweep_interval": "200ms"}) as cluster, FakeParticipant() as service:
        cluster.start()
        [node] = cluster.nodes
        register_participant(cluster, "orders", service.url)
        for xid in ("first", "second"):
            segments = set(node.data.glob("*.segment"))
            body = {"branches": [{"participant": "orders", "payload": 1}], "wait_for": "completion"}
            assert call("PUT", f"{node.url}/v1/transactions/{xid}", body).member("outcome") == "committed"
            wait_until(lambda old=segments: old and not any(path.exists() for path in old), "a sweep deletes the log")
        setting = node.command.index("log.sweep_interval=200ms")
        del node.command[setting - 1 : setting + 1]
        change(cluster, node, released.program(released.LAST, "concordatd"))
        for xid in ("first", "second"):
            assert call("GET", f"{node.url}/v1/transactions/{xid}").member("outcome") == "committed"
