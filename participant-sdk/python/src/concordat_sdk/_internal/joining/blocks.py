"""What `transaction()` returns: a context manager that also works as a decorator."""

from __future__ import annotations

import functools
import inspect
import sys
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from contextlib import AbstractAsyncContextManager
from typing import Any, Generic, ParamSpec, TypeVar

from concordat_sdk._internal.inner.statements import checked_level
from concordat_sdk._internal.joining.member import Member
from concordat_sdk._internal.shared.concurrency import Blocking, run

P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")


class _Block(Generic[T]):
    def __init__(
        self,
        member: Callable[[], Member],
        timeout: float | None,
        metadata: Mapping[str, str] | None,
        isolation: str | None = None,
    ) -> None:
        self._member = member
        self._options = timeout, metadata, checked_level(isolation)
        self._entered: AbstractAsyncContextManager[T] | None = None

    def _new(self, function: str) -> AbstractAsyncContextManager[T]:
        return self._member().transaction(function, *self._options)

    def _enter(self) -> Coroutine[Any, Any, T]:
        if self._entered is not None:
            raise RuntimeError("this block has been used: call transaction() for each `with`")
        self._entered = self._new(sys._getframe(2).f_code.co_qualname)
        return self._entered.__aenter__()

    async def _exit(self, *error: Any) -> None:
        if self._entered is not None:
            await self._entered.__aexit__(*error)


class TransactionBlock(_Block[T]):
    """A joined transaction, for `with` or as the decorator of a `def` function."""

    def __enter__(self) -> T:
        return run(self._enter())

    def __exit__(self, *error: object) -> None:
        run(self._exit(*error))

    def __call__(self, function: Callable[P, R]) -> Callable[P, R]:
        """Runs each call of the function in a transaction. Raises TypeError if its body would run after the call."""
        kinds = (inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction)
        if any(is_kind(function) for is_kind in kinds):
            raise TypeError("a blocking transaction() decorates neither `async def` nor generators")

        @functools.wraps(function)
        def call(*arguments: P.args, **options: P.kwargs) -> R:
            with Blocking(self._new(call.__qualname__)):
                return function(*arguments, **options)

        return call


class AsyncTransactionBlock(_Block[T]):
    """A joined transaction, for `async with` or as the decorator of an `async def` function."""

    async def __aenter__(self) -> T:
        return await self._enter()

    async def __aexit__(self, *error: object) -> None:
        await self._exit(*error)

    def __call__(self, function: Callable[P, Awaitable[R]]) -> Callable[P, Coroutine[Any, Any, R]]:
        """Runs each call of the function in a transaction."""

        @functools.wraps(function)
        async def call(*arguments: P.args, **options: P.kwargs) -> R:
            async with self._new(call.__qualname__):
                return await function(*arguments, **options)

        return call
