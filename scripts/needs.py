"""What some tests need and a machine may lack. Each function returns if it is there, and skips the test if not:

    def test_something():
        needs.namespaces()

scripts/test says at its start what is missing, and counts these tests as neither passed nor failed. With CI=true it stops
there. Tests that are skipped for other reasons always fail, and so does a test that lacks what scripts/setup can install.
"""

from __future__ import annotations

import os
import subprocess
import unittest
from functools import cache
from pathlib import Path

SOURCE = Path(__file__).resolve().parent.parent
ROOT = () if os.geteuid() == 0 else ("sudo",)  # before a command that needs root's rights
TOOLS = SOURCE / "build/tools/bin"  # links to the programs that scripts/setup does not take from Debian
_FIRST_RELEASE = "aa1b374"
_MARK = "missing on this machine: "

_MOUNT = """
mkdir -p /run/concordat-probe
mount -t tmpfs probe /run/concordat-probe
umount /run/concordat-probe
"""
# What is done for a systemd before it starts.
_MAKE_MACHINE = """
groups=$(awk '$3 == "cgroup2" { print $2; exit }' /proc/self/mounts)
mkdir -p "${groups:?no cgroup2 is mounted}/concordat-probe"
rmdir "$groups/concordat-probe"
mkdir -p /run/concordat-probe
cd /run/concordat-probe
unshare --mount --uts --ipc --net --cgroup --pid --fork sh -ec '
    mount -t tmpfs probe /run/concordat-probe
    cd /run/concordat-probe
    mkdir upper work root
    mount -t overlay probe -o lowerdir=/,upperdir=upper,workdir=work root'
"""


class Missing(unittest.SkipTest):
    """pytest takes it as a skip."""


def is_ci() -> bool:
    return os.environ.get("CI") == "true"


def missing(reason: str) -> str | None:
    """What was missing, from the reason of a skipped test; None if it was skipped for anything else."""
    _, mark, what = reason.partition(_MARK)
    return what if mark else None


@cache
def _complaint(command: tuple[str, ...]) -> str | None:
    """None if the command succeeds."""
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)
    except FileNotFoundError:
        return f"there is no command {command[0]}"
    return None if done.returncode == 0 else (done.stderr.strip().splitlines() or [f"exit code {done.returncode}"])[0]


def success(what: str, *command: str) -> None:
    """The command, run once, shows whether the machine has `what`."""
    complaint = _complaint(command)
    if complaint is not None:
        raise Missing(f"{_MARK}{what} ({complaint})")


def namespaces() -> None:
    """A user may make a network of his own."""
    success("user and network namespaces, which containers and chroots refuse",
            "unshare", "--map-root-user", "--net", "--mount", "true")


def mounts() -> None:
    """Root may mount file systems."""
    success("the right to mount file systems, which containers refuse", *ROOT, "sh", "-ec", _MOUNT)


def systemd() -> None:
    """Root may start a systemd in namespaces."""
    success("namespaces, mounts and control groups for a systemd, which containers and chroots refuse",
            *ROOT, "sh", "-ec", _MAKE_MACHINE)


def mysql() -> None:
    """Debian has no MySQL. scripts/setup installs it if the machine has micromamba."""
    success("MySQL 8.4: put micromamba on the PATH, which installs it from conda-forge, or name a mysqld in CONCORDAT_MYSQL",
            os.environ.get("CONCORDAT_MYSQL") or str(TOOLS / "mysqld"), "--no-defaults", "--version")


def old_postgres() -> None:
    """Debian has only one version of PostgreSQL. scripts/setup installs the oldest one if the machine has micromamba."""
    success("PostgreSQL 13: put micromamba on the PATH, which installs it from conda-forge",
            str(TOOLS / "old-postgres"), "--version")


def history(commit: str = _FIRST_RELEASE) -> None:
    """The clone has this commit, that of a released version."""
    success(f"the history of this repository back to {commit}: git fetch --unshallow",
            "git", "-C", str(SOURCE), "cat-file", "-e", f"{commit}^{{commit}}")
