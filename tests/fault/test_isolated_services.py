"""A crash of all nodes heals without an operator, although no client retries and no service reaches another.

Only the log can then end a prepared branch, so it must know each of them. CONCORDAT_KILLS sets the number of crashes.
"""

import itertools
import os
import random
import threading
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest
from clients import FAST, first_answer, submit_once
from movable_address import MovableAddress
from postgres import UNSYNCED, PostgresCluster
from shop import Order, Shop
from stack import Cluster, call, wait_until

KILLS = int(os.environ.get("CONCORDAT_KILLS", "6"))
# Each client has a customer and an article of its own name, so that the orders do not wait for each other.
CLIENTS = {"a": "2pc", "b": "2pc", "c": "3pc", "d": "3pc"}


class Outage:
    """Kills all nodes, either at once or at the moment when the next PREPARE reaches a service."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.awaits_prepare = threading.Event()
        self.has_begun = threading.Event()
        self.has_refused_a_peer = threading.Event()
        self.lock = threading.RLock()  # Without it, a late thread of a firewall could kill the restarted nodes.

    def begin(self) -> None:
        with self.lock:
            self.awaits_prepare.clear()
            for process in [node.process for node in self.cluster.nodes]:
                assert process is not None
                process.kill()
            self.has_begun.set()

    def end(self) -> None:
        for node in self.cluster.nodes:
            node.kill()  # This waits until the process is gone.
        self.has_begun.clear()
        self.cluster.start()


def firewall(service_url: str, outage: Outage) -> MovableAddress:
    """Returns an address of the service that admits only the nodes. It knows them by the secret that they send."""
    admitted: set[int] = set()

    def inspect(connection: int, received: bytes) -> None:
        if connection not in admitted and b"\r\nauthorization:" not in received.lower():
            outage.has_refused_a_peer.set()
            raise ConnectionRefusedError
        admitted.add(connection)
        with outage.lock:
            if outage.awaits_prepare.is_set() and b"prepare" in received:
                outage.begin()

    return MovableAddress(int(service_url.rpartition(":")[2]), hear=inspect)


@pytest.fixture
def outage(tmp_path: Path) -> Iterator[Outage]:
    secret = tmp_path / "secret"
    secret.write_text("s" * 64)
    settings = {**FAST, "log.election_timeout": "300ms", "participants.secret_file": str(secret)}
    with Cluster(3, tmp_path, settings) as cluster:
        cluster.start()
        yield Outage(cluster)


@pytest.fixture
def shop(outage: Outage, tmp_path: Path) -> Iterator[Shop]:
    with PostgresCluster(settings=UNSYNCED) as postgres, ExitStack() as stack:
        opened = Shop(outage.cluster, postgres, tmp_path)
        stack.callback(opened.close)
        for service, url in ((opened.orders, opened.orders_url), (opened.inventory, opened.inventory_url)):
            address = stack.enter_context(firewall(url, outage))
            service.command += ["--advertise", f"http://127.0.0.1:{address.port}"]
            service.command[service.command.index("--recovery-grace-ms") + 1] = "300"  # They ask during the outage.
        opened.start()
        opened.fill(dict.fromkeys(CLIENTS, 10**8), dict.fromkeys(CLIENTS, 10**9))
        yield opened


def order_until_the_crash(shop: Shop, outage: Outage, crash: int, rng: random.Random) -> dict[str, str | None]:
    """Returns the outcome that the client of each xid was told, or None if it was told none."""
    told: dict[str, str | None] = {}

    def keep_ordering(client: str, url: str) -> None:
        for number in itertools.takewhile(lambda _: not outage.has_begun.is_set(), itertools.count()):
            order = Order(f"{CLIENTS[client]}-{client}-{crash}-{number}", client, client, 1 + number % 9)
            answer = submit_once(url, order.order_id, {**shop.transaction(order), "protocol": CLIENTS[client]})
            shop.note_number(order, answer)
            told[order.order_id] = answer.member("outcome") if answer.status == 200 else None

    with ThreadPoolExecutor(len(CLIENTS)) as threads:
        clients = [threads.submit(keep_ordering, client, rng.choice(shop.cluster.urls)) for client in CLIENTS]
        try:
            wanted = rng.randint(4, 12)
            wait_until(lambda: list(told.values()).count("committed") >= wanted, "commits", explain=shop.log_tails)
            if crash % 3:  # A random moment seldom falls between a PREPARE and the next write of the log.
                outage.awaits_prepare.set()
                wait_until(outage.has_begun.is_set, "a PREPARE", explain=shop.log_tails)
        finally:
            outage.begin()
    for client in clients:
        client.result()
    return told


def final_state(cluster: Cluster, xid: str) -> str:
    """Waits until the transaction has ended. Unlike an inquiry or a retry, a read does not help it to end."""

    def ended() -> str | None:
        answer = first_answer(cluster.urls[0], xid, cluster)
        state = "never begun" if answer.status == 404 else answer.member("state")
        return state if state in ("never begun", "committed", "aborted") else None

    return str(wait_until(ended, f"{xid} has ended", explain=cluster.log_tails))


def test_a_crash_of_all_nodes_heals_alone(shop: Shop, outage: Outage, rng: random.Random) -> None:
    def leftovers() -> tuple[object, object]:
        return shop.postgres.prepared_transactions(), call("GET", f"{shop.cluster.urls[0]}/v1/waits").member("items")

    committed: set[str] = set()
    interrupted: Counter[str] = Counter()
    in_doubt = 0
    for crash in range(1, KILLS + 1):
        told = order_until_the_crash(shop, outage, crash, rng)
        in_doubt += len(shop.postgres.prepared_transactions())
        wait_until(
            lambda: outage.has_refused_a_peer.is_set() or not shop.postgres.prepared_transactions(),
            "a service has tried to ask its peer",
        )
        outage.end()
        for xid, outcome in told.items():
            state = final_state(shop.cluster, xid)
            assert outcome in (None, state), f"{xid} is {state}, but its client was told {outcome}"
            if state == "committed":
                committed.add(xid)
            if outcome is None:
                interrupted[f"{xid[:3]} {state}"] += 1
        wait_until(
            lambda: leftovers() == ([], []),
            f"nothing is prepared or waits after crash {crash}",
            explain=lambda: f"{leftovers()}\n{shop.log_tails()}",
        )
        assert shop.imbalances(committed) == []
    print(f"{KILLS} crashes left {in_doubt} branches in doubt; {len(committed)} orders committed")
    print(f"orders without an answer: {dict(sorted(interrupted.items()))}")
    assert in_doubt > 0 and outage.has_refused_a_peer.is_set()
    assert {xid[:3] for xid in committed} == set(CLIENTS.values())
