"""Runs a context manager in a context of its own, so that its block does not see the variables that it sets."""

from __future__ import annotations

import contextvars
import types
from collections.abc import Callable, Coroutine, Generator
from contextlib import AbstractAsyncContextManager
from typing import Any, Generic, TypeVar

T = TypeVar("T")


class InPrivateContext(Generic[T]):
    """The block may end in another context than it has begun in, as a dependency of FastAPI does."""

    def __init__(self, manager: AbstractAsyncContextManager[T]) -> None:
        self._manager = manager
        self._context = contextvars.copy_context()

    async def __aenter__(self) -> T:
        entered: T = await _within(self._context, self._manager.__aenter__())
        return entered

    async def __aexit__(self, *error: Any) -> None:  # noqa: PYI036 - they are only passed on
        await _within(self._context, self._manager.__aexit__(*error))


@types.coroutine
def _within(context: contextvars.Context, coroutine: Coroutine[Any, Any, Any]) -> Generator[Any, Any, Any]:
    """A task could do this too, but blocking services have no loop."""
    resume: Callable[[Any], Any] = coroutine.send
    value: Any = None
    while True:
        try:
            awaited = context.run(resume, value)
        except StopIteration as end:
            return end.value
        try:
            resume, value = coroutine.send, (yield awaited)
        except BaseException as error:  # noqa: BLE001 - the coroutine gets it
            resume, value = coroutine.throw, error
