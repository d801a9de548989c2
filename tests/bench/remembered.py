"""What a transaction costs a node that remembers a million others, beside one that remembers 50,000.

    build/venv/bin/python tests/bench/remembered.py [--before BUILD]

The nodes run side by side and get the load of 64 clients in turns, so that changes of the machine's speed hit all alike.
The young node is a new one in each round. --before adds a node of another build directory, also with a million.
"""

from __future__ import annotations

import argparse
import json
import re
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from statistics import median

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

from stack import Cluster, metric, program

FEW = 50_000


@dataclass(frozen=True)
class Sample:
    per_second: float
    core_microseconds: float  # of a transaction
    all_microseconds: float


class Subject:
    """One node, and what it has cost in each round."""

    def __init__(self, processes: ExitStack, folder: Path, concordatd: Path) -> None:
        cluster = processes.enter_context(Cluster(1, Path(tempfile.mkdtemp(dir=folder))))
        self.node = cluster.nodes[0]
        self.node.command[0] = str(concordatd)
        cluster.start()

    def transactions(self) -> float:
        return metric(self.node.url, "concordat_transactions_started_total") or 0

    def nanoseconds(self) -> tuple[int, int]:
        """On a processor: the core thread, and all threads."""
        times = [((task / "comm").read_text().strip(), int((task / "schedstat").read_text().split()[0]))
                 for task in Path(f"/proc/{self.node.pid}/task").iterdir()]
        return sum(time for name, time in times if name == "core"), sum(time for _, time in times)

    def load(self, seconds: float) -> Sample:
        count, times = self.transactions(), self.nanoseconds()
        done = subprocess.run([program("concordat_load"), "--url", self.node.url, "--clients", "64", "--warm-up", "0.2",
                               "--seconds", str(seconds), "--json", "-"], stdout=subprocess.PIPE, check=True)
        count = self.transactions() - count
        core, everything = ((after - before) / count / 1000 for before, after in zip(times, self.nanoseconds(), strict=True))
        return Sample(json.loads(done.stdout)["per_second"], core, everything)

    def fill(self, transactions: int) -> Subject:
        while self.transactions() < transactions:
            self.load(0.5 if transactions <= FEW else 5)
        return self

    def memory(self) -> str:
        status = Path(f"/proc/{self.node.pid}/status").read_text()
        now, peak = (int(re.findall(rf"{name}:\s+(\d+)", status)[0]) * 1024 / 1e6 for name in ("VmRSS", "VmHWM"))
        return f"{now:.0f} MB resident, at most {peak:.0f} MB"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--transactions", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--before", type=Path, metavar="BUILD", help="another build directory")
    options = parser.parse_args()
    programs = {"many": program("concordatd"), **({"many, before": options.before / "bin" / "concordatd"} if options.before else {})}
    samples: dict[str, list[Sample]] = {name: [] for name in ("few", *programs)}
    with tempfile.TemporaryDirectory(prefix="concordat-bench-") as folder, ExitStack() as processes:
        old = {name: Subject(processes, Path(folder), path).fill(options.transactions) for name, path in programs.items()}
        for name, subject in old.items():
            print(f"{name}: {subject.transactions():,.0f} transactions, {subject.memory()}", flush=True)
        for _ in range(options.rounds):
            with ExitStack() as of_round:
                young = Subject(of_round, Path(folder), program("concordatd")).fill(FEW)
                for name, subject in {"few": young, **old}.items():
                    samples[name].append(subject.load(options.seconds))
    print("medians; in brackets of the ratio to 'many' in the same round\n"
          f"{'remembered':<14}{'tx/s':>16}{'core µs/tx':>16}{'node µs/tx':>16}")
    for name, rounds in samples.items():
        cells = []
        for figure in ("per_second", "core_microseconds", "all_microseconds"):
            ratio = median(getattr(own, figure) / getattr(many, figure) for own, many in zip(rounds, samples["many"], strict=True))
            cells.append(f"{median(getattr(own, figure) for own in rounds):.1f} ({ratio:.2f})")
        print(f"{name:<14}" + "".join(f"{cell:>16}" for cell in cells))


if __name__ == "__main__":
    main()
