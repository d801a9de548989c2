"""What a part and a participant's function have in common: their doubts, and why they cannot commit."""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Iterator

from concordat_sdk._internal.inner.fallible_work import FallibleWork
from concordat_sdk._internal.inner.transactions import InnerTransactions
from concordat_sdk._internal.shared.doubts import Doubts

current: contextvars.ContextVar[WorkState | None] = contextvars.ContextVar("concordat_work", default=None)


class WorkState(FallibleWork):
    """Any thread may call it."""

    def __init__(self, doubts: Doubts) -> None:
        super().__init__(doubts)
        self.inner: InnerTransactions | None = None  # if the store lends its connection
        self.others: list[InnerTransactions] = []  # of its blocks in second databases
        self.fenced: set[str] = set()  # the names of locks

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
