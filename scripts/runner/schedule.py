"""Runs jobs side by side, each after the jobs that it needs, and prints the progress.

Jobs in the foreground wait for databases, brokers and clocks. They often leave the cores idle, so three run at a time.
Jobs in the background (compilers, searches) use every core. One of them fills the gaps of the foreground, at a lower
priority. Two run when the foreground has finished, because each has a last part that uses one core.

The cheap jobs go first, and the rest of the foreground waits for them. If one of them or a step fails, the run ends
when the cheap jobs have ended.

Each job writes to a log of its own, which is printed if the job fails.
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from pathlib import Path

from .failures import Failures
from .results import Result
from .seeds import Seeds

NICENESS = 10
# Linux shares the processors among sessions first, and niceness counts only within one. Servers that a test starts in
# sessions of their own would wait for the compiler, so a background job gets a session of its own too.
# It still ends with this process.
LOW_PRIORITY = (
    *("setpriv", "--pdeathsig", "TERM", "sh", "-c"),
    f'{{ echo {NICENESS} > /proc/self/autogroup; }} 2> /dev/null; exec nice -n {NICENESS} "$@"',
    "sh",
)
REAPER = (sys.executable, "-I", "-S", str(Path(__file__).with_name("reaper.py")))
FOREGROUND_AT_A_TIME = 3
QUIET_SECONDS = 30  # the longest time without a line of progress


class Console:
    """Starts a job's commands and collects their output in the job's log."""

    def __init__(self, path: Path, folder: Path, background: bool) -> None:
        self.path = path
        self.seed = 0  # the source of the tests' random choices
        self.build: Path | None = None  # the folder whose bin/ has the job's programs
        self.only_failed = False  # run only the tests that failed last time
        self.samples = False  # run only a part of each matrix
        self.unchanged: Sequence[str] = ()  # languages whose library the job has already passed with (libraries.py)
        self.processor_seconds = 0.0
        self._folder = folder
        self._prefix = LOW_PRIORITY if background else ()
        self._running: int | None = None
        self.is_interrupted = False
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(b"")

    def run(self, command: Sequence[str | Path], environment: Mapping[str, str] | None = None) -> bool:
        """True when the command succeeded."""
        if self.is_interrupted:
            return False
        words = [str(word) for word in command]
        with open(self.path, "ab") as output:
            output.write(f"+ {' '.join(words)}\n".encode())
            output.flush()
            process = subprocess.Popen(
                [*self._prefix, *REAPER, *words],
                cwd=self._folder,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=bool(self._prefix),
            )
        self._running = process.pid
        if self.is_interrupted:  # while the command was starting
            self.interrupt()
        _, status, usage = os.wait4(process.pid, 0)
        self._running = None
        process.returncode = os.waitstatus_to_exitcode(status)
        self.processor_seconds += usage.ru_utime + usage.ru_stime
        return process.returncode == 0

    def interrupt(self) -> None:
        """Passes Ctrl-C on to a command in the background, which the terminal does not reach. From any thread."""
        self.is_interrupted = True
        if self._prefix and (group := self._running):
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, signal.SIGINT)


Work = Callable[[Console], Result]


@dataclass(frozen=True)
class Build:
    """One call of ninja. It becomes a job that builds the targets of all chosen jobs that name it."""

    name: str
    preset: str
    needs: tuple[str, ...]
    behind: tuple[str, ...] = ()
    first: bool = False  # cheap jobs wait for it, so it runs in the foreground


@dataclass(frozen=True)
class Targets:
    build: Build
    names: tuple[str, ...]


@dataclass(frozen=True)
class Job:
    name: str
    work: Work
    needs: tuple[str, ...] = ()  # what scripts/setup installs for it
    targets: Targets | None = None  # what is compiled for it
    after: tuple[str, ...] = ()  # steps that must succeed first
    behind: tuple[str, ...] = ()  # jobs that must end first, if they are part of the run
    wants: tuple[Callable[[], None], ...] = ()  # what some of its tests need and a machine may lack (needs.py)
    seeded: bool = False  # its tests make random choices
    background: bool = False
    first: bool = False  # it is cheap, or a step of a cheap job
    alone: bool = False  # no other job runs at the same time
    only_failed: bool = False  # it repeats only its failed tests
    samples: bool = False  # it runs only a part of each matrix (tests/harness/matrix.py)
    is_partial: bool = False  # it runs only tests that the user has chosen, so a pass clears no earlier failure
    is_step: bool = False  # it prepares something for other jobs and has no tests


@dataclass
class Done:
    job: Job
    result: Result
    seconds: float
    processor_seconds: float = 0


@dataclass
class Schedule:
    """Jobs start in the order of the list, as soon as they can."""

    jobs: Sequence[Job]
    folder: Path  # where commands run
    logs: Path
    seeds: Seeds
    failures: Failures
    keep_going: bool = False
    done: dict[str, Done] = field(default_factory=dict)

    def run(self) -> list[Done]:
        """The jobs that have run to their end, in that order."""
        waiting = list(self.jobs)
        running: dict[Future[Done], tuple[Job, Console]] = {}
        with ThreadPoolExecutor(2 + FOREGROUND_AT_A_TIME) as pool:
            try:
                while waiting or running:
                    for job in list(waiting):
                        if self._may_start(job, [other for other, _ in running.values()], waiting):
                            waiting.remove(job)
                            console = self._console_for(job)
                            running[pool.submit(self._run_one, job, console)] = job, console
                    while not (ended := wait(running, QUIET_SECONDS, FIRST_COMPLETED).done):
                        assert running, "the waiting jobs wait for each other"
                        print(f"running: {', '.join(job.name for job, _ in running.values())}", flush=True)
                    for future in ended:
                        _, console = running.pop(future)
                        if not console.is_interrupted:
                            self._tell(future.result())
                    if self._must_stop():
                        waiting = [job for job in waiting if job.first or self._failed_steps(job)]
                        for job, console in running.values():
                            if job.background and not console.is_interrupted:
                                console.interrupt()
            finally:
                for _, console in running.values():
                    console.interrupt()
        return list(self.done.values())

    def _must_stop(self) -> bool:
        failed = [one.job for one in self.done.values() if one.result.failed]
        return not self.keep_going and any(job.first or job.is_step for job in failed)

    def _failed_steps(self, job: Job) -> list[str]:
        return [name for name in job.after if name in self.done and self.done[name].result.failed]

    def _may_start(self, job: Job, running: Sequence[Job], waiting: Sequence[Job]) -> bool:
        unfinished = [*running, *waiting]
        if any(other.name in (*job.after, *job.behind) for other in unfinished):
            return False
        if running and any(one.alone for one in (job, *running)):
            return False
        alike = sum(other.background == job.background for other in running)
        if not job.background:
            return alike < FOREGROUND_AT_A_TIME and (job.first or not any(other.first for other in unfinished))
        if any(other.is_step and other.first for other in running):
            return False  # that step leaves no gaps
        return alike < (2 if all(other.background for other in unfinished) else 1)

    def _console_for(self, job: Job) -> Console:
        if job.is_step or job.alone:
            print(f"{job.name} has started; its log is {self._log_of(job).relative_to(self.folder)}", flush=True)
        console = Console(self._log_of(job), self.folder, job.background)
        console.only_failed = job.only_failed
        console.samples = job.samples
        return console

    def _run_one(self, job: Job, console: Console) -> Done:
        started = time.monotonic()
        if broken := self._failed_steps(job):
            return Done(job, Result().broken(f"{job.name}: not run, because {broken[0]} failed"), 0)
        try:
            result = self._with_each_seed(job, console)
        except Exception as error:  # noqa: BLE001 (whatever breaks here is this job's failure, not the others')
            result = Result().broken(f"{job.name}: {type(error).__name__}: {error}")
        return Done(job, result, time.monotonic() - started, console.processor_seconds)

    def _with_each_seed(self, job: Job, console: Console) -> Result:
        """A seed that has failed before goes first. The job must pass with it and with the seed of this run."""
        for console.seed in self.seeds.of(job.name):
            result = job.work(console)
            if job.seeded and not console.is_interrupted and (result.failed or not job.is_partial):
                self.seeds.note(job.name, console.seed, passed=not result.failed)
                if result.failed:
                    command = "scripts/test --ci" if job.samples else "scripts/test"
                    result.problems.append(f"repeat it: CONCORDAT_SEED={console.seed} {command} {job.name}")
            if result.failed:
                break
        return result

    def _log_of(self, job: Job) -> Path:
        return self.logs / f"{job.name}.log"

    def _tell(self, done: Done) -> None:
        self.done[done.job.name] = done
        if not done.job.is_step and (done.result.failed or not done.job.is_partial):
            self.failures.note(done.job.name, passed=not done.result.failed)
        if done.result.failed:
            log = self._log_of(done.job).read_text(encoding="utf-8", errors="replace")
            print("", log, *done.result.problems, sep="\n")
        counts = "" if done.job.is_step else f"{done.result.passed} passed, {done.result.failed} failed, "
        print(
            f"[{len(self.done)}/{len(self.jobs)}] {done.job.name}: {counts}{done.seconds:.0f} s, "
            f"{done.processor_seconds:.0f} s of processor time",
            flush=True,
        )
