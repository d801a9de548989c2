"""How long a cut holds commits, and how much of the rate of orders one cut a second costs.

    build/venv/bin/python tests/bench/cuts.py [--clients 32] [--seconds 5] [--rounds 3]

The shop of orders.py runs with and without cuts, in turns. Each cut is a whole `concordat snapshot` of both databases,
so its cost includes a process and two new sessions. The leader's metrics give the time of each hold. The targets are a
hold of at most three times an order's p99 without cuts, and a cost of at most 15 %.
Build concordat, concordat_load, concordatd and both services first.
"""

import argparse
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor, wait
from statistics import median

from load_generator_runs import machine  # also finds the harness
from orders import Bench, started
from shop import Shop
from snapshots import database_options
from stack import metric, program, wait_until


def held_ms(bench: Bench) -> float:
    """Takes one cut. The time includes attempts that were broken or refused."""
    node = bench.leader().url
    urls = {
        Shop.ORDER_PARTICIPANT: bench.postgres.url(Shop.ORDERS),
        Shop.INVENTORY_PARTICIPANT: bench.postgres.url(Shop.INVENTORY),
    }
    before = metric(node, "concordat_cut_held_seconds_total")
    subprocess.run(
        [program("concordat"), "--server", node, "snapshot", *database_options(urls), "--", "true"], check=True
    )
    return 1000 * (metric(node, "concordat_cut_held_seconds_total") - before)


def orders_with_cuts(bench: Bench, clients: int, holds: list[float]) -> dict:
    bench.wait_until_settled()
    with ThreadPoolExecutor(1) as pool:
        load = pool.submit(bench.orders, clients, "2pc")
        wait_until(lambda: load.done() or bench.postgres.prepared_transactions(), "the load begins")
        due = time.monotonic() + 0.5
        while not wait([load], max(0, due - time.monotonic())).done:
            holds.append(held_ms(bench))
            due += 1
        return load.result()


def measure(bench: Bench, clients: int, rounds: int) -> tuple[list[float], list[float], list[float]]:
    """Returns the time of each hold, and for each round the lost share of the rate and the p99 without cuts."""
    holds, costs, tails = [], [], []
    for _ in range(rounds):
        plain, cut = bench.orders(clients, "2pc"), orders_with_cuts(bench, clients, holds)
        costs.append(1 - cut["per_second"] / plain["per_second"])
        tails.append(plain["latency_ms"]["p99"])
        for title, run in (("without cuts", plain), ("with cuts", cut)):
            print(f"{title:<12} {run['per_second']:6.0f} orders/s, p99 {run['latency_ms']['p99']:.1f} ms", flush=True)
    return holds, costs, tails


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clients", type=int, default=32)
    parser.add_argument("--seconds", type=float, default=5, help="measured window of each run")
    parser.add_argument("--rounds", type=int, default=3)
    chosen = parser.parse_args()
    print(f"machine: {machine()}", flush=True)
    with started(chosen.seconds) as bench:
        holds, costs, tails = measure(bench, chosen.clients, chosen.rounds)
    print(f"{len(holds)} cuts held commits for {median(holds):.1f} ms (median), and {max(holds):.1f} ms at most")
    print(f"the longest hold is {max(holds) / median(tails):.2f} times an order's p99")
    print(f"one cut a second costs {median(costs):.1%} of the rate (median; {min(costs):.1%} to {max(costs):.1%})")


if __name__ == "__main__":
    main()
