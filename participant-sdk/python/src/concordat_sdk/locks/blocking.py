"""Locks for programs with threads."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager
from typing import Self, Unpack

from concordat_sdk._internal.shared.concurrency import Blocking, run
from concordat_sdk.locks.held import Lock
from concordat_sdk.locks.owner import Owner
from concordat_sdk.locks.values import LockOptions, LockState, Wanted


class Locks:
    """The locks of one process, in one session that a thread renews. As a context manager it closes itself.

    `owner` names the holder for operators and followers. `LockOptions` describes the other keyword arguments. Any
    thread may call the methods, which raise LockError. Take no lock before a fork.
    """

    def __init__(self, coordinators: Iterable[str], *, owner: str, **options: Unpack[LockOptions]) -> None:
        self._owner = Owner(Lock, coordinators, owner, options)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def hold(self, *locks: Wanted, wait: float | None = None) -> AbstractContextManager[Lock]:
        """Acquires the locks for a block. Raises LockLost at its end if they were lost meanwhile.

        A wait for further locks inside the block fails with the code "lock-deadlock" if their holder waits for these.
        """
        return Blocking(self._owner.hold(locks, wait))

    def acquire(self, *locks: Wanted, wait: float | None = None) -> Lock:
        """Gets all locks at once, and keeps them until `release`. They are not reentrant.

        Raises LockTaken after `wait` seconds, which are rounded up. None waits without a limit, and 0 only tries.
        """
        return run(self._owner.acquire(locks, wait))

    def try_acquire(self, *locks: Wanted) -> Lock | None:
        """Gets all locks at once. Returns None if another claim has one of them, or waits for it."""
        return run(self._owner.try_acquire(locks))

    def lead(self, name: str, work: Callable[[Lock], object]) -> None:
        """Calls `work(lock)` whenever this process has the lock, until `close` or an error of the work.

        The work must return when `lock.lost` is set. If it returns earlier, another process may lead.
        """
        run(self._owner.lead(name, work))

    def once(self, name: str, key: str, work: Callable[[Lock], object], *, wait: float | None = None) -> bool:
        """Calls `work(lock)` under the lock, unless it was done for this key. Returns whether it has run.

        After an error of the work, or after LockLost, the next caller may run it again.
        """
        return run(self._owner.once(name, key, work, wait))

    def state(self, name: str) -> LockState:
        """Returns the present holders of a lock."""
        return run(self._owner.state(name))

    def follow(self, name: str) -> Iterator[LockState]:
        """Yields the holders of a lock at once and after changes, until `close`. Quick changes may appear as one."""
        state = None
        while state := run(self._owner.next_state(name, state)):
            yield state

    def set_metadata(self, metadata: Mapping[str, str]) -> None:
        """Replaces what readers of this owner's locks see."""
        run(self._owner.set_metadata(metadata))

    def close(self) -> None:
        """Frees all locks at once, and sets their `lost`. Waiting and later calls fail with the code "closed"."""
        run(self._owner.close())
