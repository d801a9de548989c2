"""Orders on the reference installation, with the delays of zones, of regions, and with ten times those of zones.

    build/venv/bin/python tests/bench/distances.py [--places zones tenfold] [--loads full] [--workers 8]

README.md in this folder has the method, and publish.py lists the programs to build.
"""

import argparse
import json
import os
import sys
import tempfile
from pathlib import Path

from load_generator_runs import SOURCE  # also finds the harness
from machines import in_own_network
from orders import GOODS, ORDER, ROWS, figures_of
from stack import call

sys.path.append(str(SOURCE / "tests" / "reference"))

from reference_installation import DATABASES, ReferenceInstallation, fetch_packages

# The milliseconds of a round trip and of a sync.
PLACES = {"zones": (1.5, 3), "regions": (30, 3), "tenfold": (15, 30)}
# The numbers of clients and of rows.
LOADS = {"alone": (1, ROWS), "hot": (4, 1), "full": (256, ROWS)}


class Bench:
    def __init__(self, site, seconds, workers):
        self.site, self.seconds, self.connections = site, seconds, 2 * workers + 2
        for role, table, name in (("order", "customer_balance", "customer"), ("inventory", "stock", "sku")):
            site.sql(role, f"INSERT INTO {table} SELECT '{name}-' || n, 1e9 FROM generate_series(0, {ROWS - 1}) n")
            site.sql(role, f"ANALYZE {table}")
            site.hosts.switch_off(f"{role}-1")
            site.hosts.run("admin", f"echo SERVICE_WORKERS={workers} >> /etc/concordat/services/{role}/service.env")
            site.start(f"{role}-1")
            site.wait(lambda role=role: call("GET", f"https://{role}-1:8080/readyz").status == 200, "it is ready")
        self.orders(32, ROWS)  # The services open their connections.

    def load(self, clients, *options, rows=ROWS, seconds=None, warm_up=None):
        files = self.site.files
        return figures_of(
            "concordat_load",
            *("--clients", clients, "--rows", rows, "--seconds", seconds or self.seconds),
            *(
                "--warm-up",
                warm_up or 0.5 + clients / 100,
                "--url",
                f"https://{self.site.leader()}:8700",
                "--json",
                "-",
            ),
            *("--ca", files / "ca/ca.pem", "--token-file", files / "services/order/token", *options),
        )

    def wait_until_settled(self):
        self.site.wait(lambda: not self.site.sql("order", "TABLE pg_prepared_xacts"), "no branch is prepared")

    def orders(self, clients, rows):
        figures = self.load(clients, "--branch", f"order={ORDER}", "--branch", f"inventory={GOODS}", rows=rows)
        self.wait_until_settled()
        return figures | {"waiting_events": self.site.sql("order", "SELECT count(*) FROM concordat_outbox")[0][0]}

    def databases_alone(self):
        orders, inventory = (f"postgresql://postgres:secret@db-1/{name}" for name in DATABASES.values())
        return figures_of(
            "orders_ceiling",
            *("--clients", self.connections, "--rows", ROWS, "--seconds", self.seconds * 2 / 3, "--warm-up", 1),
            *("--orders", orders, "--inventory", inventory, "--pid", os.getpid()),
        )

    def measure(self, place, load, rounds):
        """Only the full load has a baseline and several rounds. The one with the median share counts."""
        self.site.links.delay(PLACES[place][0])
        self.site.slow_syncs(PLACES[place][1])
        if load != "full":
            return self.orders(*LOADS[load])
        runs = [self.orders(*LOADS[load]) | {"baseline": self.databases_alone()["per_second"]} for _ in range(rounds)]
        return sorted(runs, key=lambda run: run["per_second"] / run["baseline"])[rounds // 2]


def measure(folder, cases, seconds, rounds, workers=8):
    """Returns the figures for each pair of a place and a load."""

    @in_own_network
    def play():
        with ReferenceInstallation(folder, shipping="cpp", replicas=1) as site:
            bench = Bench(site, seconds, workers)
            results.write_text(json.dumps([bench.measure(*case, rounds) for case in cases]))

    results = folder / "results.json"
    fetch_packages()
    play()
    return dict(zip(cases, json.loads(results.read_text()), strict=True))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--places", nargs="+", choices=list(PLACES), default=list(PLACES))
    parser.add_argument("--loads", nargs="+", choices=list(LOADS), default=list(LOADS))
    parser.add_argument("--workers", type=int, default=8, help="of each service")
    parser.add_argument("--seconds", type=float, default=6)
    parser.add_argument("--rounds", type=int, default=5)
    chosen = parser.parse_args()
    cases = [(place, load) for place in chosen.places for load in chosen.loads]
    with tempfile.TemporaryDirectory() as folder:
        for case, run in measure(Path(folder), cases, chosen.seconds, chosen.rounds, chosen.workers).items():
            share = f", {run['per_second'] / run['baseline']:.0%} of {run['baseline']:.0f}" if "baseline" in run else ""
            print(
                f"{' '.join(case)}: {run['per_second']:.0f}/s{share}, p50 {run['latency_ms']['p50']:.0f} ms, "
                f"{run['waiting_events']} events wait afterwards"
            )


if __name__ == "__main__":
    main()
