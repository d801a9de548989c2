"""The branches that this process works on or has prepared, and their hooks."""

from __future__ import annotations

import itertools
import logging
import threading
import time
from collections.abc import Callable
from typing import Any

from concordat_sdk._internal.participant import places
from concordat_sdk._internal.participant.branch import BranchState
from concordat_sdk._internal.shared.concurrency import Scheduler
from concordat_sdk._internal.shared.stores.blockers import Blockers
from concordat_sdk.store import Adapter, resolved

log = logging.getLogger("concordat")

MAX_KEPT = 10_000  # prepared branches, and also branches whose hooks wait for their turn
MAX_ASKED = 1000  # branches in one query for outcomes


class OpenBranches:
    """Has the places, runs hooks after the outcome, and tells a stop when nothing is open. Any thread may call it."""

    def __init__(self, store: Adapter, scheduler: Scheduler, max_working: int, max_queued: int) -> None:
        self.is_stopping = False
        self._store = store
        self._scheduler = scheduler
        self._lock = threading.RLock()  # a signal handler may call stop()
        self._prepared: dict[tuple[str, int], BranchState] = {}
        self._holders: dict[str, int] = {}  # the number of prepared branches of each xid
        self._parts: dict[tuple[str, int], float] = {}  # the joined branches, with the time of their prepare
        self._has_parts = scheduler.event()
        self._hook_jobs: set[Any] = set()
        self._drained = scheduler.event()
        self._blockers = Blockers(scheduler)
        self._places = places.Places(
            scheduler,
            max_working,
            max_queued,
            ask=self._blockers.ask,
            holds=self._holders.__contains__,
            is_closed=lambda: self.is_stopping,
            on_idle=self._notify,
            lets_pass=max_working > 1,  # a service with one place may rely on one function at a time
        )

    def keep(self, state: BranchState) -> None:
        """Keeps a prepared branch until `settle` names its outcome."""
        key = state._key
        self.settle(*key, "aborted")  # the work ran again, so an earlier prepare was rolled back
        with self._lock:
            self._prepared[key] = state
            self._holders[key[0]] = self._holders.get(key[0], 0) + 1
            if len(self._prepared) > MAX_KEPT:
                oldest = next(iter(self._prepared))
                if any(self._drop(oldest).hooks.values()):
                    log.error("%s/%s: its hooks are dropped, because too many branches wait for an outcome", *oldest)

    def _drop(self, key: tuple[str, int]) -> BranchState:
        self._holders[key[0]] -= 1
        if not self._holders[key[0]]:
            del self._holders[key[0]]
        return self._prepared.pop(key)

    def _await_decision(self, xid: str, branch: int) -> None:
        """Makes recovery fetch the decision of a part, because the coordinator's call may find no free thread."""
        with self._lock:
            self._parts[xid, branch] = time.monotonic()
            if len(self._parts) > MAX_KEPT:
                del self._parts[next(iter(self._parts))]
            self._has_parts.set()

    def _is_part(self, xid: str, branch: int) -> bool:
        return (xid, branch) in self._parts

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
            if (xid, branch) in self._prepared:
                self.start_hooks(self._drop((xid, branch)), outcome)
            self._notify()

    def start_hooks(self, state: BranchState, outcome: str) -> None:
        """Runs the hooks for this outcome in the background, in their order."""
        hooks, name = state.hooks[outcome], "{}/{}".format(*state._key)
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
        self._places.refuse_waiting()
        with self._lock:
            self._drained = self._scheduler.event()
            self._notify()
        if not await self._scheduler.wait(self._drained, seconds):
            log.warning("the service stops with %s open branches", self._places.working + len(self._prepared))

    def _notify(self) -> None:
        with self._lock:
            if self.is_stopping and not self._places.working and not self._prepared:
                self._drained.set()

    async def _run_hooks(self, name: str, hooks: list[Callable[[], object]]) -> None:
        for hook in hooks:
            try:
                await resolved(hook())
            except Exception:
                log.exception("%s: a hook failed", name)
        self._store.release_thread()
