"""The runs of tests/bench/run: every figure beside the HTTP-only ceiling of the same minute.

Why in pairs: a shared machine is noisy, a ratio within one run much less so. The ceiling is a program that does the
five HTTP exchanges of a two-branch transaction and nothing else: no log, no protocol, no JSON. Participants that take
batches spare the coordinator most of its exchanges, so each load of 64 clients is measured without batches too: only
that row does what the ceiling does.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from statistics import median
from unittest.mock import patch

SOURCE = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(SOURCE / "tests" / "harness"), str(SOURCE / "tests" / "fault"), str(SOURCE / "scripts")]

from certificates import Certificates  # noqa: E402
from clients import COMMITTING, submit  # noqa: E402
from stack import Cluster, StackFailure, program, register_participant, trust  # noqa: E402
from witness import Witness  # noqa: E402

LOADS = ((1, True), (64, True), (64, False))  # clients, participants take batches
NODES = (1, 3)
PLAIN_SAGA = ("--protocol", "saga", "--plain")
PROTOCOLS = {**{name: ("--protocol", name) for name in ("2pc", "3pc", "saga")}, "plain": PLAIN_SAGA}
HANDSHAKE_SECONDS = 8  # until all connections are open: with some curves a handshake costs as much as 60 transactions


@contextmanager
def programs_of(build: Path | None) -> Iterator[None]:
    """Nodes and services that are created meanwhile come from this build directory. None: from the usual one."""
    with patch.dict(os.environ, {"CONCORDAT_BUILD_DIR": str(build)} if build else {}):
        yield


def compared(pairs: list[tuple[float, float]], other: str = "before") -> str:
    """Rates of this build and of the other one, a pair for each round."""
    ratios = [now / before for now, before in pairs]
    now, before = map(median, zip(*pairs, strict=True))
    return f"{now:.0f}/s, {other} {before:.0f}/s: {median(ratios):.2f} times ({min(ratios):.2f} to {max(ratios):.2f})"


@dataclass
class Row:
    nodes: int
    clients: int
    batch: bool
    load: dict
    ceiling_per_second: float = 0.0

    @property
    def ratio(self) -> float:
        return self.load["per_second"] / self.ceiling_per_second if self.ceiling_per_second else 0.0

    def of_leader(self, name: str) -> float | None:
        return self.load[name][0]  # the leader is named first


@dataclass
class Runs:
    seconds: float
    rounds: int
    folder: Path
    certificates: Certificates | None = None  # None: plain
    build: Path | None = None  # of the nodes
    rows: list[Row] = field(default_factory=list)

    def ceiling(self, clients: int) -> float:
        output = self.json_of("concordat_http_ceiling", "--clients", clients, "--seconds", self.seconds)
        return float(output["per_second"])

    def json_of(self, name: str, *arguments, may_fail: bool = False, before: Sequence[str] = ()) -> dict:
        done = subprocess.run([*before, str(program(name)), *map(str, arguments), "--json", "-"],
                              stdout=subprocess.PIPE, text=True, check=False)
        if done.returncode > (1 if may_fail else 0):
            raise StackFailure(f"{name} failed with code {done.returncode}:\n{done.stdout}")
        return json.loads(done.stdout)

    def measure(self, count: int, *options) -> None:
        for clients, batch in LOADS:
            rounds = [self.one_round(count, clients, batch, *options) for _ in range(self.rounds)]
            row = sorted(rounds, key=lambda each: each.ratio)[len(rounds) // 2]
            self.rows.append(row)
            print(table_row(row), flush=True)

    def one_round(self, count: int, clients: int, batch: bool, *options) -> Row:
        """The load between two measurements of the ceiling, whose mean is the ceiling of the round."""
        before = self.ceiling(clients)
        load = self.load(count, clients, batch, *options)
        return Row(count, clients, batch, load, (before + self.ceiling(clients)) / 2)

    def load(self, count: int, clients: int, batch: bool, *options) -> dict:
        """The last of the processes whose CPU time is counted is the load generator."""
        with self.nodes(count) as arguments:
            return self.json_of("concordat_load", "--clients", clients, *arguments, *options,
                                *([] if batch else ["--no-batch"]),
                                before=["sh", "-c", 'exec "$0" "$@" --pid $$'])

    @contextmanager
    def nodes(self, count: int, settings: dict[str, str] | None = None):
        """A group, and what the load generator has to know about it."""
        folder = Path(tempfile.mkdtemp(prefix=f"{count}-nodes-", dir=self.folder))
        made = self.certificates
        with programs_of(self.build):
            cluster = Cluster(count, folder, {"transactions.prepare_in_order": "false", **(made.settings() if made else {}), **(settings or {})}, scheme="https" if made else "http")
        with cluster:
            cluster.start()
            leader = cluster.wait_for_leader()
            # Clients talk to the leader: what a forwarding follower adds is a figure of its own.
            nodes = [leader] + [node for node in cluster.nodes if node is not leader]
            arguments = ["--label", f"{count} nodes", "--seconds", self.seconds, "--url", leader.url]
            for node in nodes:
                arguments += ["--pid", node.pid]
            yield arguments + (made.options() if made else [])


def cost_of_tls(runs: Runs) -> None:
    """64 clients with TLS everywhere beside the same without, in turns. Processor time per transaction, of all processes,
    tells more than throughput where others use the machine."""
    certificates = Certificates(runs.folder / "certificates")
    trust(certificates.trust())
    for count in NODES:
        plain, encrypted = [], []
        for _ in range(runs.rounds):
            for figures, made in ((plain, None), (encrypted, certificates)):
                runs.certificates = made
                figures.append(runs.load(count, 64, True, "--warm-up", HANDSHAKE_SECONDS))
        rates = [median([load["per_second"] for load in loads]) for loads in (plain, encrypted)]
        costs = [median([sum(load["cpu_ms_per_transaction"]) for load in loads]) for loads in (plain, encrypted)]
        print(f"{count} nodes, 64 clients: {rates[0]:.0f}/s plain, {rates[1]:.0f}/s with TLS ({rates[1] / rates[0]:.0%}); "
              f"{costs[0]:.3f} and {costs[1]:.3f} ms CPU per transaction ({costs[0] / costs[1]:.0%})", flush=True)


def compare_builds(runs: Runs, before: Path) -> None:
    """Each load of the table with these nodes and with those of another build, in turns."""
    def rate(build: Path | None, *load) -> float:
        runs.build = build
        return runs.load(*load, "--warm-up", 0.5)["per_second"]

    loads = {f"{clients} clients{'' if batch else ', no batches'}": (clients, batch) for clients, batch in LOADS}
    loads["32 clients, sagas of two plain steps"] = (32, False, *PLAIN_SAGA)
    for count in NODES:
        for name, load in loads.items():
            pairs = [(rate(None, count, *load), rate(before, count, *load)) for _ in range(runs.rounds)]
            print(f"{count} nodes, {name}: {compared(pairs)}", flush=True)


def overload(runs: Runs) -> None:
    """What becomes of requests when twice as many come as 64 clients are served. The participants, which share the
    processors with all others, are the limit here: the setting for that counts."""
    for count in NODES:
        with runs.nodes(count, {"transactions.max_in_flight": "1000"}) as arguments:
            usual = runs.json_of("concordat_load", *arguments)
            rate = 2 * usual["per_second"]
            load = runs.json_of("concordat_load", "--rate", rate, "--no-retry", "--connections", 4000,
                                "--max-outstanding", 4000, *arguments, may_fail=True)
        print(f"{count} nodes, {usual['per_second']:.0f}/s with p99 {usual['latency_ms']['p99']:.0f} ms are usual, "
              f"{rate:.0f}/s come\n"
              f"  committed {load['per_second']:.0f}/s, {quantiles(load['latency_ms'])}\n"
              f"  refused   {load['refused'] / load['seconds']:.0f}/s, {quantiles(load['refused_after_ms'])}\n"
              f"  errors {load['errors']}, not sent {load['not_sent']}", flush=True)


def compare_protocols(runs: Runs) -> None:
    """The same two participants by each protocol, in turns, on one node."""
    print("clients protocol      tx/s   p50 ms  CPU ms/tx  fsync/tx  calls/tx", flush=True)
    for clients in (1, 64):
        loads = {protocol: [] for protocol in PROTOCOLS}
        for _ in range(runs.rounds):
            for protocol, done in loads.items():
                done.append(runs.load(1, clients, True, *PROTOCOLS[protocol]))
        for protocol, done in loads.items():
            load = sorted(done, key=lambda each: each["per_second"])[len(done) // 2]
            print(f"{clients:>7} {protocol:>8} {load['per_second']:>9.0f} {load['latency_ms']['p50']:>8.2f} "
                  f"{text_of(load['cpu_ms_per_transaction'][0]):>10} {text_of(load['fsyncs_per_transaction'][0]):>9} "
                  f"{load['participant_exchanges_per_transaction']:>9.2f}", flush=True)


def quantiles(latency: dict) -> str:
    return "ms: " + ", ".join(f"{name} {latency[name]:.1f}" for name in ("p50", "p99", "max"))


def time_to_retry(folder: Path, transactions: int = 40) -> list[float]:
    """Milliseconds from a participant's one 500 to the next attempt, sorted; one failure per transaction."""
    witness = Witness()
    try:
        with Cluster(1, Path(tempfile.mkdtemp(prefix="retry-", dir=folder))) as cluster:
            cluster.start()
            for name in witness.names:
                register_participant(cluster, name, witness.base_url(name))
            witness.fail_first_prepares(transactions)
            for number in range(transactions):
                if submit(cluster, f"retry-{number}", COMMITTING) != "committed":
                    raise StackFailure("a transaction aborted because of one transient 500")
        return sorted(1000 * gap for gap in witness.retry_gaps())
    finally:
        witness.close()


HEADER = ("nodes clients batch      tx/s  ceiling  ratio    p50 ms   p90 ms   p99 ms   max ms   CPU ms/tx  fsync/tx  "
          "calls/tx")


def table_row(row: Row) -> str:
    latency = row.load["latency_ms"]
    figures = [latency[name] for name in ("p50", "p90", "p99", "max")]
    cpu, fsyncs = row.of_leader("cpu_ms_per_transaction"), row.of_leader("fsyncs_per_transaction")
    return (f"{row.nodes:>5} {row.clients:>7} {'yes' if row.batch else 'no':>5} "
            f"{row.load['per_second']:>9.0f} {row.ceiling_per_second:>8.0f} "
            f"{row.ratio:>6.0%} " + "".join(f"{value:>9.2f}" for value in figures)
            + f"{text_of(cpu):>12}{text_of(fsyncs):>10}"
            + f"{row.load['participant_exchanges_per_transaction']:>10.2f}")


def text_of(value: float | None) -> str:
    return "?" if value is None else f"{value:.3f}"


def processor() -> str:
    for line in Path("/proc/cpuinfo").read_text(encoding="utf-8").splitlines():
        if line.startswith("model name"):
            return line.split(":", 1)[1].strip()
    return "unknown CPU"


def machine() -> str:
    return f"{os.cpu_count()} cores of {processor()}, Linux {os.uname().release.partition('-')[0]}"


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/bench/run", description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=float, default=10, help="measured window of each run")
    parser.add_argument("--rounds", type=int, default=1, help="of each load; the one with the median ratio counts")
    parser.add_argument("--json", type=Path, help="also write all figures to this file")
    parser.add_argument("--directory", type=Path, help="where the logs live; decides which disk is measured")
    parser.add_argument("--overload", action="store_true", help="measure only what becomes of too many requests")
    parser.add_argument("--tls", action="store_true", help="measure only what TLS costs")
    parser.add_argument("--protocols", action="store_true", help="measure only what each protocol costs")
    parser.add_argument("--before", type=Path, metavar="BUILD", help="only compare with the nodes of this build directory")
    options = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="concordat-bench-", dir=options.directory))
    runs = Runs(options.seconds, max(1, options.rounds), folder)
    try:
        for is_wanted, measure in ((options.tls, cost_of_tls), (options.overload, overload), (options.protocols, compare_protocols),
                                   (options.before, lambda runs: compare_builds(runs, options.before))):
            if is_wanted:
                measure(runs)
                return 0
        print(f"machine: {machine()}\n{HEADER}", flush=True)
        for count in NODES:
            runs.measure(count)
        gaps = time_to_retry(folder)
        print(f"a participant's transient 500 is retried after p50 {gaps[len(gaps) // 2]:.0f} ms, "
              f"max {gaps[-1]:.0f} ms")
    except StackFailure as failure:
        print(f"tests/bench/run: {failure}", file=sys.stderr)
        return 1
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    if options.json:
        rows = [{"nodes": row.nodes, "clients": row.clients, "batch": row.batch,
                 "ceiling_per_second": row.ceiling_per_second, "ratio": row.ratio, "load": row.load} for row in runs.rows]
        options.json.write_text(json.dumps(rows, indent=2) + "\n", encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
