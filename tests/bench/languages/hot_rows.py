"""Lets all clients order the same goods at each language's inventory: see ../README.md.

build/venv/bin/python tests/bench/languages/hot_rows.py [--languages cpp go] [--seconds 3] [--rounds 3]
"""

import argparse
import json
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median
from uuid import uuid4

from run import HERE, ROWS, TITLES, WARM_UP_SECONDS, Bench, Figures, server_of

# isort: split
from language import Language
from load_generator_runs import machine
from stack import Cluster, Program, call, free_ports, program, wait_until

FEW, MANY = 16, 200
HOT = 'inventory={"sku": "a0", "quantity": 1}'
HOT_LOCK = "sku:a0"
COLD = 'inventory={"sku": "b{row}", "quantity": 1}'
ELSEWHERE = 'warehouse={"sku": "a{row}", "quantity": 1}'
APART = 'warehouse={"sku": "b{row}", "quantity": 1}'  # orders for other goods share no row with the sale
COLUMNS = (
    f"commits/s, {FEW} clients",
    f"{MANY} clients",
    f"two branches, {FEW} clients",
    f"{MANY} clients",
    "two replicas, lost votes",
    "sale, commits/s",
    "other goods",
    "sale with a lock",
    "other goods",
)


class Shop:
    """One language's inventory in two replicas, and a second service in C++."""

    def __init__(self, bench: Bench, language: str, seconds: float) -> None:
        self.seconds = seconds
        (bench.folder / language).mkdir()
        cluster = bench.stack.enter_context(Cluster(1, bench.folder / language))
        cluster.start()
        self.node, database = cluster.urls[0], bench.new_database(language).url
        warehouse, self.proxy, *self.replicas = free_ports(4)
        bench.inventory("cpp", cluster, bench.new_database(f"{language}_warehouse").url, warehouse, "warehouse")
        for port in self.replicas:
            bench.inventory(language, cluster, database, port)
        ports = map(str, (self.proxy, *self.replicas))
        proxy = Program("lossy", [bench.folder / "lossy", *ports], bench.folder / "lossy.log")
        proxy.start()
        bench.stack.callback(proxy.kill)
        proxy.wait_for_url(f"http://127.0.0.1:{self.proxy}/v1/branches/x/0")
        self.database_id = call("GET", f"{self.node}/v1/participants/inventory").member("database")

    def route_to(self, port: int) -> None:
        body, headers = {"base_url": f"http://127.0.0.1:{port}"}, {"Concordat-Database": self.database_id}
        wait_until(
            lambda: call("PUT", f"{self.node}/v1/participants/inventory", body, 60, headers).status < 300, "the route"
        )

    def order(self, clients: int, *branches: str, seconds: float = 0, lock: str = "") -> Figures:
        """An abort is no commit, and no reason to stop."""
        command = [program("concordat_load"), "--url", self.node, "--rows", ROWS, "--warm-up", 1, "--json", "-"]
        command += ["--clients", clients, "--seconds", seconds or self.seconds]
        command += [word for branch in branches for word in ("--branch", branch)]
        command += ["--lock", lock] if lock else []
        done = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False)
        return dict(json.loads(done.stdout))

    def rate(self, clients: int, *branches: str, lock: str = "") -> float:
        return float(self.order(clients, *branches, lock=lock)["per_second"])

    def sale(self, lock: str = "") -> tuple[float, float]:
        """Returns the rate of the sale, and that of the orders for other goods at the same time."""
        with ThreadPoolExecutor() as threads:
            sale = threads.submit(self.rate, MANY, HOT, ELSEWHERE, lock=lock)
            other_goods = self.rate(FEW, COLD, APART)
            return sale.result(), other_goods

    def compare_sales(self, rounds: int) -> list[str]:
        """Returns the medians of both rates without the article as the sale's lock, and then with it."""
        runs = [(*self.sale(), *self.sale(HOT_LOCK)) for _ in range(rounds)]
        return [f"{median(rates):,.0f}" for rates in zip(*runs, strict=True)]

    def cause_a_conflict(self) -> None:
        """After that the node prepares branches one after the other. It is enough to need a row twice."""
        branch = {"participant": "inventory", "payload": {"sku": "a1", "quantity": 1}}
        call("PUT", f"{self.node}/v1/transactions/{uuid4()}", {"branches": [branch, branch]}, 60)

    def measure(self, rounds: int) -> list[str]:
        def pairs(first: Callable[[], float], second: Callable[[], float]) -> list[str]:
            runs = [(first(), second()) for _ in range(rounds)]
            return [f"{median(few for few, _ in runs):.0f}", f"{median(many / max(few, 1) for few, many in runs):.0%}"]

        def few() -> float:
            return self.rate(FEW, HOT, ELSEWHERE)

        def with_losses() -> float:
            self.route_to(self.proxy)
            rate = self.rate(MANY, HOT, ELSEWHERE)
            self.route_to(self.replicas[0])
            return rate

        one_row = pairs(few, lambda: self.rate(MANY, HOT, ELSEWHERE))
        lost_votes = pairs(few, with_losses)
        sales = self.compare_sales(rounds)
        self.cause_a_conflict()
        two_branches = pairs(lambda: self.rate(FEW, HOT, COLD), lambda: self.rate(MANY, HOT, COLD))
        return [*one_row, *two_branches, lost_votes[1], *sales]


@contextmanager
def started(language: str, seconds: float) -> Iterator[Shop]:
    """Both replicas are warmed up, and the node calls the first."""
    with server_of("postgresql") as server, tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        subprocess.run(["go", "build", "-C", Language("go").folder, "-o", folder, HERE / "lossy.go"], check=True)
        shop = Shop(Bench("postgresql", server, "submitted", Path(folder), stack), language, seconds)
        for port in reversed(shop.replicas):
            shop.route_to(port)
            shop.order(FEW, COLD, ELSEWHERE, seconds=WARM_UP_SECONDS.get(language, 1) / 2)
        yield shop


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--languages", nargs="+", choices=list(TITLES), default=list(TITLES))
    parser.add_argument("--seconds", type=float, default=3, help="measured window of each run")
    parser.add_argument("--rounds", type=int, default=3)
    chosen = parser.parse_args()
    print(f"machine: {machine()}\n\n| | {' | '.join(COLUMNS)} |\n{'|---' * (len(COLUMNS) + 1)}|", flush=True)
    for language in chosen.languages:
        with started(language, chosen.seconds) as shop:
            print(f"| {TITLES[language]} | {' | '.join(shop.measure(chosen.rounds))} |", flush=True)


if __name__ == "__main__":
    main()
