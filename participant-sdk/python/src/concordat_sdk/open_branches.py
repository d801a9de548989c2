"""The branches that this process works on or has prepared, and their hooks."""

from __future__ import annotations

import itertools
import logging
import threading
import time
from collections.abc import Callable
from typing import Any

from concordat_sdk.branch import BranchState
from concordat_sdk.concurrency import Scheduler
from concordat_sdk.store import Adapter, resolved

log = logging.getLogger("concordat")

MAX_KEPT = 10_000  # prepared branches, and also branches whose hooks wait for their turn
MAX_ASKED = 1000  # branches in one query for outcomes
QUEUE_SECONDS = 0.5
QUEUE_PAUSE_SECONDS = 2


class OpenBranches:
    """Limits the work, runs hooks after the outcome, and tells a stop when nothing is open. Any thread may call it."""

    def __init__(self, store: Adapter, scheduler: Scheduler, max_working: int, max_queued: int) -> None:
        self.is_stopping = False
        self._store = store
        self._scheduler = scheduler
        self._max_working = max_working
        self._max_queued = max_queued
        self._queued = 0  # those of the waiting calls that are a coordinator's
        self._paused_until = 0.0
        self._lock = threading.RLock()  # a signal handler may call stop()
        self._working = 0
        self._waiting: list[Any] = []  # the event of each call or part that waits for a place, the oldest first
        self._prepared: dict[tuple[str, int], BranchState] = {}
        self._parts: dict[tuple[str, int], float] = {}  # the joined ones among them, with the time of their prepare
        self._has_parts = scheduler.event()
        self._hook_jobs: set[Any] = set()
        self._drained = scheduler.event()

    def _begin_work(self) -> bool:
        with self._lock:
            accepted = not self.is_stopping and self._working < self._max_working
            self._working += accepted
            return accepted

    async def take_place_soon(self) -> bool:
        """Does `wait_for_place` for a coordinator's call.

        After a wait in vain no call waits for a while: the service is overloaded, or the work waits for decisions that
        the waiting calls keep from arriving.
        """
        with self._lock:
            if not self._waiting and self._begin_work():
                return True
            if self.is_stopping or self._queued >= self._max_queued or time.monotonic() < self._paused_until:
                return False
            self._queued += 1
        try:
            if await self.wait_for_place(QUEUE_SECONDS):
                return True
            self._paused_until = time.monotonic() + QUEUE_PAUSE_SECONDS
            return False
        finally:
            with self._lock:
                self._queued -= 1

    async def wait_for_place(self, seconds: float) -> bool:
        """Waits while the service is busy, and returns whether it takes the work. If so, call `end_work` afterwards."""
        end, freed = time.monotonic() + seconds, self._scheduler.event()
        with self._lock:
            self._waiting.append(freed)
        try:
            while not (self._waiting[0] is freed and self._begin_work()):
                if self.is_stopping or not await self._scheduler.wait(freed, end - time.monotonic()):
                    return False
                freed.clear()
            return True
        finally:
            with self._lock:
                self._waiting.remove(freed)
                self._notify()

    def end_work(self) -> None:
        """Frees the place that `wait_for_place` took."""
        with self._lock:
            self._working -= 1
            self._notify()

    def keep(self, state: BranchState) -> None:
        """Keeps a prepared branch until `settle` names its outcome."""
        key = (state.branch.xid, state.branch.branch)
        self.settle(*key, "aborted")  # the work ran again, so an earlier prepare was rolled back
        with self._lock:
            self._prepared[key] = state
            if len(self._prepared) > MAX_KEPT:
                oldest = next(iter(self._prepared))
                if any(self._prepared.pop(oldest).hooks.values()):
                    log.error("%s/%s: its hooks are dropped, because too many branches wait for an outcome", *oldest)

    def _await_decision(self, xid: str, branch: int) -> None:
        """Makes recovery fetch the decision of a part, because the coordinator's call may find no free thread."""
        with self._lock:
            self._parts[xid, branch] = time.monotonic()
            if len(self._parts) > MAX_KEPT:
                del self._parts[next(iter(self._parts))]
            self._has_parts.set()

    def _parts_older_than(self, seconds: float) -> list[tuple[str, int]]:
        with self._lock:
            if not self._parts:
                self._has_parts.clear()
            limit = time.monotonic() - seconds
            return [key for key, at in itertools.islice(self._parts.items(), MAX_ASKED) if at <= limit]

    def is_kept(self, xid: str, branch: int) -> bool:
        """Tells whether the branch still waits for `settle`."""
        with self._lock:
            return (xid, branch) in self._prepared

    def prepared(self) -> list[tuple[str, int]]:
        """Returns the oldest of the kept branches."""
        with self._lock:
            return list(itertools.islice(self._prepared, MAX_ASKED))

    def settle(self, xid: str, branch: int, outcome: str) -> None:
        """Starts the hooks of a kept branch. Does nothing for other branches."""
        with self._lock:
            self._parts.pop((xid, branch), None)
            if state := self._prepared.pop((xid, branch), None):
                self.start_hooks(state, outcome)
            self._notify()

    def start_hooks(self, state: BranchState, outcome: str) -> None:
        """Runs the hooks for this outcome in the background, in their order."""
        hooks, name = state.hooks[outcome], f"{state.branch.xid}/{state.branch.branch}"
        if hooks and len(self._hook_jobs) >= MAX_KEPT:
            log.error("%s: its hooks are dropped, because too many others have not finished", name)
        elif hooks:
            job = state.hook_job = self._scheduler.submit(lambda: self._run_hooks(name, hooks), state.context)
            self._hook_jobs.add(job)
            job.add_done_callback(self._hook_jobs.discard)

    async def wait_for_hooks(self, seconds: float) -> None:
        """Waits for the hooks that have been started."""
        await self._scheduler.wait_for_all(self._hook_jobs.copy(), seconds)

    async def drain(self, seconds: float) -> None:
        """Waits until no branch is open. Set `is_stopping` first."""
        with self._lock:
            self._drained = self._scheduler.event()
            self._notify()
        if not await self._scheduler.wait(self._drained, seconds):
            log.warning("the service stops with %s open branches", self._working + len(self._prepared))

    def _notify(self) -> None:
        if self._waiting and (self._working < self._max_working or self.is_stopping):
            self._waiting[0].set()
        if self.is_stopping and not self._working and not self._prepared:
            self._drained.set()

    async def _run_hooks(self, name: str, hooks: list[Callable[[], object]]) -> None:
        for hook in hooks:
            try:
                await resolved(hook())
            except Exception:
                log.exception("%s: a hook failed", name)
        self._store.release_thread()
