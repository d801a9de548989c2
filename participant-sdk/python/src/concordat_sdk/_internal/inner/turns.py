"""Admits one statement at a time to the connection of a branch."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator
from typing import Any

from concordat_sdk._internal.shared.concurrency import Scheduler
from concordat_sdk._internal.shared.gate import _caller

HOUR = 3600


class Turns:
    """Any thread or task of the work may call it."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._free = scheduler.semaphore()
        self._user: object = None
        self._waiting: list[Any] = []
        self._inside: list[None] = []  # one entry for each block of `taken`, also while it waits

    @property
    def is_wanted(self) -> bool:
        """Whether anybody waits for the turn, which the caller has."""
        return len(self._inside) > 1

    def is_mine(self) -> bool:
        """Tells whether the calling thread or task has the turn."""
        return self._user is _caller()

    @contextlib.asynccontextmanager
    async def taken(self) -> AsyncIterator[None]:
        """Has the turn during the block."""
        user = _caller()
        self._inside.append(None)
        try:
            await self._take()
            yield
        finally:
            self._inside.pop()
            if self._user is user:  # a task that was cancelled in `wait` has no turn
                self._give()

    async def wait(self, seconds: float) -> bool:
        """Gives the turn up until `wake`. Returns False after a time-out."""
        self._waiting.append(woken := self._scheduler.event())
        self._give()
        is_woken = await self._scheduler.wait(woken, seconds)
        await self._take()
        return is_woken

    def wake(self) -> None:
        """Ends all calls of `wait`."""
        while self._waiting:
            self._waiting.pop(0).set()

    async def _take(self) -> None:
        while not await self._scheduler.acquire(self._free, HOUR):
            pass
        self._user = _caller()

    def _give(self) -> None:
        self._user = None
        self._free.release()
