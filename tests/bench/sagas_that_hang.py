"""What a saga notices of others that hang, and of a step that fails once.

    build/venv/bin/python tests/bench/sagas_that_hang.py [--hanging 40] [--sagas 200]

One node, participants without a database. Printed are the median and the longest time of a saga of two steps: alone, beside sagas whose
step at another participant is never answered, beside the same at its own participant, and when its second step answers 500 the first time.
"""

from __future__ import annotations

import argparse
import statistics
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from uuid import uuid4

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

from fake_participant import FakeParticipant, answer, hang
from stack import Cluster, call, register_participant, wait_until


def saga(*names: str) -> dict:
    steps = [{"name": f"s{n}", "participant": name, "payload": n, "compensation": {}} for n, name in enumerate(names)]
    return {"protocol": "saga", "timeout": "10m", "steps": steps}


def times(url: str, count: int, prepare=lambda: None) -> str:
    """Milliseconds."""
    took = []
    for _ in range(count):
        prepare()
        began = time.perf_counter()
        assert call("PUT", f"{url}/v1/transactions/{uuid4()}", saga("one", "two")).json["outcome"] == "committed"
        took.append(1000 * (time.perf_counter() - began))
    return f"p50 {statistics.median(took):.1f} ms, at most {max(took):.1f} ms"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--hanging", type=int, default=40)
    parser.add_argument("--sagas", type=int, default=200)
    chosen = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, Cluster(1, Path(folder)) as cluster, \
            FakeParticipant() as one, FakeParticipant() as two, FakeParticipant() as stuck, \
            ThreadPoolExecutor(2 * chosen.hanging) as pool:
        cluster.start()
        url = cluster.wait_for_leader().url
        for name, participant in (("one", one), ("two", two), ("stuck", stuck)):
            register_participant(cluster, name, participant.url)
        print("alone:", times(url, chosen.sagas), flush=True)
        print("one 500:", times(url, chosen.sagas // 10, lambda: two.script(
            "commit-one-phase", answer(500), answer(200, outcome="committed"))), flush=True)
        for participant, where in ((stuck, "another participant"), (two, "its own participant")):
            participant.script("commit-one-phase", *[hang()] * chosen.hanging, answer(200, outcome="committed"))
            before = len(participant.calls)
            name = "stuck" if participant is stuck else "two"
            for _ in range(chosen.hanging):
                pool.submit(call, "PUT", f"{url}/v1/transactions/{uuid4()}", saga(name) | {"wait_for": "begun"})
            wait_until(lambda calls=participant.calls, all_of_them=before + chosen.hanging: len(calls) >= all_of_them, "they hang")
            print(f"beside {chosen.hanging} that hang at {where}:", times(url, chosen.sagas), flush=True)


if __name__ == "__main__":
    main()
