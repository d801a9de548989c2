"""`scripts/test --stress`: repeats jobs beside busy loops, which shows the tests that depend on timing."""

from __future__ import annotations

import contextlib
import os
import subprocess
from collections.abc import Iterator
from dataclasses import replace

from .results import Result
from .schedule import Console, Job

LOOPS_PER_PROCESSOR = 3
_LOOP = ("setpriv", "--pdeathsig", "KILL", "sh", "-c", "while :; do :; done")


def stressed(job: Job, times: int) -> Job:
    """The job runs alone with its loops, and stops at its first failed round."""

    def work(console: Console) -> Result:
        total = Result()
        with _busy_loops():
            for number in range(1, times + 1):
                total.add(job.work(console))
                if total.failed:
                    total.problems.append(f"{job.name} failed under stress, in round {number} of {times}")
                    break
        return total

    return replace(job, work=work, background=False, alone=True)


@contextlib.contextmanager
def _busy_loops() -> Iterator[None]:
    with contextlib.ExitStack() as loops:
        for _ in range(LOOPS_PER_PROCESSOR * len(os.sched_getaffinity(0))):
            loops.callback(loops.enter_context(subprocess.Popen(_LOOP)).kill)
        yield
