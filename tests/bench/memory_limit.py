"""Whether three nodes stay below 1 GiB while each kind of load fills transactions.max_pending_size.

    build/venv/bin/python tests/bench/memory_limit.py [--size 128] [LOAD...]

Each load gets a new group, and is sent until the leader refuses it. Then one follower is paused until the leader has
written a snapshot, which that follower receives on top of its own state. At last the leader is killed. The table shows
the leader's count, what the load made the leader allocate, the next leader's count, and the highest resident memory of
each node. The exit code is 1 if a node ends, exceeds the limit, or takes more than 1.5 times its count.
"""

from __future__ import annotations

import argparse
import http.client
import itertools
import json
import re
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from uuid import uuid4

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

from fake_participant import FakeParticipant, answer
from ports import free_ports
from stack import Cluster, call, metric, register_participant, wait_until

MIB = 1 << 20
LIMIT = 1024 * MIB
CLIENTS = 8
PENDING = "concordat_transactions_pending_bytes"
ALLOCATED = "concordat_memory_allocated_bytes"
SESSION = {"owner": "trial", "ttl": "60s", "delay": "60s"}


class Client:
    """One connection to the leader."""

    def __init__(self, url: str) -> None:
        self.connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=60)
        self.session = ""
        self.claims = 0

    def submit(self, body: dict) -> dict | None:
        return self.request("PUT", f"/v1/transactions/{uuid4()}", body)

    def post(self, path: str, body: dict) -> dict | None:
        return self.request("POST", path, body)

    def request(self, method: str, path: str, body: dict) -> dict | None:
        """None when the budget is full. A request that another limit refuses is sent again."""
        while True:
            self.connection.request(
                method, path, json.dumps(body), {"Content-Type": "application/json", "Prefer": "respond-async"}
            )
            response = self.connection.getresponse()
            text = response.read()
            if response.status < 300:
                return json.loads(text)
            if b"max_pending_size" in text:
                return None
            if response.status != 503:
                sys.exit(f"{path}: {response.status} {text[:400]}")


def saga(steps: int, participant: str = "away", delays: dict[int, str] | None = None) -> dict:
    delays = {0: "30m"} if delays is None else delays
    listed = [
        {"name": f"step-{n}", "participant": participant, "payload": {"n": n}, "compensation": {}}
        | ({"delay": delays[n]} if n in delays else {})
        for n in range(steps)
    ]
    return {"protocol": "saga", "timeout": "24h", "steps": listed}


def transactions(body: dict):
    return lambda client, _: client.submit(body)


def metadata(letter: str) -> dict:
    return {f"key-{n}": letter * 512 for n in range(32)}


def claims(client: Client, number: int) -> dict | None:
    if client.claims % 1000 == 0:
        if not (opened := client.post("/v1/sessions", SESSION)):
            return None
        client.session = opened["session"]
    client.claims += 1
    locks = [{"name": f"{number}-{n}-".ljust(128, "x")} for n in range(64)]
    return client.post("/v1/locks", {"session": client.session, "claim": f"claim-{number:08}", "locks": locks})


def sessions(client: Client, number: int) -> dict | None:
    small = {f"key-{n}": "x" for n in range(32)}
    claim = {"claim": f"claim-{number:08}", "locks": [{"name": f"job-{number}"}]}
    return client.post("/v1/locks", SESSION | claim | {"metadata": small})


def finished(client: Client, _: int) -> dict | None:
    begun = client.submit(saga(64))
    return begun and client.post(f"/v1/transactions/{begun['xid']}/abort", {})


LOADS = {
    "branches": transactions({"timeout": "1h", "branches": [{"participant": "away", "payload": 1}] * 8}),
    "payloads": transactions({"timeout": "1h", "branches": [{"participant": "away", "payload": "x" * 100_000}] * 2}),
    "sagas": transactions(saga(4)),
    "long-sagas": transactions(saga(64)),  # after finished ones have filled their limit
    "open-sagas": transactions({"protocol": "saga", "mode": "interactive", "timeout": "1h"}),
    "results": transactions(saga(16, "talks", {0: "5s", 15: "30m"})),
    "claims": claims,
    "sessions": sessions,
}


def send(url: str, request, most: int = sys.maxsize) -> int:
    """Until one is refused. Returns how many were accepted."""
    numbers, is_full = itertools.count(), threading.Event()

    def work(_: int) -> int:
        client, accepted = Client(url), 0
        while not is_full.is_set() and (number := next(numbers)) < most:
            if request(client, number):
                accepted += 1
            else:
                is_full.set()
        return accepted

    with ThreadPoolExecutor(CLIENTS) as pool:
        return sum(pool.map(work, range(CLIENTS)))


def settled(url: str, seconds: float) -> float:
    """The count, once it has not changed for this time."""
    last = {"bytes": -1.0, "since": 0.0}

    def is_steady() -> bool:
        if (now := metric(url, PENDING)) != last["bytes"]:
            last.update(bytes=now, since=time.monotonic())
        return time.monotonic() - last["since"] >= seconds

    wait_until(is_steady, "the count is steady", 120)
    return last["bytes"]


def peak(node) -> int:
    if not node.is_running():
        sys.exit(f"{node.name} has ended\n{node.log_tail()}")
    return int(re.search(r"VmHWM:\s+(\d+) kB", Path(f"/proc/{node.pid}/status").read_text())[1]) << 10


def send_snapshot(leader, behind, session: str) -> None:
    """New metadata of the same size fills the log, and needs no room in the budget."""
    behind.pause()
    path = f"/v1/sessions/{session}"
    missed = metric(leader.url, "concordat_raft_applied_index") + 2000  # more than log.trailing_entries
    while metric(leader.url, "concordat_snapshot_index") < missed:
        assert call("POST", f"{leader.url}{path}/renew", {}).status == 200
        send(leader.url, lambda client, n: client.post(f"{path}/metadata", {"metadata": metadata("ab"[n % 2])}), 500)
    applied = metric(leader.url, "concordat_raft_applied_index")
    behind.resume()
    wait_until(lambda: (metric(behind.url, "concordat_raft_applied_index") or 0) >= applied, "it catches up", 120)


def try_load(name: str, cluster: Cluster, size: int) -> bool:
    leader, behind = cluster.wait_for_leader(), cluster.follower()
    session = call("POST", f"{leader.url}/v1/sessions", SESSION | {"metadata": metadata("c")}).json["session"]
    if name == "long-sagas":
        send(leader.url, finished, 32 * size)
    before = metric(leader.url, ALLOCATED)
    accepted = send(leader.url, LOADS[name])
    counted = settled(leader.url, 6) if name == "results" else metric(leader.url, PENDING)
    allocated = metric(leader.url, ALLOCATED) - before
    # The log keeps its entries in memory too, so a load that is mostly text takes twice its count.
    allowed = counted * (2.5 if name in ("payloads", "results") else 1.5)
    send_snapshot(leader, behind, session)
    peaks = [peak(leader)]
    leader.kill()
    counted_next = metric(cluster.wait_for_leader(60).url, PENDING)
    peaks += [peak(behind), *(peak(node) for node in cluster.nodes if node not in (leader, behind))]
    figures = "".join(f"{value / MIB:10.0f}" for value in (counted, allocated, counted_next, *peaks))
    print(f"{name:12}{accepted:10}{figures}", flush=True)
    return max(peaks) < LIMIT and allocated <= allowed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--size", type=int, default=128, help="MiB of transactions.max_pending_size; at least 16")
    parser.add_argument("loads", nargs="*", metavar="LOAD", help=", ".join(LOADS))
    chosen = parser.parse_args()
    settings = {
        "transactions.max_pending_size": f"{chosen.size}MiB",
        "log.snapshot_after": f"{chosen.size * 3 // 4}MiB",
        "log.election_timeout": "3s",  # the loads saturate small machines
    }
    columns = ("accepted", "counted", "allocated", "next one", "leader", "paused", "follower")
    print(f"{'MiB':12}" + "".join(f"{column:>10}" for column in columns), flush=True)
    passed = []
    for name in chosen.loads or LOADS:
        with tempfile.TemporaryDirectory() as folder, FakeParticipant() as talks:
            talks.script("commit-one-phase", answer(200, outcome="committed", result="x" * 16_000))
            with Cluster(3, Path(folder), settings) as cluster:
                cluster.start()
                register_participant(cluster, "away", f"http://127.0.0.1:{free_ports(1)[0]}")
                register_participant(cluster, "talks", talks.url)
                passed.append(try_load(name, cluster, chosen.size))
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
