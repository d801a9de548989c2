"""Keeps the statements of a function inside its transaction. The stores build their handles on it."""

from __future__ import annotations

import asyncio
import contextlib
import threading
from collections.abc import Callable, Iterator
from typing import Any

from concordat_sdk.errors import Refused, TryLater, Unavailable, WorkEnded, message

ENDED = "the work has ended its transaction: it must neither commit nor roll back, nor go on after an error"
AUTOCOMMIT = "the connection of the work is in autocommit mode"
IDLE = 0  # libpq's status outside of a transaction


def is_in_transaction(connection: Any) -> bool:
    """Reads the state of a connection of psycopg, psycopg2 or asyncpg without a query. Other drivers give True."""
    if hasattr(connection, "is_in_transaction"):
        return bool(connection.is_in_transaction())
    return getattr(getattr(connection, "info", None), "transaction_status", None) != IDLE


def is_closed(connection: Any) -> bool:
    """Tells whether a connection of psycopg, psycopg2 or asyncpg is closed."""
    return bool(connection.is_closed() if hasattr(connection, "is_closed") else getattr(connection, "closed", False))


def _caller() -> object:
    try:
        return asyncio.current_task()
    except RuntimeError:
        return threading.current_thread()


class Gate:
    """Admits statements while the function runs and its transaction is open. Any thread may call it."""

    def __init__(self, in_transaction: Callable[[], bool], is_broken: Callable[[], bool]) -> None:
        self._in_transaction = in_transaction
        self._is_broken = is_broken
        self._changed = threading.Condition()
        self._is_closed = False
        self._admitted: object = None
        self._running = 0
        self._drained: asyncio.Event | None = None

    def require_open(self) -> None:
        """Raises WorkEnded after the function."""
        if self._excludes_caller():
            raise WorkEnded("the function of this branch has ended, so its handle takes no more statements")

    def _excludes_caller(self) -> bool:
        return self._is_closed and (self._admitted is None or self._admitted is not _caller())

    def require_transaction(self) -> None:
        """Raises Unavailable if the connection is broken, and WorkEnded if the transaction has ended."""
        if self._is_broken():
            raise Unavailable("the connection of the work is broken")
        if not self._in_transaction():
            raise WorkEnded(ENDED)

    def check_text(self, sql: object) -> None:
        """Raises WorkEnded for a statement that the server would wrongly accept. PostgreSQL has none."""

    @contextlib.contextmanager
    def statement(self) -> Iterator[None]:
        """Surrounds one statement of the function."""
        with self._changed:
            self.require_open()
            self.require_transaction()
            self._running += 1
        try:
            yield
        finally:
            with self._changed:
                self._running -= 1
                if self._is_closed:
                    self._changed.notify_all()
                if self._drained and not self._running:
                    self._drained.set()

    @contextlib.contextmanager
    def function(self) -> Iterator[None]:
        """Surrounds the function. An error on a broken connection becomes Unavailable."""
        if not self._is_broken() and not self._in_transaction():
            raise WorkEnded(AUTOCOMMIT)
        try:
            yield
        except Refused, TryLater:
            raise
        except Exception as error:
            if self._is_broken():
                raise Unavailable(message(error)) from error
            raise
        self.require_transaction()

    def close(self) -> None:
        """Rejects further statements, and waits for those that are under way."""
        with self._changed:
            self._is_closed = True
            self._changed.wait_for(lambda: not self._running)

    async def close_async(self) -> None:
        """Does the same as `close` in an event loop."""
        self._is_closed = True
        if self._running:
            self._drained = asyncio.Event()
            await self._drained.wait()

    def _forget_deadlock(self) -> None:
        """Hears that a new real transaction has begun."""

    def admit_caller(self) -> None:
        """Lets the calling thread or task pass the closed gate, for the ORM's work before the commit."""
        self._admitted = _caller()


class Proxy:
    """Stands for an object until the gate closes. It passes `isinstance` for the object's class."""

    __slots__ = ("__weakref__", "_gate", "_target")
    _gate: Gate
    _target: Any

    def __init__(self, target: Any, gate: Gate) -> None:
        object.__setattr__(self, "_target", target)
        object.__setattr__(self, "_gate", gate)

    def __getattr__(self, name: str) -> Any:
        self._gate.require_open()
        return getattr(self._target, name)

    def __setattr__(self, name: str, value: Any) -> None:
        self._gate.require_open()
        setattr(self._target, name, value)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        return self._target.__class__  # type: ignore[no-any-return]
