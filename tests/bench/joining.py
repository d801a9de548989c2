"""Compares a joined transaction with a submitted one, in each language: see README.md.

Two services insert one row each. One client takes turns between both ways, and waits until both have committed.

    build/venv/bin/python tests/bench/joining.py [--count N]
"""

import argparse
import statistics
import sys
import tempfile
import time
from pathlib import Path

for part in ("harness", "scenes"):
    sys.path.insert(0, str(Path(__file__).resolve().parents[1] / part))

from postgres import PostgresCluster
from replicas import USUAL_STORES, create_template, replicas
from stack import Cluster, call
from stage import new_id


def submitted(cluster, caller, callee):
    branches = [{"participant": one.participant, "payload": {"do": [["insert", new_id()]]}} for one in (caller, callee)]
    body = {"branches": branches, "wait_for": "completion"}
    return call("PUT", f"{cluster.urls[0]}/v1/transactions/{new_id()}", body).member("outcome")


def joined(_cluster, caller, callee):
    actions = [["insert", new_id()], ["call", "POST", f"{callee.url}/joined", [["insert", new_id()]]]]
    return caller.post("/transaction", do=actions).member("result")


def medians(count, *installation):
    """Milliseconds for each way. As many transactions before them warm the services up."""
    times = {submitted: [], joined: []}
    for _ in range(2 * count):
        for way, taken in times.items():
            began = time.perf_counter()
            assert way(*installation) == "committed"
            taken.append(1000 * (time.perf_counter() - began))
    return [statistics.median(taken[count:]) for taken in times.values()]


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--count", type=int, default=200, help="measured transactions of each kind")
    count = parser.parse_args().count
    with tempfile.TemporaryDirectory() as folder, PostgresCluster() as postgres, Cluster(1, Path(folder)) as cluster:
        cluster.start()
        create_template(postgres)
        print("| store | submitted | joined | ratio |\n|---|---|---|---|")
        for language, name in USUAL_STORES.items():
            pair = [replicas(language, name, role, 1, postgres, cluster.urls, Path(folder))[0] for role in "ab"]
            for store in pair:
                store.register(cluster.urls[0])
            first, second = medians(count, cluster, *pair)
            print(
                f"| {pair[0].declared['title']} | {first:.1f} ms | {second:.1f} ms | {second / first:.1f} |", flush=True
            )
            for store in pair:
                store.service.kill()


if __name__ == "__main__":
    main()
