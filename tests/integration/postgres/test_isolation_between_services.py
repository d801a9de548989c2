"""What a lock of a transaction is for: two databases of two services never show each other's transaction half done."""

from __future__ import annotations

import itertools
import random
import threading

import pytest
from branch_process import Database
from run_seed import generator
from secret_files import node_settings
from stack import Cluster, call, register_participant, wait_until

IDS = itertools.count(1)
LOCK = {"name": "customer:7"}


@pytest.fixture
def coordinators(tmp_path):
    with Cluster(1, tmp_path, node_settings()) as cluster:
        cluster.start()
        yield cluster


def transfer(url: str, amount: int, locks: list[dict]) -> str | None:
    """From one service to the other."""
    change = "UPDATE item SET value = value + {} WHERE name = 'a'"
    branches = [{"participant": name, "payload": {"steps": [change.format(sign * amount)]}} for name, sign in (("one", -1), ("two", 1))]
    return call("PUT", f"{url}/v1/transactions/t-{next(IDS)}", {"branches": branches, "locks": locks, "timeout": "60s"},
                timeout=90).member("outcome")


def read_both(url: str, databases: list[Database], locks: list[dict]) -> int:
    """What a report would say, from both databases, one after the other."""
    held = call("POST", f"{url}/v1/locks", {"owner": "report", "claim": f"report-{next(IDS):08}",
                                            "locks": [{**one, "mode": "shared"} for one in locks]}).json if locks else None
    total = sum(database.execute("SELECT value FROM item WHERE name = 'a'")[0][0] for database in databases[:2])
    if held:
        call("DELETE", f"{url}/v1/claims/{held['claim']}?session={held['session']}")
    return total


@pytest.mark.parametrize("locks", [[LOCK], []], ids=["with the lock", "without"])
def test_a_reader_that_shares_the_lock_sees_whole_transactions(coordinators, databases, locks, request):
    """Without it, the same reader meets money that is on its way: the check can fail."""
    url = coordinators.nodes[0].url
    for name, database in zip(("one", "two"), databases, strict=False):
        database.execute("INSERT INTO item VALUES ('a', 1000)")
        register_participant(coordinators, name, database.service(participant=name).base_url)
    stop = threading.Event()
    outcomes = []

    def pay(choice: random.Random) -> None:
        while not stop.is_set():
            outcomes.append(transfer(url, choice.randint(1, 9), locks))

    rng = generator(request.node.name)
    writers = [threading.Thread(target=pay, args=(random.Random(rng.random()),)) for _ in range(3)]
    for writer in writers:
        writer.start()
    try:
        wait_until(lambda: len(outcomes) > 5, "transfers")
        if locks:
            assert {read_both(url, databases, locks) for _ in range(60)} == {2000}
        else:
            wait_until(lambda: read_both(url, databases, locks) != 2000, "a transaction that is half done")
    finally:
        stop.set()
        for writer in writers:
            writer.join()
    assert "committed" in outcomes
