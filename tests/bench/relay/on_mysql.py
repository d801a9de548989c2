"""Measures the outbox on MySQL or MariaDB, with durable commits and a binary log, and prints a table.

    build/venv/bin/python tests/bench/relay/on_mysql.py [--server mysql|mariadb] [--rows 300000] [--seconds 8]

publishing  the server's processor time for an event with its commit, against the same values in a plain table
drain       a backlog of rows of 200 bytes, against what the database alone reads and deletes in the same run
latency     from INSERT to the acknowledgement of a real broker, at 1,000 rows a second

As with run.py, exit code 0 says that the run was complete, and "missed" marks a figure beyond its target.
"""

import argparse
import json
import os
import statistics
import sys
import tempfile
import time
import uuid
from contextlib import contextmanager
from pathlib import Path

from run import KAFKA_TOPIC, PARTITIONS, SOURCE, Run, ceiling, drain, latency, percentile, real_kafka, write_steadily

sys.path.insert(0, str(SOURCE / "tests/harness"))

from mysql_server import MysqlServer
from relay_process import MockCluster, Relay

FILL = (
    "INSERT INTO concordat_outbox (topic, event_key, type, payload) "
    "SELECT 'bench', CONCAT('key-', FLOOR(RAND() * 1000)), 'bench', REPEAT('x', 200) FROM thousand LIMIT {}"
)
# Unlike INSERT ... SELECT, it does not lock the table's counter on MariaDB.
PUBLISH = "INSERT INTO concordat_outbox (topic, event_key, type, payload) VALUES "
PLAIN = (
    "CREATE TABLE plain (id bigint AUTO_INCREMENT PRIMARY KEY, event_id char(36), topic varbinary(249), "
    "event_key varbinary(4096), type varbinary(255), headers json, payload mediumblob)"
)
LARGE_LOG = {"mysql": "--innodb-redo-log-capacity=1G", "mariadb": "--innodb-log-file-size=1G"}


class MysqlBench(Run):
    """A run on MySQL or MariaDB."""

    writers = 8  # each commit waits for the disk

    def __init__(self, server, folder, chosen):
        super().__init__(folder, chosen)
        self.server, self.url = server, server.url("bench")
        self.commit_ms = []
        server.create_database("bench")
        server.apply_schema("bench")
        server.execute("bench", PLAIN, "CREATE TABLE thousand (n int)", "INSERT INTO thousand VALUES ()" + ", ()" * 999)

    def fill(self, rows):
        """It also ends the leases of the relay before."""
        resets = ("TRUNCATE concordat_outbox", "TRUNCATE concordat_outbox_relay", "TRUNCATE concordat_outbox_lease")
        self.server.execute("bench", *resets, *(FILL.format(left) for left in range(rows, 0, -1000)))

    @contextmanager
    def writer(self):
        """Gives a function that commits so many rows."""
        with self.server.connect("bench") as connection:

            def write(rows):
                began, row = time.monotonic(), f"('bench', 'key-{len(self.commit_ms) % 1000}', 'bench', '{'x' * 200}')"
                connection.query(PUBLISH + ",".join([row] * rows))
                self.commit_ms.append((time.monotonic() - began) * 1000)

            yield write

    def processor_ns(self):
        threads = Path(f"/proc/{self.server.pid}/task").glob("*/schedstat")
        return sum(int(thread.read_text(encoding="ascii").split()[0]) for thread in threads)

    def report(self, name, value, target=None):
        print(
            f"| {name} | {value:,.{0 if value >= 100 else 2}f} | {self.note(self.server.kind, name, value, target)} |",
            flush=True,
        )


def measure_publishing(bench):
    """The two tables take turns, so that a change of the machine's load hits both."""
    with bench.server.connect("bench") as connection, connection.cursor() as cursor:

        def cost(table):
            before = bench.processor_ns()
            for _ in range(20):
                row = (str(uuid.uuid4()), "bench", "key", "bench", None, "x" * 200)
                cursor.execute(
                    f"INSERT INTO {table} (event_id, topic, event_key, type, headers, payload) VALUES %s", (row,)
                )
            return bench.processor_ns() - before

        ratios = [cost("concordat_outbox") / cost("plain") for _ in range(10 * bench.seconds)]
    bench.report("publishing, relative to a plain INSERT", statistics.median(ratios), ("<=", 1.1))


def measure_drain(bench, kafka):
    bench.fill(bench.rows)
    alone = ceiling("database", bench.url)
    bench.report("database alone, read and delete, rows/s", alone)
    with MockCluster(PARTITIONS, KAFKA_TOPIC) as mock:
        for name, broker in (("mock cluster", mock), ("Kafka", kafka)):
            bench.fill(bench.rows)
            rate, memory = drain(bench, broker.bootstrap, bench.rows)
            bench.report(f"relay, {name}, rows/s", rate)
            bench.report(f"relay, {name}, share of the database alone", rate / alone, (">=", 0.5))
    bench.report("peak memory, MiB", memory)


def measure_latency(bench, kafka, warm_up):
    bench.fill(0)
    with Relay(bench.folder, bench.url, kafka.bootstrap) as relay:
        relay.wait_ready()
        write_steadily(bench, 1000, warm_up)
        shares, reached = latency(bench, relay, 1000)
    bench.report("steady rate, rows/s", reached, (">=", 990))
    bench.report("p50, ms", percentile(shares, 0.5))
    bench.report("p99, ms", percentile(shares, 0.99), ("<=", 25))
    commits = statistics.quantiles(bench.commit_ms[-1000 * bench.seconds :], n=100)
    bench.report("p99 of the writer's commit, which that includes, ms", commits[-1])


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", choices=LARGE_LOG, default="mysql")
    parser.add_argument("--rows", type=int, default=300_000)
    parser.add_argument("--seconds", type=int, default=8)
    parser.add_argument("--warm-up", type=int, default=25, help="seconds of small requests for the new broker")
    parser.add_argument("--json", type=Path)
    chosen = parser.parse_args()
    sizes = ("--innodb-buffer-pool-size=1G", LARGE_LOG[chosen.server])
    with MysqlServer(chosen.server, *sizes) as server, tempfile.TemporaryDirectory() as folder:
        bench = MysqlBench(server, Path(folder), chosen)
        print(f"| {chosen.server} | measured | wanted |\n|---|---|---|")
        measure_publishing(bench)
        with real_kafka() as kafka:
            ceiling("kafka", kafka.bootstrap, KAFKA_TOPIC, 500_000)  # a new broker compiles its code first
            measure_latency(bench, kafka, chosen.warm_up)  # before the server has a backlog's pages to write
            measure_drain(bench, kafka)
    print(f"\nload of the machine {os.getloadavg()[0]:.1f}")
    if chosen.json:
        chosen.json.write_text(json.dumps(bench.figures, indent=2) + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
