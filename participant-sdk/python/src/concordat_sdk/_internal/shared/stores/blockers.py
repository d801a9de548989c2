"""Asks the database which prepared transactions keep others waiting."""

from __future__ import annotations

import contextlib
import contextvars
import threading
from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple

from concordat_sdk._internal.shared.concurrency import Scheduler


class Answer(NamedTuple):
    """The default says that the database cannot tell."""

    blocking: frozenset[str] = frozenset()  # xids whose locks some session waits for
    prepared: frozenset[str] = frozenset()  # xids that may have such locks
    is_known: bool = False

    @property
    def may_block(self) -> bool:
        """Whether work that does not end may be waiting for a decision."""
        return bool(self.blocking or self.prepared) or not self.is_known


class Blockers:
    """Has at most one question under way, so that decisions keep their other connections. Any thread may call it."""

    def __init__(self, scheduler: Scheduler) -> None:
        self.read: Callable[[], Awaitable[Answer]] | None = None  # set when the database is known
        self._scheduler = scheduler
        self._lock = threading.Lock()
        self._asked: Any = None
        self._job: Any = None  # a loop keeps only weak references

    def ask(self) -> Any:
        """Returns the future of an Answer at once. It never fails."""
        with self._lock:
            if self._asked is not None:
                return self._asked
            asked = self._asked = self._scheduler._future()
        try:
            self._job = contextvars.Context().run(self._scheduler.spawn, self._find_out)
        except RuntimeError:  # the interpreter is shutting down, and starts no threads
            self._tell(Answer())
        return asked

    async def _find_out(self) -> None:
        answer = Answer()
        try:
            with contextlib.suppress(Exception):  # readiness reports the problems of the database
                answer = await self.read() if self.read else answer
        finally:
            self._tell(answer)

    def _tell(self, answer: Answer) -> None:
        with self._lock:
            asked, self._asked = self._asked, None
        asked.set_result(answer)
