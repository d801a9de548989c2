"""How many orders a second are placed when all clients want the same goods, and when one account pays for all of them as well.

    build/venv/bin/python tests/bench/same_rows.py [--seconds 10] [--clients 1 4 16 64]

A row is locked from the moment at which a branch is prepared until it has ended. One coordinator node, both example services and
one PostgreSQL share this machine. "conflicts" are transactions that were aborted for a lock; they do not count as placed.
"""

from __future__ import annotations

import argparse
import http.client
import itertools
import json
import statistics
import sys
import tempfile
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import urlsplit

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

from postgres import PostgresCluster
from shop import Order, Shop
from stack import Cluster

ENOUGH = 1_000_000_000
RUNS = itertools.count(1)  # for names that no run has used before


@dataclass
class Tally:
    committed_after: list[float] = field(default_factory=list)  # seconds
    conflicts: int = 0


def order(shop: Shop, name: str, account: str, until: float, tally: Tally) -> None:
    """One client, one connection, one order after another."""
    address = urlsplit(shop.cluster.urls[0]).netloc
    connection = http.client.HTTPConnection(address, timeout=60)
    number = 0
    while time.monotonic() < until:
        number += 1
        body = json.dumps(shop.transaction(Order(f"{name}-{number}", account, "lamp", 1)))
        began = time.monotonic()
        connection.request("PUT", f"/v1/transactions/{name}-{number}", body, {"Content-Type": "application/json"})
        if json.loads(connection.getresponse().read()).get("outcome") == "committed":
            tally.committed_after.append(time.monotonic() - began)
        else:
            tally.conflicts += 1


def measure(shop: Shop, clients: int, accounts: int, seconds: float) -> None:
    tallies = [Tally() for _ in range(clients)]
    run = next(RUNS)
    until = time.monotonic() + seconds
    threads = [threading.Thread(target=order, args=(shop, f"run{run}-{which}", f"account-{which % accounts}", until, tally))
               for which, tally in enumerate(tallies)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    times = sorted(after for tally in tallies for after in tally.committed_after)
    conflicts = sum(tally.conflicts for tally in tallies)
    median, worst = (statistics.median(times), times[len(times) * 99 // 100]) if times else (0, 0)
    print(f"{accounts:>8} {clients:>7} {len(times) / seconds:>9.1f} {median * 1000:>8.1f} {worst * 1000:>8.1f} {conflicts:>9}",
          flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 4, 16, 64])
    arguments = parser.parse_args()
    with (tempfile.TemporaryDirectory() as folder, PostgresCluster() as postgres,
          Cluster(1, Path(folder)) as cluster):
        cluster.start()
        shop = Shop(cluster, postgres, Path(folder), in_a_hurry=False)
        try:
            shop.start()
            shop.fill({"lamp": ENOUGH}, {f"account-{number}": ENOUGH for number in range(max(arguments.clients))})
            print(f"{'accounts':>8} {'clients':>7} {'orders/s':>9} {'p50 ms':>8} {'p99 ms':>8} {'conflicts':>9}", flush=True)
            for clients in arguments.clients:
                measure(shop, clients, clients, arguments.seconds)
            for clients in arguments.clients:
                measure(shop, clients, 1, arguments.seconds)
        finally:
            shop.close()


if __name__ == "__main__":
    main()
