"""Compiles the demo's programs in two parts, so that the story begins as soon as the first part is there."""

from __future__ import annotations

import re
import subprocess
import sys
import time
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

from voice import DemoFailure, say

SOURCE = Path(__file__).resolve().parents[2]
FIRST = ("concordatd", "order-service", "inventory-service")
LATER = ("concordat", "trip-service", "concordat-relay", "shipping-service", "kafka_probe")
PROGRESS_SECONDS = 30.0


def configure(preset: str) -> None:
    command = (SOURCE / "scripts/configure", preset)
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        raise DemoFailure(f"cmake failed\n{done.stdout}")


def build_command(preset: str, names: tuple[str, ...]) -> tuple[str, ...]:
    jobs = subprocess.check_output(SOURCE / "scripts/compile-jobs", text=True).strip()
    return ("ninja", "-C", str(SOURCE / "build" / preset), "-j", jobs, *(f"bin/{name}" for name in names))


def compile_programs(preset: str, names: tuple[str, ...]) -> None:
    """Says nothing if they are up to date. A terminal shows each step, and a log gets a line each half minute."""
    command = build_command(preset, names)
    began = time.monotonic()
    output: list[str] = []
    progress = ""

    def follow(lines: Iterable[str]) -> None:
        nonlocal progress
        for line in lines:
            output.append(line)
            if not (step := re.match(r"\[(\d+)/(\d+)\] (Building|Generating|Linking)", line)):
                continue
            if not progress:
                say(f"\nCompiling {', '.join(names)}. The first time this takes some minutes.")
            progress = f"step {step[1]} of {step[2]}"
            if sys.stdout.isatty():
                print(progress, end="\r", flush=True)

    with (
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as ninja,
        ThreadPoolExecutor(1) as reader,  # a single step may take minutes
    ):
        try:
            reading = reader.submit(follow, ninja.stdout or ())
            while wait([reading], PROGRESS_SECONDS).not_done:
                if not sys.stdout.isatty():
                    say(f"   {progress or 'compiling'}, after {time.monotonic() - began:.0f} s")
            reading.result()
        except BaseException:
            ninja.terminate()
            raise
    if ninja.returncode != 0:
        raise DemoFailure(f"the programs could not be compiled\n{''.join(output)}")
    if progress:
        say(f"Compiled in {time.monotonic() - began:.0f} s.")
