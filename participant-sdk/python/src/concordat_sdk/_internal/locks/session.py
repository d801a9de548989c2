"""Keeps one session at the coordinators alive, and tells holders when their locks are lost."""

from __future__ import annotations

import contextvars
import functools
import threading
from collections.abc import Callable, Iterable
from typing import Any

from concordat_sdk._internal.locks.lease import Lease, now
from concordat_sdk._internal.shared.concurrency import Scheduler, Tasks, uninterrupted
from concordat_sdk._internal.shared.coordinators.exchange import Exchange

LONGEST_WAIT = 0.25  # timers do not count the time that the machine sleeps
SHORTEST_PAUSE = 0.01
FREE_SECONDS = 1.0  # without an answer, the next renewal or the end of the ttl frees the locks


class Session:
    """Any thread may call it. One job renews, and another watches the clock, because a renewal can hang."""

    def __init__(self, name: str, lease: Lease, exchange: Exchange, scheduler: Scheduler) -> None:
        self.name = name
        self._lease = lease
        self._exchange = exchange
        self._scheduler = scheduler
        self._lock = threading.RLock()  # a signal handler may close the locks
        self._on_loss: dict[str, Callable[[], None]] = {}
        self._ended = scheduler.event()
        self._freeing: dict[str, Any] = {}
        self._jobs = [contextvars.Context().run(scheduler.spawn, job) for job in (self._renew, self._watch)]

    def time_left(self) -> float:
        """Returns the seconds for which the session's locks are safe."""
        with self._lock:
            return self._lease.time_left()

    def request(self, claim: str) -> None:
        """Notes a claim before its request is sent."""
        with self._lock:
            self._lease.request(claim)

    def grant(self, claim: str, on_loss: Callable[[], None]) -> bool:
        """Returns whether a grant gives a lock. If so, `on_loss` is called when it is lost."""
        with self._lock:
            if is_held := self._lease.grant(claim):
                self._on_loss[claim] = on_loss
            return is_held

    async def release(self, claim: str) -> None:
        """Frees a claim, or takes it out of its queues."""
        with self._lock:
            self._on_loss.pop(claim, None)
            is_known = self._lease.release(claim)
        if is_known:
            await self._free(claim)

    def end(self) -> None:
        """Gives up all locks, without telling the coordinators."""
        with self._lock:
            self._cancel(self._lease.end())
        self._ended.set()

    async def close(self) -> None:
        """Frees all locks. A session that has expired keeps its `delay`."""
        was_alive = self.time_left() > 0
        self.end()
        if was_alive:
            await self._delete(f"/v1/sessions/{self.name}")
        for job in self._jobs:
            await self._scheduler.join(job, LONGEST_WAIT)

    async def _watch(self) -> None:
        while left := self.time_left():
            await self._scheduler.wait(self._ended, min(left, LONGEST_WAIT))
        self.end()

    async def _renew(self) -> None:
        while not await self._scheduler.wait(self._ended, max(self._lease.pause(), SHORTEST_PAUSE)):
            with self._lock:
                sent, held = now(), self._lease.held()
            response = await self._exchange.request(
                "POST",
                f"/v1/sessions/{self.name}/renew",
                expects=("session",),
                seconds=self.time_left(),
                attempt=self._lease.attempt,
                is_wanted=lambda: not self._ended.is_set(),
            )
            if response.code == "session-ended":
                self.end()
            elif response.is_success:
                self._renewed(sent, held, [one["claim"] for one in response.body.get("claims", ())])

    def _renewed(self, sent: float, held: set[str], listed: list[str]) -> None:
        with self._lock:
            lost, unknown = self._lease.renewed(sent, held, listed)
            self._cancel(lost)
        self._freeing = {claim: job for claim, job in self._freeing.items() if not job.done()}
        for claim in unknown.difference(self._freeing):  # in the background, so that the next renewal is on time
            self._freeing[claim] = self._scheduler.submit(functools.partial(self._free, claim), contextvars.Context())

    def _cancel(self, claims: Iterable[str]) -> None:
        for claim in claims:
            if on_loss := self._on_loss.pop(claim, None):
                on_loss()

    async def _free(self, claim: str) -> None:
        await self._delete(f"/v1/claims/{claim}?session={self.name}")

    async def _delete(self, path: str) -> None:
        request = self._exchange.request("DELETE", path, seconds=FREE_SECONDS, attempt=FREE_SECONDS / 2)
        await uninterrupted(request, isinstance(self._scheduler, Tasks))
