"""Compiles the demo's programs in two parts, so that the story begins as soon as the first part is there."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from pathlib import Path

from voice import DemoFailure, say

SOURCE = Path(__file__).resolve().parents[2]
BUILD = SOURCE / "build" / "release"
FIRST = ("concordatd", "order-service", "inventory-service")
LATER = ("concordat", "trip-service", "concordat-relay", "shipping-service", "kafka_probe")


def configure() -> None:
    _run("cmake", "--preset", "release", "-DCONCORDAT_BUILD_TESTS=ON")  # kafka_probe belongs to the tests


def compile_programs(names: tuple[str, ...]) -> None:
    """Says nothing if they are up to date."""
    ninja = ("ninja", "-C", str(BUILD), "-j", str(len(os.sched_getaffinity(0))), *(f"bin/{name}" for name in names))
    if "no work to do" in _run(*ninja, "-n"):
        return
    say(f"\nCompiling {', '.join(names)}. The first time this takes some minutes.")
    began = time.monotonic()
    _run(*ninja, shown=sys.stdout.isatty())  # on a terminal ninja shows its progress in one line
    say(f"Compiled in {time.monotonic() - began:.0f} s.")


def _run(*command: str, shown: bool = False) -> str:
    output = None if shown else subprocess.PIPE
    done = subprocess.run(command, cwd=SOURCE, stdout=output, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        raise DemoFailure(f"{command[0]} failed\n{done.stdout or ''}")
    return done.stdout or ""
