"""New-Order and Payment, derived from TPC-C, through Concordat and on two baselines. The figures are no TPC-C results.

    build/venv/bin/python tests/bench/tpcc_runs.py [--systems 2pc saga single] [--only-orders] [--before BUILD]

Build concordatd, tpcc_service and tpcc_terminals first. The run fails if the data is inconsistent afterwards.
"""

import argparse
import subprocess
import tempfile
from collections import namedtuple
from contextlib import ExitStack
from pathlib import Path
from statistics import quantiles

from load_generator_runs import compared, machine, programs_of  # also finds the harness
from postgres import PostgresCluster
from stack import Cluster, Program, free_ports, program, wait_until

SQL = Path(__file__).resolve().parent / "tpcc"
WAREHOUSES, CLIENTS, WARM_UP_SECONDS = 4, 32, 1
SERVICES = ("orders", "inventory")
FILLED = {"orders": "warehouse, district, customer", "inventory": "item, stock"}
Request = namedtuple("Request", "id kind result start end")

RECORDED = "SELECT o_request FROM orders UNION ALL SELECT h_request FROM history"
ORDERED = """SELECT ol_supply_w_id, ol_i_id, sum(ol_quantity), count(*), sum((ol_supply_w_id <> ol_w_id)::int)
               FROM order_line GROUP BY 1, 2 ORDER BY 1, 2"""
GIVEN = "SELECT s_w_id, s_i_id, s_ytd, s_order_cnt, s_remote_cnt FROM stock WHERE s_order_cnt > 0 ORDER BY 1, 2"


class Wholesaler(ExitStack):
    """Three nodes with ordered prepares, both services with their databases, and one database with all tables."""

    def __init__(self, build=None):
        super().__init__()
        self.build, self.requests, self.services, self.urls = build, [], [], []

    def start(self):
        folder = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.postgres = self.enter_context(PostgresCluster(settings={"shared_buffers": "512MB"}))
        for database, parts in {**{name: [name] for name in SERVICES}, "single": SERVICES}.items():
            self.postgres.create_database(database)
            for part in parts:
                tables = (SQL / f"{part}.sql").read_text(encoding="utf-8")
                self.postgres.execute(database, tables.replace(":warehouses", str(WAREHOUSES)))
                self.postgres.execute(database, f"VACUUM ANALYZE {FILLED[part]}")
        self.postgres.execute("postgres", "CHECKPOINT")
        with programs_of(self.build):
            self.cluster = self.enter_context(Cluster(3, folder))
            self.cluster.start()
            for name, port in zip(SERVICES, free_ports(2), strict=True):
                self._start_service(name, port, folder)
        self.measure("2pc", 3)  # The services open their connections, and prepare their statements.
        return self

    def _start_service(self, name, port, folder):
        command = [program("tpcc_service"), "--name", name, "--listen", f"127.0.0.1:{port}"]
        command += ["--database", self.postgres.url(name), "--coordinator", ",".join(self.cluster.urls)]
        service = Program(name, command, folder / f"{name}.log")
        self.callback(service.kill)
        service.start()
        service.wait_for_url(f"http://127.0.0.1:{port}/readyz")
        self.services.append(service)
        self.urls.append(f"http://127.0.0.1:{port}")

    def terminals(self, system, seconds, *options):
        """Returns their command line."""
        databases = {"single": ("single", "single"), "by-hand": SERVICES}.get(system)
        orders, inventory = map(self.postgres.url, databases) if databases else self.urls
        nodes = dict.fromkeys([self.cluster.wait_for_leader().url, *self.cluster.urls])
        words = [program("tpcc_terminals"), system, "--orders", orders, "--inventory", inventory, "--node", *nodes]
        words += ["--clients", CLIENTS, "--warehouses", WAREHOUSES, "--seconds", seconds, *options]
        return list(map(str, words))

    def note(self, output):
        requests = [Request(*words[:3], *map(float, words[3:])) for words in map(str.split, output.splitlines())]
        self.requests += requests
        return requests

    def measure(self, system, seconds, only_orders=False):
        end = WARM_UP_SECONDS + seconds
        command = self.terminals(system, end, *["--only-orders"] * only_orders)
        requests = self.note(subprocess.check_output(command, text=True))
        assert {one.result for one in requests} <= {"committed", "refused"}, self.cluster.log_tails()
        assert sum(one.result == "refused" for one in requests) < len(requests) / 20
        times = [1000 * (one.end - one.start) for one in requests if WARM_UP_SECONDS <= one.end < end]
        percentiles = quantiles(times, n=100)
        return {"per_second": len(times) / seconds, "latency_ms": {"p50": percentiles[49], "p99": percentiles[98]}}

    def violations(self):
        """The specification's conditions that fail, by number. Ours are across the databases, and about the answers."""
        sql, wrong, recorded = self.postgres.execute, [], set()
        wait_until(lambda: not self.postgres.prepared_transactions(), "no branch is prepared")
        for orders, inventory in (SERVICES, ("single", "single")):
            wrong += [number for (number,) in sql(orders, (SQL / "conditions.sql").read_text(encoding="utf-8"))]
            if sql(orders, ORDERED) != sql(inventory, GIVEN):
                wrong.append("the stock differs from the order lines")
            recorded |= {request for (request,) in sql(orders, RECORDED)}
        known = (one for one in self.requests if one.result != "unknown")
        return wrong + [one for one in known if (one.id in recorded) != (one.result == "committed")]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--systems", nargs="+", choices=["2pc", "saga", "single"], default=["2pc", "saga", "single"])
    parser.add_argument("--only-orders", action="store_true", help="leave Payment out")
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--before", type=Path, metavar="BUILD", help="compare with this build, not with the baseline")
    chosen = parser.parse_args()
    print(f"machine: {machine()}", flush=True)

    def rate(one, system):
        return one.measure(system, chosen.seconds, chosen.only_orders)["per_second"]

    with Wholesaler() as now, Wholesaler(chosen.before) as before:
        now.start()
        other = before.start() if chosen.before else now
        for system in chosen.systems:
            base = system if chosen.before else "by-hand"
            pairs = [(rate(now, system), rate(other, base)) for _ in range(chosen.rounds)]
            print(f"{system}: {compared(pairs, 'before' if chosen.before else 'by hand')}", flush=True)
        assert now.violations() == []
        print("All consistency conditions hold.")


if __name__ == "__main__":
    main()
