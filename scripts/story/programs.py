"""Compiles the demo's programs in two parts, so that the story begins as soon as the first part is there."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import time
from pathlib import Path

from voice import DemoFailure, say

SOURCE = Path(__file__).resolve().parents[2]
BUILD = SOURCE / "build" / "demo"
FIRST = ("concordatd", "order-service", "inventory-service")
LATER = ("concordat", "trip-service", "concordat-relay", "shipping-service", "kafka_probe")


def configure() -> None:
    command = ("cmake", "--preset", "demo", "-DCONCORDAT_BUILD_TESTS=ON")  # kafka_probe belongs to the tests
    done = subprocess.run(command, cwd=SOURCE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        raise DemoFailure(f"cmake failed\n{done.stdout}")


def compile_programs(names: tuple[str, ...]) -> None:
    """Says nothing if they are up to date. A terminal also shows the progress."""
    command = ("ninja", "-C", str(BUILD), "-j", str(len(os.sched_getaffinity(0))), *(f"bin/{name}" for name in names))
    began = time.monotonic()
    output: list[str] = []
    is_announced = False
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as ninja:
        for line in ninja.stdout or ():
            output.append(line)
            if not (step := re.match(r"\[(\d+)/(\d+)\] (Building|Generating|Linking)", line)):
                continue
            if not is_announced:
                say(f"\nCompiling {', '.join(names)}. The first time this takes some minutes.")
                is_announced = True
            if sys.stdout.isatty():
                print(f"step {step[1]} of {step[2]}", end="\r", flush=True)
    if ninja.returncode != 0:
        raise DemoFailure(f"the programs could not be compiled\n{''.join(output)}")
    if is_announced:
        say(f"Compiled in {time.monotonic() - began:.0f} s.")
