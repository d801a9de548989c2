"""What operations cost those who are served meanwhile: a follower that is down, a leader that dies or is stopped, a backup, a sweep, a start with much to read.

    build/venv/bin/python tests/bench/group_runs.py [--transactions 1000000] [--times 20]

Three nodes with an election time-out of 150 ms first, then a single one with so many transactions. All share this machine.
"""

from __future__ import annotations

import argparse
import json
import random
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from uuid import uuid4

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

from stack import Cluster, Node, StackFailure, call, metric, program

DECISION_SECONDS = 30.0


def say(line: str) -> None:
    print(line, flush=True)


def decide(url: str) -> bool:
    """Opens a transaction without branches and commits it."""
    opened = call("PUT", f"{url}/v1/transactions/{uuid4()}", {"mode": "interactive", "timeout": "30s"}, timeout=10)
    if opened.status != 201:
        return False
    return call("POST", f"{url}/v1/transactions/{opened.member('xid')}/commit", {}, timeout=10).status == 200


def pause_without(cluster: Cluster, leader: Node, how: int) -> float:
    """Milliseconds from the signal to the leader until another node has decided a new transaction."""
    left = next(node for node in cluster.nodes if node is not leader)
    began = time.monotonic()
    leader.send_signal(how)
    while not decide(left.url):
        if time.monotonic() > began + DECISION_SECONDS:
            raise StackFailure(f"no decision within {DECISION_SECONDS:.0f} s\n{cluster.log_tails()}")
    return (time.monotonic() - began) * 1000


def follower_is_down(folder: Path) -> None:
    """About five decisions a second, at random moments, with the default timers."""
    def median(leader: Node) -> float:
        times = []
        for _ in range(60):
            time.sleep(random.uniform(0.1, 0.3))
            began = time.monotonic()
            if not decide(leader.url):
                raise StackFailure(f"no decision\n{cluster.log_tails()}")
            times.append((time.monotonic() - began) * 1000)
        return statistics.median(times)

    folder.mkdir()
    with Cluster(3, folder, {"log.election_timeout": "500ms", "log.heartbeat_interval": "50ms"}) as cluster:
        cluster.start()
        usual = median(cluster.wait_for_leader())
        cluster.follower().terminate()
        without = median(cluster.wait_for_leader())
        say(f"a decision: p50 {usual:.1f} ms, and {without:.1f} ms with one follower down: {without / usual:.2f} times")


def leaders_go(folder: Path, times: int) -> None:
    folder.mkdir()
    with Cluster(3, folder, {"log.election_timeout": "150ms", "log.heartbeat_interval": "15ms"}) as cluster:
        cluster.start()
        usual = []
        for _ in range(times):
            began = time.monotonic()
            decide(cluster.follower().url)
            usual.append((time.monotonic() - began) * 1000)
        say(f"a decision while nothing happens: p50 {statistics.median(usual):.0f} ms")
        for how, word in ((signal.SIGKILL, "killed"), (signal.SIGTERM, "stopped")):
            pauses = []
            for _ in range(times):
                leader = cluster.wait_for_leader()
                pauses.append(pause_without(cluster, leader, how))
                leader.wait_for_exit()
                cluster.restart_the_dead()
            say(f"leader {word} {times} times, next decision: p50 {statistics.median(pauses):.0f} ms, at most {max(pauses):.0f} ms")


def load(node: Node, *arguments: object) -> dict:
    done = subprocess.run([program("concordat_load"), "--url", node.url, *map(str, arguments), "--json", "-"],
                          stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        raise StackFailure(f"concordat_load: {done.stdout}")
    return json.loads(done.stdout)


def latency_beside_backups(node: Node, folder: Path) -> None:
    """In turns, so that both see the same machine."""
    for turn in range(3):
        alone = load(node, "--rate", 1000, "--seconds", 8)["latency_ms"]
        with subprocess.Popen([program("concordat_load"), "--url", node.url, "--rate", "1000", "--seconds", "8", "--json", "-"],
                              stdout=subprocess.PIPE, text=True) as beside:
            took = []
            while beside.poll() is None:
                began = time.monotonic()
                subprocess.run([program("concordat"), "--server", node.url, "cluster", "save", folder / f"{turn}-{len(took)}.state"],
                               check=True, capture_output=True)
                took.append(time.monotonic() - began)
            backed_up = json.loads(beside.stdout.read())["latency_ms"]
        size = (folder / f"{turn}-0.state").stat().st_size / 1e6
        say(f"1,000 a second: p99 {alone['p99']:.1f} ms; beside {len(took)} backups of {size:.0f} MB, {statistics.median(took):.1f} s each: "
            f"{backed_up['p99']:.1f} ms")


def latency_beside_sweeps(cluster: Cluster) -> None:
    """The node starts again for each setting. With an age it also forgets its whole history at once."""
    node = cluster.nodes[0]
    command = list(node.command)
    for setting in (*("log.sweep_interval=0s", "log.sweep_interval=3s") * 2, "transactions.finished_age=6s"):
        node.kill()
        node.command[:] = [*command, "--set", setting]
        node.start()
        cluster.wait_for_leader()
        latency = load(node, "--rate", 1000, "--warm-up", 0.5, "--seconds", 10)["latency_ms"]
        size = sum(path.stat().st_size for path in node.data.glob("snapshot-*")) / 1e6
        say(f"1,000 a second with {setting}: p99 {latency['p99']:.1f} ms, at most {latency['max']:.1f} ms; snapshot of {size:.0f} MB")


def start_again(cluster: Cluster) -> None:
    node = cluster.nodes[0]
    since = int((metric(node.url, "concordat_raft_last_index") or 0) - (metric(node.url, "concordat_snapshot_index") or 0))
    node.kill()
    began = time.monotonic()
    node.start()
    node.wait_for_url(f"{node.url}/livez")
    alive = time.monotonic() - began
    cluster.wait_for_leader()
    say(f"started again with {since} entries since the snapshot: alive after {alive:.2f} s, leads after {time.monotonic() - began:.2f} s")


def much_to_read(folder: Path, transactions: int, only_sweeps: bool = False) -> None:
    folder.mkdir()
    with Cluster(1, folder) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        while (done := int(metric(node.url, "concordat_transactions_decided_total") or 0)) < transactions:
            load(node, "--clients", 64, "--seconds", 10)
        say(f"{done} transactions, log entry {int(metric(node.url, 'concordat_raft_last_index') or 0)}")
        if not only_sweeps:
            start_again(cluster)
            latency_beside_backups(node, folder)
        latency_beside_sweeps(cluster)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--transactions", type=int, default=1_000_000)
    parser.add_argument("--times", type=int, default=20, help="that a leader is killed, and stopped")
    parser.add_argument("--only-follower", action="store_true", help="measure only what a stopped follower costs")
    parser.add_argument("--only-sweeps", action="store_true", help="measure only what sweeps of the log cost")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="concordat-bench-") as name:
        try:
            if not options.only_sweeps:
                follower_is_down(Path(name) / "two")
            if not (options.only_follower or options.only_sweeps):
                leaders_go(Path(name) / "three", options.times)
            if not options.only_follower:
                much_to_read(Path(name) / "one", options.transactions, options.only_sweeps)
        except StackFailure as failure:
            print(f"group_runs: {failure}", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
