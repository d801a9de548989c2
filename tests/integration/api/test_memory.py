"""Payloads that wait for a participant that is away: refused in time, and no obstacle to a restart."""

import re
from pathlib import Path

import pytest
from api_client import Api
from ports import free_ports
from stack import Cluster, metric, register_participant, wait_until

LIMIT = 16 << 20
RESERVE = LIMIT // 64  # for other flows
SEGMENT = 4 << 20
PAYLOAD = "x" * 100_000
RECORD = 16_000  # at most, of a transaction with two branches and its timeline


@pytest.fixture
def node(tmp_path):
    settings = {"transactions.max_pending_size": "16MiB", "log.snapshot_after": "16MiB", "log.segment_size": "4MiB"}
    with Cluster(1, tmp_path, settings) as one:
        one.start()
        register_participant(one, "away", f"http://127.0.0.1:{free_ports(1)[0]}")
        yield one


def peak_memory(node) -> int:
    status = Path(f"/proc/{node.pid}/status").read_text(encoding="utf-8")
    return int(re.search(r"VmHWM:\s+(\d+) kB", status)[1]) << 10


def begin_until_refused(api, prefix) -> list[str]:
    """The transactions that were taken before one was refused."""
    branches = [{"participant": "away", "payload": PAYLOAD}] * 2
    taken = []
    while True:
        xid = f"{prefix}-{len(taken)}"
        got = api("PUT", f"/v1/transactions/{xid}", {"branches": branches, "timeout": "10m"},
                  {"Prefer": "respond-async"})
        if got.status != 202:
            assert (got.status, got.member("code")) == (503, "overloaded"), got.text
            assert int(got.headers["retry-after"]) >= 1
            return taken
        taken.append(xid)


def test_payloads_that_wait_have_a_limit(node, specification):
    process = node.nodes[0]
    api = Api(process.url, specification)
    payloads = 2 * (len(PAYLOAD) + 2)
    idle = peak_memory(process)
    first = begin_until_refused(api, "first")
    assert LIMIT // (payloads + RECORD) <= len(first) <= LIMIT // payloads
    wait_until(lambda: LIMIT - RESERVE - payloads - RECORD < metric(process.url, "concordat_transactions_pending_bytes") <= LIMIT,
               "the metric tells what waits")

    # Decided, they free their room, many times over; the log and its snapshots keep pace.
    for turn in range(5):
        for xid in first:
            assert api("POST", f"/v1/transactions/{xid}/abort", {}).status in (200, 202)
        first = begin_until_refused(api, f"turn-{turn}")
        # The records of aborted ones stay until their participant answers.
        assert len(first) >= LIMIT // (payloads + (turn + 2) * RECORD)

    process.kill()
    node.restart_the_dead()
    node.wait_for_leader()
    # The formula of sizing.md, without its factor 2: the log since the snapshot, and what waits.
    assert peak_memory(process) <= idle + 1.75 * LIMIT + LIMIT + SEGMENT
    assert api("GET", f"/v1/transactions/{first[0]}").json["state"] == "active"
    # The new leader counts all of them. Only their timelines are gone, which may make room for a few more.
    assert metric(process.url, "concordat_transactions_pending_bytes") > len(first) * payloads
    assert len(first) + len(begin_until_refused(api, "after")) <= LIMIT // payloads
