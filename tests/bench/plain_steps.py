"""What steps at plain services cost the node.

    build/venv/bin/python tests/bench/plain_steps.py [--sagas 300] [--waiting 10000] [--seconds 60]

One node, one client, a service that does nothing. Printed are: the entries and the time that one more step adds to a saga, beside the
service's own time; a saga beside 40 calls that are never answered; and processor time and memory of sagas that wait for hours.
"""

from __future__ import annotations

import argparse
import http.client
import json
import os
import statistics
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from uuid import uuid4

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

from plain_service import PlainService
from stack import Cluster, call, metric, register_participant, wait_until

SUBMIT = ("PUT", "/v1/transactions/{xid}")
KEY = {"path": "/do", "repeats": "Idempotency-Key"}


def saga(participant: str, steps: int, **members: str) -> dict[str, object]:
    return {"protocol": "saga", "timeout": "12h", "steps": [
        {"name": f"s{n}", "participant": participant, "payload": {}, "compensation": None, **members} for n in range(steps)]}


def median_ms(url: str, method: str, path: str, body: object, count: int) -> float:
    """Each request gets a new xid in place of `{xid}` in the path."""
    connection = http.client.HTTPConnection(url.removeprefix("http://"))
    took = []
    for _ in range(count):
        began = time.perf_counter()
        connection.request(method, path.format(xid=uuid4()), json.dumps(body), {"Content-Type": "application/json"})
        answer = connection.getresponse()
        answer.read()
        took.append(1000 * (time.perf_counter() - began))
        assert answer.status in (200, 201)
    return statistics.median(took)


def one_more_step(url: str, service: PlainService, count: int) -> str:
    def entries() -> int:
        return int(call("PUT", f"{url}/v1/transactions/{uuid4()}", saga("quick", 1)).json["log_index"])

    own = median_ms(service.url, "POST", "/do", {}, count)
    measured = []
    for steps in (1, 9):
        before = entries()
        measured.append((median_ms(url, *SUBMIT, saga("quick", steps), count), (entries() - before) / count))
    (short, few), (long, many) = measured
    return (f"a saga of one step: {short:.2f} ms, {few:.1f} entries; each further step: {(long - short) / 8:.2f} ms, {(many - few) / 8:.2f} entries; "
            f"the service alone: {own:.2f} ms")


def begin_all(url: str, body: object, count: int) -> None:
    with ThreadPoolExecutor(8) as pool:
        assert set(pool.map(lambda _: call("PUT", f"{url}/v1/transactions/{uuid4()}", body, headers={"Prefer": "respond-async"}).status, range(count))) == {202}


def processor_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text(encoding="ascii").rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def allocated(url: str) -> float:
    return float(metric(url, "concordat_memory_allocated_bytes"))


def waiting(folder: Path, how: str, count: int, seconds: int) -> str:
    answers = {"hook": 202, "Retry-After: 60": (503, {}, {"Retry-After": "60"})}
    with Cluster(1, folder) as cluster, PlainService() as service:
        cluster.start()
        (node,) = cluster.nodes
        register_participant(cluster, "slow", service.url, plain={"do": {**KEY, "answers": {"202": "wait"}}, "hooks_url": node.url})
        service.script(*[answers.get(how)] * (count * (2 + seconds // 60)))
        empty = allocated(node.url)
        begin_all(node.url, saga("slow", 1) if how in answers else saga("slow", 1, delay="6h"), count)
        wait_until(lambda: how not in answers or len(service.calls) >= count, "all wait")
        before = processor_seconds(node.pid)
        threading.Event().wait(seconds)
        return f"{(processor_seconds(node.pid) - before) * 60 / seconds:.2f} s of processor time a minute, {(allocated(node.url) - empty) / count / 1024:.1f} KiB each"


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--sagas", type=int, default=300)
    parser.add_argument("--waiting", type=int, default=10_000)
    parser.add_argument("--seconds", type=int, default=60)
    chosen = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        with Cluster(1, Path(folder)) as cluster, PlainService() as quick, PlainService() as silent:
            cluster.start()
            url = cluster.urls[0]
            register_participant(cluster, "quick", quick.url, plain={"do": KEY})
            register_participant(cluster, "silent", silent.url, plain={"do": KEY}, call_timeout="10m")
            print(one_more_step(url, quick, chosen.sagas), flush=True)
            silent.script(*["held"] * 40)
            begin_all(url, saga("silent", 1), 40)
            print(f"a saga of one step beside 40 silent calls: {median_ms(url, *SUBMIT, saga('quick', 1), chosen.sagas):.2f} ms", flush=True)
        for number, how in enumerate(("delay", "hook", "Retry-After: 60") if chosen.waiting else ()):
            (Path(folder) / str(number)).mkdir()
            print(f"{chosen.waiting} sagas that wait ({how}): {waiting(Path(folder) / str(number), how, chosen.waiting, chosen.seconds)}", flush=True)


if __name__ == "__main__":
    main()
