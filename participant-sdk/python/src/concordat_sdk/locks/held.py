"""A lock that this process holds."""

from __future__ import annotations

import asyncio
import contextlib
import sys
import threading
from collections.abc import AsyncIterator, Mapping, Sequence
from typing import Any

from concordat_sdk._internal.locks.lock_doubts import LockWatch
from concordat_sdk._internal.locks.session import Session
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk.locks.values import LockLost


class Held:
    """What Lock and AsyncLock share."""

    lost: threading.Event | asyncio.Event

    def __init__(self, session: Session, claim: str, granted: Sequence[Mapping[str, Any]], lost: Any) -> None:
        self.tokens: dict[str, int] = {one["name"]: one["token"] for one in granted}
        self.token: int = granted[0]["token"]
        self.slot: int | None = granted[0].get("slot", 1 if granted[0]["mode"] == "exclusive" else None)
        self.claim = f"{session.name}/{claim}"
        self.lost = lost
        self._session = session
        self._id = claim
        self._was_released = False  # while it was still held
        self._watch = LockWatch(self.tokens)

    @property
    def time_left(self) -> float:
        """The seconds for which no other holder can get the lock, even without another renewal."""
        return 0 if self.lost.is_set() else self._session.time_left()

    @property
    def is_held(self) -> bool:
        """False as soon as another holder may have the lock, by this machine's clock."""
        return self.time_left > 0

    def check(self) -> None:
        """Raises LockLost unless the lock is held."""
        if not self.is_held:
            raise LockLost("lock-lost", f"the lock {', '.join(self.tokens)} is no longer held")

    def _lose(self) -> None:
        self.lost.set()

    async def _release(self) -> None:
        self._was_released |= self.is_held
        self.lost.set()
        doubt = self._watch.released()
        await self._session.release(self._id)
        if doubt and sys.exception() is None:
            raise doubt

    @contextlib.asynccontextmanager
    async def _guarding(self) -> AsyncIterator[None]:
        self.check()
        yield
        if not self._was_released:
            self.check()


class Lock(Held):
    """Locks that were granted together. Any thread may call it.

    token, slot: those of the first lock. Send the token with each write. A shared lock has no slot.
    tokens: the token of each lock, by its name.
    lost: an event that is set when the lock is lost or released.
    claim: the option `under` of a program that this one starts. It gives access to the session, so keep it secret.
    """

    lost: threading.Event

    def release(self) -> None:
        """Frees the locks, and waits up to a second for the coordinators. A second call does nothing."""
        run(self._release())


class AsyncLock(Held):
    """Does for AsyncLocks what `Lock` does."""

    lost: asyncio.Event
    _block: asyncio.Timeout | None = None

    async def release(self) -> None:
        """Frees the locks as `Lock.release` does."""
        await self._release()

    def _lose(self) -> None:
        super()._lose()
        if self._block:
            self._block.reschedule(asyncio.get_running_loop().time())

    @contextlib.asynccontextmanager
    async def _guarding(self) -> AsyncIterator[None]:
        """A time-out cancels only the block, and can tell that from a cancellation of the whole task."""
        block = asyncio.timeout(None)
        async with super()._guarding():
            try:
                async with block as self._block:
                    yield
            except TimeoutError:
                if not block.expired():
                    raise
            finally:
                self._block = None
