"""Compares a joined transaction with a submitted one, in each language: see README.md.

Two services insert one row each. One client takes turns between the ways, and waits until both have committed.
In the last two ways the callee keeps its part open, and is called once or ten times.

    build/venv/bin/python tests/bench/joining.py [--count N]
"""

import argparse
import statistics
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

for part in ("harness", "scenes", "../scripts"):
    sys.path.insert(0, str(Path(__file__).resolve().parents[1] / part))

from owners import GROUP_SECRET, secret_file
from postgres import PostgresCluster
from replicas import USUAL_STORES, create_template, replicas
from stack import Cluster, call
from stage import new_id


def submitted(cluster, caller, callee):
    branches = [{"participant": one.participant, "payload": {"do": [["insert", new_id()]]}} for one in (caller, callee)]
    body = {"branches": branches, "wait_for": "completion"}
    return call("PUT", f"{cluster.urls[0]}/v1/transactions/{new_id()}", body).member("outcome")


def joined(caller, callee, calls):
    actions = [["call", "POST", f"{callee.url}/joined", [["insert", new_id()]]] for _ in range(calls)]
    return caller.post("/transaction", do=[["insert", new_id()], *actions]).member("result")


def medians(count, ways):
    """Milliseconds for each way. As many transactions before them warm the services up."""
    times = [[] for _ in ways]
    for _ in range(2 * count):
        for way, taken in zip(ways, times, strict=True):
            began = time.perf_counter()
            assert way() == "committed"
            taken.append(1000 * (time.perf_counter() - began))
    return [statistics.median(taken[count:]) for taken in times]


def measure(language, name, count, postgres, cluster, folder):
    opening = {
        "instance_url": lambda one: one.url,
        "secret_file": lambda one: str(secret_file(folder, one.participant)),
    }
    stores = caller, callee, owner = [
        replicas(language, name, role, 1, postgres, cluster.urls, folder, **options)[0]
        for role, options in (("a", {}), ("b", {}), ("c", opening))
    ]
    for store in stores:
        store.register(cluster.urls[0])
    ways = [partial(submitted, cluster, caller, callee)]
    ways += [partial(joined, caller, one, calls) for one, calls in ((callee, 1), (owner, 1), (owner, 10))]
    cells = " | ".join(f"{one:.1f} ms" for one in medians(count, ways))
    print(f"| {caller.declared['title']} | {cells} |", flush=True)
    for store in stores:
        store.service.kill()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--count", type=int, default=200, help="measured transactions of each kind")
    count = parser.parse_args().count
    with tempfile.TemporaryDirectory() as name, PostgresCluster() as postgres:
        folder = Path(name)
        (folder / "group").write_text(GROUP_SECRET, encoding="ascii")
        settings = {"participants.secret_file": str(folder / "group"), "transactions.prepare_in_order": "false"}
        with Cluster(1, folder, settings) as cluster:
            cluster.start()
            create_template(postgres)
            print("| store | submitted | joined | open, one call | open, ten calls |\n|---|---|---|---|---|")
            for language, store in USUAL_STORES.items():
                measure(language, store, count, postgres, cluster, folder)


if __name__ == "__main__":
    main()
