"""What a part and a participant's function have in common: their doubts, and why they cannot commit."""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Iterator
from typing import TYPE_CHECKING, NoReturn

from concordat_sdk._internal.doubts import Doubts
from concordat_sdk.errors import Doubt

if TYPE_CHECKING:
    from concordat_sdk._internal.inner.transactions import InnerTransactions

current: contextvars.ContextVar[WorkState | None] = contextvars.ContextVar("concordat_work", default=None)


class WorkState:
    """Any thread may call it."""

    def __init__(self, doubts: Doubts) -> None:
        self.doubts = doubts
        self.is_open = False
        self.inner: InnerTransactions | None = None  # if the store lends its connection
        self.others: list[InnerTransactions] = []  # of its blocks in second databases
        self.fenced: set[str] = set()  # the names of locks
        self.failure: Exception | None = None
        self.has_only_rolled_back = True  # no other cause has failed the work

    def fail(self, error: Exception, *, is_rollback: bool = False) -> None:
        """Makes the work fail at its end. The first doubt counts, or else the first error."""
        self.has_only_rolled_back &= is_rollback
        if self.failure is None or (isinstance(error, Doubt) and not isinstance(self.failure, Doubt)):
            self.failure = error

    def note_doubt(self, kind: str, text: str, *, place: str | None = None) -> Doubt:
        """Reports a violation, which fails the work at its end. Returns its error."""
        self.fail(error := Doubt(self.doubts.note(kind, text, place)))
        return error

    def doubt(self, kind: str, text: str, *, place: str | None = None) -> NoReturn:
        """Reports a violation, and raises its error."""
        raise self.note_doubt(kind, text, place=place)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Makes this the current work."""
        token, self.is_open = current.set(self), True
        try:
            yield
        finally:
            self.is_open = False
            current.reset(token)


def current_work() -> WorkState | None:
    """Returns the work that is running in this context."""
    work = current.get()
    return work if work is not None and work.is_open else None


@contextlib.contextmanager
def beside_work() -> Iterator[None]:
    """Surrounds statements that are meant to commit by themselves."""
    token = current.set(None)
    try:
        yield
    finally:
        current.reset(token)
