"""Locks of Concordat beside those of etcd and ZooKeeper: three nodes each, on this machine, with synced disks, one after the other.

    apt-get install etcd-server zookeeper golang
    build/venv/bin/python tests/bench/locks/run.py [--clients 64] [--seconds 5] [--only concordat]

One client program drives all of them (main.go), each client with a connection and a session of its own, spread over the nodes. Followers of
Concordat pass requests on, so it is measured once more with all clients at the leader. What is not installed is left out. Then, of Concordat
alone: what idle sessions cost, how long the lock of a holder that was killed is missing, and what transactions notice of locks.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "harness"))

from ports import free_ports
from stack import Cluster, Node, call, metric, program, wait_until

NODES = 3
ZOOKEEPER_JARS = Path("/usr/share/java")


@contextmanager
def processes(commands: list[list[str]], log: Path) -> Iterator[None]:
    with ExitStack() as stack:
        for command in commands:
            process = stack.enter_context(subprocess.Popen(command, stdout=stack.enter_context(log.open("ab")), stderr=subprocess.STDOUT))
            stack.callback(process.kill)
        yield


@contextmanager
def concordat(folder: Path) -> Iterator[list[str]]:
    with Cluster(NODES, folder) as cluster:
        cluster.start()
        leader = cluster.wait_for_leader()  # first, for those who ask it alone
        yield [node.url.removeprefix("http://") for node in sorted(cluster.nodes, key=lambda node: node is not leader)]


@contextmanager
def etcd(folder: Path) -> Iterator[list[str]]:
    ports = free_ports(2 * NODES)
    clients, peers = ports[:NODES], ports[NODES:]
    group = ",".join(f"n{i}=http://127.0.0.1:{port}" for i, port in enumerate(peers))
    commands = [["etcd", "--name", f"n{i}", "--data-dir", str(folder / f"etcd{i}"), "--initial-cluster", group, "--initial-cluster-token", folder.name,
                 "--listen-client-urls", f"http://127.0.0.1:{clients[i]}", "--advertise-client-urls", f"http://127.0.0.1:{clients[i]}",
                 "--listen-peer-urls", f"http://127.0.0.1:{peers[i]}", "--initial-advertise-peer-urls", f"http://127.0.0.1:{peers[i]}"]
                for i in range(NODES)]
    with processes(commands, folder / "etcd.log"):
        yield [f"127.0.0.1:{port}" for port in clients]


@contextmanager
def zookeeper(folder: Path) -> Iterator[list[str]]:
    ports = free_ports(3 * NODES)
    group = "".join(f"server.{i + 1}=127.0.0.1:{ports[NODES + i]}:{ports[2 * NODES + i]}\n" for i in range(NODES))
    jars = ":".join(str(jar) for jar in ZOOKEEPER_JARS.glob("*.jar"))
    commands = []
    for i in range(NODES):
        data = folder / f"zookeeper{i}"
        data.mkdir()
        (data / "myid").write_text(str(i + 1), encoding="utf-8")
        (data / "zoo.cfg").write_text(f"tickTime=2000\ninitLimit=10\nsyncLimit=5\nmaxClientCnxns=0\nadmin.enableServer=false\ndataDir={data}\n"
                                      f"clientPortAddress=127.0.0.1\nclientPort={ports[i]}\n{group}", encoding="utf-8")
        commands.append(["java", "-cp", jars, "org.apache.zookeeper.server.quorum.QuorumPeerMain", str(data / "zoo.cfg")])
    with processes(commands, folder / "zookeeper.log"):
        yield [f"127.0.0.1:{port}" for port in ports[:NODES]]


SERVICES: dict[str, Callable] = {"concordat": concordat, "etcd": etcd, "zookeeper": zookeeper}


def is_there(service: str) -> bool:
    return {"concordat": True, "etcd": shutil.which("etcd") is not None, "zookeeper": (ZOOKEEPER_JARS / "zookeeper.jar").exists()}[service]


def compare(service: str, locks: Path, clients: int, seconds: float) -> None:
    if not is_there(service):
        print(f"{service}: is not installed", flush=True)
        return
    with tempfile.TemporaryDirectory() as temporary, SERVICES[service](Path(temporary)) as addresses:
        command = [str(locks), "-service", service, "-at", ",".join(addresses), "-clients"]
        wait_until(lambda: subprocess.run([*command, "1", "-seconds", "0.1"], capture_output=True, check=False, timeout=60).returncode == 0,
                   f"{service} takes work", 60)
        command += [str(clients), "-seconds", str(seconds)]
        subprocess.run(command, check=True)
        if service == "concordat":
            subprocess.run([*command, "-label", "concordat, its leader", "-at", addresses[0]], check=True)


# --------------------------------------------------------------------------------------- Concordat alone


@contextmanager
def leader_of_a_group() -> Iterator[Node]:
    with tempfile.TemporaryDirectory() as temporary, Cluster(NODES, Path(temporary)) as cluster:
        cluster.start()
        yield cluster.wait_for_leader()


@contextmanager
def users(locks: Path, leader: Node, sessions: int, *options: str) -> Iterator[None]:
    """Clients that use the leader meanwhile, from the moment at which all have a session."""
    command = [locks, "-at", leader.url.removeprefix("http://"), "-seconds", "3600", *options]
    with subprocess.Popen(command) as process:
        try:
            wait_until(lambda: (metric(leader.url, "concordat_sessions") or 0) >= sessions, "all have a session")
            yield
        finally:
            process.kill()


def idle_sessions(locks: Path, _seconds: float) -> None:
    """What sessions cost that are only renewed: processor time of the leader, and entries in its log."""
    count, watched = 10_000, 10
    with leader_of_a_group() as leader, users(locks, leader, count, "-idle", str(count)):
        seconds, entries = seconds_of(leader.pid), metric(leader.url, "concordat_raft_last_index")
        time.sleep(watched)
        seconds, entries = seconds_of(leader.pid) - seconds, metric(leader.url, "concordat_raft_last_index") - entries
    print(f"{count} idle sessions: {100 * seconds / watched:.1f} % of a core, {entries:.0f} log entries in {watched} s", flush=True)


def seconds_of(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def killed_holders(_locks: Path, _seconds: float) -> None:
    """How long nobody has the lock of a holder that was killed, at any time between two of its renewals."""
    ttl, times = 3, 10
    missing = []
    with leader_of_a_group() as leader, ThreadPoolExecutor() as pool:
        for kill in range(times):
            name = f"office-{kill}"
            command = [program("concordat"), "-s", leader.url, "lock", "run", name, "--ttl", f"{ttl}s", "--", "sleep", "60"]
            with subprocess.Popen(command) as holder:
                wait_until(lambda name=name: call("GET", f"{leader.url}/v1/locks/{name}").member("state") == "held", "it holds")
                claim = {"owner": "next", "claim": f"next-{kill:04}", "locks": [{"name": name}]}
                next_one = pool.submit(call, "POST", f"{leader.url}/v1/locks", claim)
                wait_until(lambda name=name: call("GET", f"{leader.url}/v1/locks/{name}").member("waiting") == 1, "the next one waits")
                time.sleep(ttl / 3 * kill / times)
                holder.kill()
                killed = time.monotonic()
                assert next_one.result().member("state") == "held"
                missing.append(time.monotonic() - killed)
    print(f"holder killed {times} times, ttl {ttl} s: the next one holds after {min(missing):.2f} to {max(missing):.2f} s", flush=True)


def transactions_beside(locks: Path, seconds: float) -> None:
    """Transactions of 64 clients with and without others that use locks, in turns."""
    others: dict[str, tuple[int, list[str]]] = {
        "alone": (0, []), "beside 64 clients that lock and release": (64, []), "beside 10000 idle sessions": (10_000, ["-idle", "10000"])}
    rates: dict[str, list[float]] = {name: [] for name in others}
    for _ in range(3):
        for name, (sessions, options) in others.items():
            with leader_of_a_group() as leader, ExitStack() as stack:
                if sessions > 0:
                    stack.enter_context(users(locks, leader, sessions, *options))
                load = subprocess.run([program("concordat_load"), "--url", leader.url, "--clients", "64", "--seconds", str(seconds), "--json", "-"],
                                      stdout=subprocess.PIPE, check=True)
                rates[name].append(json.loads(load.stdout)["per_second"])
    print("transactions: " + ", ".join(f"{median(each):.0f}/s {name}" for name, each in rates.items()), flush=True)


OWN: dict[str, Callable[[Path, float], None]] = {"idle": idle_sessions, "killed": killed_holders, "transactions": transactions_beside}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--clients", type=int, default=64)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--only", choices=[*SERVICES, *OWN])
    chosen = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        locks = Path(temporary) / "locks"
        subprocess.run(["go", "build", "-o", locks, "."], cwd=HERE, check=True)
        for service in SERVICES:
            if chosen.only in (None, service):
                compare(service, locks, chosen.clients, chosen.seconds)
        for part, measure in OWN.items():
            if chosen.only in (None, part):
                measure(locks, chosen.seconds)


if __name__ == "__main__":
    main()
