"""The last lines of a run. The very last one is 'N passed, M failed'."""

from __future__ import annotations

import textwrap
from collections.abc import Sequence

from .results import Result
from .schedule import Done

SLOWEST = 10


def print_summary(done: Sequence[Done], seconds: float, left_out: Sequence[str]) -> Result:
    """`left_out`: the jobs that were not chosen. Returns the sum of all results."""
    total = Result()
    for one in done:
        total.add(one.result)
    if not left_out:
        _print_slowest(done)
    print("\n== summary")
    for problem in total.problems:
        print(f"    {problem}")
    for what, tests in total.missing.items():
        print(f"{tests} tests did not run, because this machine lacks {what}")
    if left_out:
        text = f"jobs that did not run: {', '.join(left_out)}. `scripts/test --all` runs them too"
        print(textwrap.fill(text, 120, break_on_hyphens=False))
    busy = sum(one.processor_seconds for one in done)
    print(f"{seconds:.0f} s, {busy:.0f} s of processor time; the logs are in build/results/logs")
    print(f"{total.passed} passed, {total.failed} failed", flush=True)
    return total


def _print_slowest(done: Sequence[Done]) -> None:
    """Jobs in the background are left out, because their times depend on the other jobs."""
    times = [
        (seconds, one.job.name, test) for one in done if not one.job.background for seconds, test in one.result.times
    ]
    print("\n== slowest tests")
    for seconds, job, test in sorted(times, reverse=True)[:SLOWEST]:
        print(f"{seconds:6.1f} s  {job}: {test}")
