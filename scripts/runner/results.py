"""What test programs said: counts from their JUnit files, not from exit codes alone.

A skipped test counts as failed, and so does a run without tests: a suite that silently shrinks must not look green. Only
what a machine may lack (needs.py) is counted by itself, except where CI=true promises a machine that has everything.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree

import needs

FAILED = "failed: "  # before the name of a test
RACE = "race"  # ThreadSanitizer writes its reports to race.PID


@dataclass
class Result:
    """What one job did. A step that broke (a build, say) counts as one failure."""

    passed: int = 0
    failed: int = 0
    problems: list[str] = field(default_factory=list)
    missing: Counter[str] = field(default_factory=Counter)  # what this machine lacks -> tests that need it
    times: list[tuple[float, str]] = field(default_factory=list)  # seconds and name of each test
    left_out: list[str] = field(default_factory=list)  # what was not drawn from a matrix
    retries: list[str] = field(default_factory=list)  # scenes that were played again after a time limit

    def add(self, other: Result) -> None:
        self.passed += other.passed
        self.failed += other.failed
        self.problems += other.problems
        self.missing += other.missing
        self.times += other.times
        self.left_out += other.left_out
        self.retries += other.retries

    def broken(self, problem: str) -> Result:
        self.failed += 1
        self.problems.append(problem)
        return self

    def ended(self, succeeded: bool, command: str) -> Result:
        """A command that fails is a failure even if all tests that it reported have passed."""
        return self if succeeded or self.failed else self.broken(f"{command} failed")

    def skipped(self, name: str, reason: str) -> Result:
        what = needs.missing(reason)
        if what is None or needs.is_ci():
            return self.broken(f"skipped: {name}: {reason}")
        self.missing[what] += 1
        return self


def test_cases(path: Path) -> list[ElementTree.Element]:
    return list(ElementTree.parse(path).getroot().iter("testcase"))


def of_junit(path: Path, what: str) -> Result:
    """Adds up a JUnit file."""
    result = Result()
    try:
        cases = test_cases(path)
    except (OSError, ElementTree.ParseError) as error:
        return result.broken(f"{what}: no readable result file ({error})")
    for case in cases:
        name = f"{case.get('classname', '')}.{case.get('name', '')}".lstrip(".")
        if in_pytest := re.match(r"(tests(?:\.\w+)*?\.test_\w+)\.(test_.*)", name):  # as scripts/test takes it
            name = f"{in_pytest[1].replace('.', '/')}.py::{in_pytest[2]}"
        result.times.append((float(case.get("time") or 0), name))
        said = {child.tag: child.get("message", "") for child in case}
        if said.keys() & {"failure", "error"}:
            result.broken(FAILED + name)
        elif "skipped" in said or case.get("status") in ("notrun", "disabled"):
            result.skipped(name, said.get("skipped", "disabled"))
        else:
            result.passed += 1
    if not cases:
        result.broken(f"{what}: no test ran")
    return result


def of_ctest(summary: Path, details: Path) -> Result:
    """A GoogleTest program counts its own cases (in `details`), any other program counts once."""
    result = Result()
    try:
        programs: Iterable[ElementTree.Element] = test_cases(summary)
    except (OSError, ElementTree.ParseError) as error:
        return result.broken(f"ctest left no readable result file ({error})")
    for program in programs:
        name = program.get("name", "")
        detail = details / f"{name}.xml"
        counted = of_junit(detail, name) if detail.exists() else Result(passed=1)
        if program.get("status") != "run" and counted.failed == 0:
            # It crashed, timed out or was never built: what it counted before that proves nothing.
            counted = Result().broken(f"{name}: {program.get('status')}")
        result.add(counted)
    return result


def failed_programs(summary: Path) -> tuple[str, ...]:
    """The programs that did not pass in the run of ctest that wrote `summary`. Empty if there was no such run."""
    try:
        return tuple(program.get("name", "") for program in test_cases(summary) if program.get("status") != "run")
    except (OSError, ElementTree.ParseError):
        return ()


def of_races(folder: Path) -> Result:
    """Each report of ThreadSanitizer is a failure. An exit code would not tell, because tests kill their processes."""
    result = Result()
    for report in sorted(folder.glob(f"{RACE}.*")):
        lines = report.read_text(encoding="utf-8", errors="replace").splitlines()
        finding = next((line for line in lines if line.startswith("SUMMARY: ")), "ThreadSanitizer has reported")
        result.broken(f"{finding.removeprefix('SUMMARY: ')}; see {report}")
    return result


def of_records(folder: Path) -> Result:
    """Reads what the tests have left out or retried. The first line of a file of matrix.py sums that file up."""
    return Result(
        left_out=sorted(file.read_text(encoding="utf-8").partition("\n")[0] for file in folder.rglob("*.left-out")),
        retries=[line for file in folder.glob("retries") for line in file.read_text(encoding="utf-8").splitlines()],
    )
