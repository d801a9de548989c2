"""Makes every wait fail at once when a process has ended that should still run.

Each wrapper of a process owns a Watch and starts the process through it. Each wait goes through poll() or block(),
or calls check() in its loop.

    watch = Watch("relay", log_tail)
    process = watch.popen(command)      # or watch.follow(pid) for a server that detaches itself
    process.kill()                      # SIGKILL, SIGTERM and SIGINT through this object make the exit expected
    process.send_signal(signal.SIGSTOP) # returns when all threads have stopped; freeze(pid) for other processes
    watch.expect_exit()                 # this run may end: a refused start, a kill by another program
    watch.allow_exits(-9)               # every run may end with this code: a crash point

Under pytest an exit fails the waits of the test that notices it. The teardown and later tests start clean, so that
fixtures can restart what they share. A Watch that the body of a test creates ends with that test. Outside pytest an
exit fails all later waits.

Threads: everything may be called from any thread. All threads see all exits, except inside separately().
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

_ENDING_SIGNALS = (signal.SIGKILL, signal.SIGTERM, signal.SIGINT)
_LONGEST_PAUSE_SECONDS = 0.2
_FREEZE_SECONDS = 90
_STOPPED = ("T", "t")
_ENDED = ("Z", "X")


class StackFailure(Exception):
    """A program did not do what was waited for; the message says what, and quotes its log."""


class ProcessEnded(StackFailure):
    """A process has ended that the test neither killed nor expected to end."""


def _state_of(task: Path) -> str:
    """The kernel's letter for the state of a process or thread, given its folder in /proc."""
    try:
        return (task / "stat").read_text().rsplit(")", 1)[1].split()[0]
    except FileNotFoundError, ProcessLookupError:
        return "X"


def is_alive(pid: int) -> bool:
    """False for a process that has ended, also when its parent has not collected it yet."""
    return _state_of(Path(f"/proc/{pid}")) not in _ENDED


def freeze(pid: int) -> None:
    """Sends SIGSTOP, and returns when every thread has stopped or ended.

    The kernel gives the signal to one thread. The others go on answering until that thread gets a processor.
    """
    deadline = time.monotonic() + _FREEZE_SECONDS
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        os.kill(pid, signal.SIGSTOP)
        while any(_state_of(thread) not in _STOPPED + _ENDED for thread in Path(f"/proc/{pid}/task").iterdir()):
            if time.monotonic() > deadline:
                raise StackFailure(f"process {pid} did not stop within {_FREEZE_SECONDS} s")
            time.sleep(0.001)


class _Group:
    """Processes whose exits fail the same waits."""

    def __init__(self, follows_tests: bool) -> None:
        self.follows_tests = follows_tests
        self.lock = threading.RLock()
        self.runs: list[_Run] = []

    def phase(self) -> str:
        """The running test and its phase, such as "test_a.py::test_b (call)". pytest sets the variable."""
        return os.environ.get("PYTEST_CURRENT_TEST", "") if self.follows_tests else ""

    def period(self) -> str:
        """Setup and body of a test are one period, and its teardown is another."""
        return self.phase().removesuffix(" (setup)").removesuffix(" (call)")


_shared = _Group(follows_tests=True)
_thread = threading.local()


def _forget_the_parents_processes() -> None:
    global _shared
    _shared = _Group(follows_tests=True)


os.register_at_fork(after_in_child=_forget_the_parents_processes)


def _group() -> _Group:
    return getattr(_thread, "group", _shared)


@contextlib.contextmanager
def separately() -> Iterator[None]:
    """For a thread that runs an installation of its own, whichever test is running.

    Its waits see only the Watches that it creates inside the block, and other threads do not see these.
    """
    _thread.group = _Group(follows_tests=False)
    try:
        yield
    finally:
        del _thread.group


class Watch:
    """Watches one program across its restarts. `log_tail` is called when the program has ended unexpectedly."""

    def __init__(self, name: str, log_tail: Callable[[], str]) -> None:
        self.name = name
        self.log_tail = log_tail
        self.group = _group()
        self.test = self.group.period() if self.group.phase().endswith(" (call)") else None
        self.allows: Callable[[int | str], bool] = lambda _: False
        self._run: _Run | None = None

    def popen(self, command: list, **options: Any) -> subprocess.Popen:
        """Starts the process, with the options of subprocess.Popen."""
        if self._run is not None:
            self._run.update()  # while the log still ends with the previous run
        process = _Process(command, **options)
        process.run = self._begin(process.exit_code)
        return process

    def follow(self, pid: int) -> None:
        """Watches a process that is not a child of this one. Only its parent can know the exit code."""
        self._begin(lambda: None if is_alive(pid) else "unknown")

    def release(self) -> None:
        """The caller is about to end the process. An exit that has already happened remains a failure."""
        if self._run is not None:
            self._run.release()

    def expect_exit(self) -> None:
        """The current run may end with any code, or may have ended already. The next start is watched again."""
        if self._run is not None:
            self._run.drop()

    def allow_exits(self, *codes: int) -> None:
        """From now on every run may end with one of these codes; with any code if none is given."""
        self.allows = lambda code: not codes or code in codes

    def _begin(self, exit_code: Callable[[], int | str | None]) -> _Run:
        self._run = _Run(self, exit_code)
        with self.group.lock:
            self.group.runs.append(self._run)
        return self._run


class _Run:
    """One process. It is in the list of its group while it runs, and after an unexpected exit."""

    def __init__(self, watch: Watch, exit_code: Callable[[], int | str | None]) -> None:
        self.watch = watch
        self.exit_code = exit_code
        self.failure: str | None = None
        self.period = watch.test  # the only period in which this run counts; None for all

    def update(self) -> None:
        watch, group = self.watch, self.watch.group
        with group.lock:
            if self.period not in (None, group.period()):
                self.drop()
            if self.failure or self not in group.runs or (code := self.exit_code()) is None:
                return
            if watch.allows(code):
                self.drop()
                return
            cause = f" ({signal.strsignal(-code)})" if isinstance(code, int) and code < 0 else ""
            self.period = group.period()
            self.failure = f"{watch.name} ended unexpectedly with exit code {code}{cause}\n{watch.log_tail()}"

    def release(self) -> None:
        with self.watch.group.lock:
            self.update()
            if not self.failure:
                self.drop()

    def drop(self) -> None:
        with self.watch.group.lock, contextlib.suppress(ValueError):
            self.watch.group.runs.remove(self)


class _Process(subprocess.Popen):
    """Records an exit as soon as any caller sees it, so that the exit counts for the running test."""

    run: _Run

    def exit_code(self) -> int | None:
        # waitpid() on a living process could take the stop that held_threads.py waits for.
        return None if self.returncode is None and is_alive(self.pid) else super().poll()

    def poll(self) -> int | None:
        if (code := super().poll()) is not None:
            self.run.update()
        return code

    def wait(self, timeout: float | None = None) -> int:
        code = super().wait(timeout)
        self.run.update()
        return code

    def send_signal(self, number: int) -> None:
        if number in _ENDING_SIGNALS:
            self.run.release()
        if number == signal.SIGSTOP and self.poll() is None:
            freeze(self.pid)
        else:
            super().send_signal(number)


def check() -> None:
    """Raises ProcessEnded if a process has ended unexpectedly."""
    group = _group()
    with group.lock:
        for run in list(group.runs):
            run.update()
        failures = [run.failure for run in group.runs if run.failure]
    if failures:
        raise ProcessEnded("\n".join(failures))


def poll(condition: Callable[[], Any], seconds: float, first_pause: float = 0.01) -> Any:
    """Returns the first true value of condition(), or None after the deadline. The pauses grow as time passes."""
    started = time.monotonic()
    while True:
        check()
        try:
            value = condition()
        except ProcessEnded:
            raise
        except Exception:
            check()  # An exit explains more than the refused connection that follows from it.
            raise
        if value:
            return value
        waited = time.monotonic() - started
        if waited > seconds:
            check()
            return None
        time.sleep(min(first_pause + waited / 10, _LONGEST_PAUSE_SECONDS))


def block(wait: Callable[[float], Any], seconds: float) -> bool:
    """Like poll(), for a call that blocks for at most the given time, such as Event.wait. False after the deadline."""
    end = time.monotonic() + seconds
    while True:
        has_happened = wait(_LONGEST_PAUSE_SECONDS)
        check()
        if has_happened or time.monotonic() > end:
            return bool(has_happened)
