"""Runs spin on one entry of the catalogue and judges what it found.

A search is exhaustive, so it finds the same each time: what was said of a model is kept until the model, its options or
the tools change (CACHE; delete it to search anew).
"""

from __future__ import annotations

import functools
import hashlib
import os
import re
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))

import processor_time
from model_catalogue import Run

HERE = Path(__file__).resolve().parent
MAXIMUM_MEGABYTES = 6_000
PROCESSOR_SECONDS = 600  # of each process
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "concordat/spin"


@dataclass(frozen=True)
class Effort:
    """How a checker is made and run: to optimise it, or to clear its memory, costs more than a short search."""

    compiler: tuple[str, ...]
    limits: tuple[str, ...] = ("-m2000000",)  # depth


SHORT = Effort(("clang-19", "-O0"), ("-m100000", "-w20"))
USUAL = Effort(("cc", "-O1"))
LONG = Effort(("cc", "-O2"))
SHORT_SEARCH, LONG_SEARCH = 100_000, 1_000_000  # states


@dataclass(frozen=True)
class Verdict:
    run: Run
    states: int
    seconds: float
    problem: str  # empty: as expected


def _step(command: list[str], folder: Path, seconds: int = PROCESSOR_SECONDS) -> str:
    done = processor_time.run(command, seconds, cwd=folder, stderr=subprocess.PIPE)
    return done.stdout + done.stderr


def _judge(run: Run, output: str) -> tuple[int, str]:
    errors = re.search(r"errors: (\d+)", output)
    stored = re.search(r"(\d+) states, stored", output)
    if errors is None or stored is None:
        return 0, "spin did not finish: " + " | ".join(output.strip().splitlines()[-3:])
    states = int(stored[1])
    violated = "assertion violated" in output
    complete = "max search depth too small" not in output and "Search not completed" not in output
    if run.holds and errors[1] != "0":
        return states, "an error was found"
    if run.holds and not complete:
        return states, "the search was cut short"
    if run.holds and states < run.least_states:
        return states, f"fewer than {run.least_states} states: the model shrank"
    if not run.holds and not violated:
        return states, "the mutant survived"
    if run.violation not in output:
        return states, f"another assertion was violated, not {run.violation}"
    return states, ""


@functools.cache
def tools() -> str:
    return _step(["spin", "-V"], HERE) + _step(["cc", "--version"], HERE) + _step(["clang-19", "--version"], HERE)


def explore(before: str, model: Path, defines: tuple[str, ...], effort: Effort = USUAL,
            options: tuple[str, ...] = (), seconds: int = PROCESSOR_SECONDS) -> str:
    """What the checker of a model says, with `before` in front of the model; or why there is none."""
    asked = repr((tools(), before, model.read_text(encoding="utf-8"), defines, effort, options))
    kept = CACHE / hashlib.sha256(asked.encode()).hexdigest()
    if kept.exists():
        return kept.read_text(encoding="utf-8")
    output = search(before, model, defines, effort, options, seconds)
    if "errors: " in output:  # it ended by itself
        CACHE.mkdir(parents=True, exist_ok=True)
        draft = kept.with_suffix(f".{os.getpid()}-{threading.get_ident()}")
        draft.write_text(output, encoding="utf-8")
        draft.replace(kept)
    return output


def search(before: str, model: Path, defines: tuple[str, ...], effort: Effort, options: tuple[str, ...],
           seconds: int) -> str:
    with tempfile.TemporaryDirectory(prefix="concordat-model-") as name:
        folder = Path(name)
        (folder / model.name).write_text(before + model.read_text(encoding="utf-8"), encoding="utf-8")
        output = _step(["spin", "-a", *(f"-D{define}" for define in defines), model.name], folder)
        if not (folder / "pan.c").exists():
            return "spin refused it: " + output.strip()
        output = _step(
            [*effort.compiler, "-w", "-DSAFETY", *options, f"-DMEMLIM={MAXIMUM_MEGABYTES}", "-o", "pan", "pan.c"], folder)
        if not (folder / "pan").exists():
            return "the checker did not compile: " + output.strip()
        try:
            return _step(["./pan", *effort.limits], folder, seconds)
        except processor_time.LimitExceeded as error:
            return str(error)


def check(run: Run) -> Verdict:
    started = time.monotonic()
    short = not run.holds or run.least_states < SHORT_SEARCH
    effort = SHORT if short else LONG if run.least_states >= LONG_SEARCH else USUAL
    output = explore("", HERE / run.model, run.defines, effort, run.compiler, 60 * run.minutes)
    states, problem = _judge(run, output)
    return Verdict(run, states, time.monotonic() - started, problem)


def check_all(runs: list[Run]) -> list[Verdict]:
    with ThreadPoolExecutor(max_workers=os.cpu_count() or 2) as pool:
        return list(pool.map(check, runs))


def table(verdicts: list[Verdict]) -> str:
    lines = [f"{'states':>10} {'seconds':>8}  {'expected':<9} {'result':<8} run"]
    for verdict in verdicts:
        expected = "holds" if verdict.run.holds else "fails"
        result = "ok" if verdict.problem == "" else "WRONG"
        lines.append(
            f"{verdict.states:>10,} {verdict.seconds:>8.1f}  {expected:<9} {result:<8} "
            f"{verdict.run.name} ({verdict.run.rule})")
        if verdict.problem:
            lines.append(f"{'':>10} {'':>8}  {verdict.problem}")
    lines.append(f"{sum(verdict.states for verdict in verdicts):>10,} states in all")
    return "\n".join(lines)
