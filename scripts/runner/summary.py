"""The last lines of a run. The very last one is 'N passed, M failed'."""

from __future__ import annotations

import os
import textwrap
from collections import Counter
from collections.abc import Sequence

from .budgets import BUDGETS, STEPS
from .jobs import IN_CI, NAMES
from .results import Result
from .schedule import Done, Job

SLOWEST = 10


def print_summary(planned: Sequence[Job], done: Sequence[Done], seconds: float) -> Result:
    """Returns the sum of all results."""
    left_out = [name for name in NAMES if all(job.name != name for job in planned)]
    stopped = [job.name for job in planned if not job.is_step and all(one.job is not job for one in done)]
    is_campaign = len(left_out) == len(NAMES)
    total = Result()
    for one in done:
        total.add(one.result)
    if set(left_out).isdisjoint(IN_CI) and not stopped:
        _print_slowest(done)
    if any(job.samples for job in planned):
        _print_budgets(done, seconds)
        _print_left_out(done)
    print("\n== summary")
    for problem in total.problems:
        print(f"    {problem}")
    if total.retries or any(one.job.name == "scenes" for one in done):
        print(f"retries of scenes after a time limit: {len(total.retries)}", *total.retries, sep="\n    ")
    for what, tests in total.missing.items():
        print(f"{tests} tests did not run, because this machine lacks {what}")
    _print_jobs("jobs that ran in part: {}", [job.name for job in planned if job.is_partial or job.only_failed])
    _print_jobs("jobs that the failure has stopped: {}. `--keep-going` runs them too", stopped)
    if not is_campaign:
        _print_jobs("jobs that did not run: {}. `scripts/test --all` runs them too", left_out)
        if total.failed:
            scope = " --ci" if any(job.samples for job in planned) else ""
            print(f"`scripts/test{scope} --failed` repeats what has failed")
    busy = sum(one.processor_seconds for one in done)
    print(f"{seconds:.0f} s, {busy:.0f} s of processor time; the logs are in build/results/logs")
    print(f"{total.passed} passed, {total.failed} failed", flush=True)
    return total


def _print_jobs(sentence: str, names: Sequence[str]) -> None:
    if names:
        print(textwrap.fill(sentence.format(", ".join(names)), 120, break_on_hyphens=False))


def _print_budgets(done: Sequence[Done], seconds: float) -> None:
    used: Counter[str] = Counter()
    for one in done:
        used[STEPS if one.job.is_step else one.job.name] += round(one.processor_seconds)
    print("\n== processor seconds: used, and the budget for a run with full caches")
    for name, use in used.most_common():
        budget = BUDGETS.get(name, 0)
        print(f"{use:6} {budget:6}  {name}{' (over budget)' if use > budget else ''}")
    available = max(1.0, seconds * len(os.sched_getaffinity(0)))
    print(f"the jobs left the processors idle for {max(0.0, 1 - used.total() / available):.0%} of the time")


def _print_left_out(done: Sequence[Done]) -> None:
    print("\n== left out; build/results/JOB/suites/*.left-out lists the cases, and --all runs them")
    if any(one.job.name == "unit-sanitized" for one in done):
        print("unit-sanitized: four fifths of the random cases, which the job unit tries")
    for one in done:
        for line in one.result.left_out:
            print(textwrap.fill(f"{one.job.name}: {line}", 120, subsequent_indent="    ", break_on_hyphens=False))


def _print_slowest(done: Sequence[Done]) -> None:
    """Jobs in the background are left out, because their times depend on the other jobs."""
    times = [
        (seconds, one.job.name, test) for one in done if not one.job.background for seconds, test in one.result.times
    ]
    print("\n== slowest tests")
    for seconds, job, test in sorted(times, reverse=True)[:SLOWEST]:
        print(f"{seconds:6.1f} s  {job}: {test}")
