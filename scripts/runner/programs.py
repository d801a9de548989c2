"""Gives each job a folder with only the programs that it declares.

A test that runs any other program then fails everywhere, also where an earlier build has left that program behind.
"""

from __future__ import annotations

import shutil
from pathlib import Path

from .results import Result
from .schedule import Build, Console, Targets, Work

EVERYTHING = ("all",)  # the targets of a job that may use the whole build
_BIN = "bin/"


def programs(build: Build, *names: str, also: tuple[str, ...] = ()) -> Targets:
    """`names` are files in the build's bin/. `also` names further targets of ninja."""
    return Targets(build, (*(_BIN + name for name in names), *also))


def with_only(targets: Targets | None, builds: Path, work: Work) -> Work:
    """Runs the work with such a folder, which lies beside the folders of the presets in `builds`."""

    def restricted(console: Console) -> Result:
        if targets is not None and targets.names == EVERYTHING:
            console.build = builds / targets.build.preset
            return work(console)
        console.build = builds / f"job-{console.path.stem}"
        shutil.rmtree(console.build, ignore_errors=True)
        (console.build / _BIN).mkdir(parents=True)
        try:
            if targets is not None:
                _link(builds / targets.build.preset, targets.names, console.build)
            return work(console)
        finally:
            shutil.rmtree(console.build)

    return restricted


def _link(build: Path, targets: tuple[str, ...], folder: Path) -> None:
    for name in set(targets):
        if name.startswith(_BIN):
            (folder / name).hardlink_to(build / name)  # a symbolic link would lead a test to the other programs
    for entry in build.iterdir():  # libraries, and the files that cpack and `cmake --install` read
        if entry != build / _BIN:
            (folder / entry.name).symlink_to(entry)
