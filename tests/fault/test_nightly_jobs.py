"""A job that three machines start each night, with clocks that differ, is done once: whoever dies or stands still meanwhile.

CONCORDAT_CLOCKS sets by how many seconds the clocks are late.
"""

from __future__ import annotations

import os
import random
import signal
import subprocess
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import pytest
from clients import FAST
from sleep import SleepingClock
from stack import Cluster, program, wait_until

CLOCKS = [float(late) for late in os.environ.get("CONCORDAT_CLOCKS", "0 0.2 1.5").split()]
LEASE = "3s"  # a new leader comes well within it
# Each line tells the token, as a job tells it to the database that it writes to. The trouble comes while it works.
JOB = "echo begin $CONCORDAT_LOCK_TOKEN $$ >> {out}; while [ -e {out}.trouble ]; do sleep 0.1; done; echo end $CONCORDAT_LOCK_TOKEN >> {out}"


class Machine:
    """One that has the job in its crontab."""

    def __init__(self, cluster: Cluster, night: str, out: Path, late: float) -> None:
        servers = [word for node in cluster.nodes for word in ("-s", node.url)]
        job = ["lock", "run", "report", "--once", night, "--ttl", LEASE, "--", *SleepingClock.without, "sh", "-c", JOB.format(out=out)]
        self.clock = SleepingClock(out.with_name(f"{out.name}.slept-{late}"))
        self.process = subprocess.Popen(["sh", "-c", f'sleep {late}; exec "$@"', "cron", *self.clock.prefix, program("concordat"), *servers, *job],
                                        stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

    def send(self, what: signal.Signals, command: int) -> None:
        """To all of it: the command, the process that has the lock, and the one around them."""
        for pid in (self.process.pid, parent_of(command), command):
            with suppress(ProcessLookupError):
                os.kill(pid, what)


def lines(out: Path) -> list[list[str]]:
    return [line.split() for line in out.read_text(encoding="utf-8").splitlines()] if out.exists() else []


def trouble_of(out: Path) -> Path:
    """While this file is there the job works on."""
    return out.with_name(f"{out.name}.trouble")


def parent_of(pid: int) -> int:
    return int(Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rsplit(")", 1)[1].split()[1])


def done(out: Path) -> int:
    """How often, for a database that refuses tokens below the highest that it has seen."""
    highest = ends = 0
    for what, token, *_ in lines(out):
        if int(token) >= highest:
            highest = int(token)
            ends += what == "end"
    return ends


def nothing(_cluster: Cluster, _machines: list[Machine], _out: Path) -> None:
    """A quiet night."""


def leader_dies(cluster: Cluster, _machines: list[Machine], _out: Path) -> None:
    cluster.wait_for_leader().kill()


def leader_stands_still(cluster: Cluster, _machines: list[Machine], _out: Path) -> None:
    leader = cluster.wait_for_leader()
    leader.pause()
    wait_until(cluster.leader, "another one leads")
    leader.resume()


def holder(machines: list[Machine], out: Path) -> tuple[Machine, int]:
    command = int(lines(out)[0][2])
    return next(one for one in machines if one.process.pid == parent_of(parent_of(command))), command


def holder_dies(_cluster: Cluster, machines: list[Machine], out: Path) -> None:
    machine, command = holder(machines, out)
    machine.send(signal.SIGKILL, command)


def holder_stands_still(_cluster: Cluster, machines: list[Machine], out: Path) -> None:
    """Until somebody else has done it. Then it goes on where it was."""
    machine, command = holder(machines, out)
    machine.send(signal.SIGSTOP, command)
    trouble_of(out).unlink()
    wait_until(lambda: Counter(line[0] for line in lines(out))["end"] == 1, "another machine does it")
    machine.send(signal.SIGCONT, command)


def holder_sleeps(_cluster: Cluster, machines: list[Machine], out: Path) -> None:
    """It wakes an hour later. Its command is gone when the next one begins."""
    machine, command = holder(machines, out)
    machine.clock.wake_after(3600)
    wait_until(lambda: len(lines(out)) > 1, "another machine begins")
    assert not Path(f"/proc/{command}").exists()


NIGHTS: list[Callable[[Cluster, list[Machine], Path], None]] = [
    nothing, leader_dies, leader_stands_still, holder_dies, holder_stands_still, holder_sleeps]


@pytest.fixture
def cluster(tmp_path: Path):
    with Cluster(3, tmp_path, FAST) as group:
        group.start()
        yield group


@pytest.mark.timeout(300 + len(NIGHTS) * max(CLOCKS))
def test_a_nightly_job_is_done_once(cluster: Cluster, tmp_path: Path, rng: random.Random) -> None:
    for night, trouble in enumerate(rng.sample(NIGHTS, len(NIGHTS))):
        out = tmp_path / f"night-{night}"
        trouble_of(out).touch()
        machines = [Machine(cluster, f"report-{night}", out, late) for late in rng.sample(CLOCKS, len(CLOCKS))]
        wait_until(lambda out=out: lines(out), "the job begins")
        trouble(cluster, machines, out)
        trouble_of(out).unlink(missing_ok=True)
        errors = [machine.process.communicate(timeout=120)[1] for machine in machines]
        assert done(out) == 1, f"{trouble.__name__}: {lines(out)}\n{errors}"
        cluster.restart_the_dead()
        cluster.wait_for_leader()
