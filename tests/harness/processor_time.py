"""Limits the child processes of a test by processor time, which is the same on a busy machine and on an idle one.

A process that blocks uses no processor time. It is killed when neither it nor its children have used any for a while.
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path

IDLE_SECONDS = 120
GRACE_SECONDS = 5  # between SIGXCPU and SIGKILL


class LimitExceeded(Exception):
    """A process used too much processor time, or none at all."""


def _ticks_of_family(root: int) -> dict[int, int]:
    """The processor time of a process and of its descendants, by process id."""
    children: dict[int, list[int]] = {}
    ticks = {}
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError, IndexError):  # the process has ended
            # proc(5), from field 3 on: 4 is the parent, 14 to 17 are the times.
            fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
            children.setdefault(int(fields[1]), []).append(pid)
            ticks[pid] = sum(map(int, fields[11:15]))
    family = [root] if root in ticks else []
    for pid in family:
        family.extend(children.get(pid, ()))
    return {pid: ticks[pid] for pid in family}


def _kill_when_idle(root: int, seconds: float, ended: threading.Event, killed: threading.Event) -> None:
    before = None
    while not ended.wait(seconds):
        now = _ticks_of_family(root)
        if now == before:
            killed.set()
            for pid in now:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            return
        before = now


@contextlib.contextmanager
def limited(
    command: Sequence[str | Path], seconds: int, idle_seconds: float = IDLE_SECONDS, **options
) -> Iterator[subprocess.Popen]:
    """Starts a command like `subprocess.Popen`. It and each of its children may use `seconds` of processor time."""
    limits = ["prlimit", f"--cpu={seconds}:{seconds + GRACE_SECONDS}", "--core=0", "--"]
    ended, killed = threading.Event(), threading.Event()
    try:
        with subprocess.Popen([*limits, *command], stdin=subprocess.DEVNULL, text=True, **options) as process:
            watch = (process.pid, idle_seconds, ended, killed)
            threading.Thread(target=_kill_when_idle, args=watch, daemon=True).start()
            yield process
    finally:
        ended.set()
    if killed.is_set():
        raise LimitExceeded(f"{command[0]} used no processor time for {idle_seconds} s")
    if process.returncode == -signal.SIGXCPU:
        raise LimitExceeded(f"{command[0]} used more than {seconds} s of processor time")


def run(
    command: Sequence[str | Path], seconds: int, idle_seconds: float = IDLE_SECONDS, **options
) -> subprocess.CompletedProcess:
    """Runs a command to its end within the limits, and captures its standard output."""
    with limited(command, seconds, idle_seconds, stdout=subprocess.PIPE, **options) as process:
        output, errors = process.communicate()
    return subprocess.CompletedProcess(command, process.returncode, output, errors)
