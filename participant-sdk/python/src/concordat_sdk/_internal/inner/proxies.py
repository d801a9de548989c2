"""Connections and cursors of the DB-API that report their statements to a Borrower or a Bystander."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Iterator
from contextlib import AbstractAsyncContextManager
from typing import Any, Protocol, Self

from concordat_sdk._internal.shared.concurrency import run

Drive = Callable[[Any], Any]  # finishes a coroutine in blocking code

_WITH_TEXT = ("execute", "executemany", "copy_expert")
_EXPOSING = (
    "dbapi_connection",
    "driver_connection",
    "execute",
    "lock",
    "pipeline",
    "query",
    "run_async",
    "transaction",
)
_WITHOUT_TEXT = {"callproc": "CALL", "copy_from": "COPY FROM", "copy_to": "COPY TO STDOUT"}


class Observer(Protocol):
    """A Borrower or a Bystander."""

    is_copying: bool

    def alone(self) -> AbstractAsyncContextManager[None]:
        """Returns the block around a call that may read further results."""

    def sending(self, sql: object, parameters: Any = None, *, opens_cursor: bool = False) -> Any:
        """Returns the block around a statement. It yields False if the statement must not be sent."""


class Driven:
    """Lets `with` use an asynchronous context manager that swallows no error."""

    def __init__(self, manager: AbstractAsyncContextManager[Any], drive: Drive = run) -> None:
        self._manager = manager
        self._drive = drive

    def __enter__(self) -> Any:
        return self._drive(self._manager.__aenter__())

    def __exit__(self, *error: Any) -> None:  # noqa: PYI036 - they are only passed on
        self._drive(self._manager.__aexit__(*error))


class Transparent:
    """Passes all that a subclass lacks on to its target, and passes `isinstance` for the target's class."""

    __slots__ = ("__weakref__", "_drive", "_observer", "_target")
    _target: Any
    _observer: Any
    _drive: Drive

    def __init__(self, target: Any, observer: Observer, drive: Drive = run, **slots: Any) -> None:
        for name, value in {"_target": target, "_observer": observer, "_drive": drive, **slots}.items():
            object.__setattr__(self, name, value)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._target, name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._target, name, value)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        return self._target.__class__  # type: ignore[no-any-return]


class ObservedConnection(Transparent):
    """A connection whose cursors are observed."""

    __slots__ = ()

    def cursor(self, *arguments: Any, **options: Any) -> Any:
        """Returns an observed cursor."""
        return ObservedCursor(self._target.cursor(*arguments, **options), self._observer, self._drive, owner=self)


class WatchedConnection(ObservedConnection):
    """Reports to a Bystander, also the statements that psycopg and the drivers for MySQL send without a cursor."""

    __slots__ = ()

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._target, name)
        if name in ("execute", "query"):
            return functools.partial(ObservedCursor(self._target, self._observer, self._drive)._execute, value)
        return value


class LentConnection(ObservedConnection):
    """Sends its COMMIT and ROLLBACK to a Borrower. Those of the work's own handle reach the driver, and fail it."""

    __slots__ = ()

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._target, name)
        if name in _EXPOSING and self._can_send():
            self._drive(self._observer.expose())
        elif name in _EXPOSING:
            self._observer.expose_now()
        return value

    def commit(self) -> None:
        """Commits the inner transaction."""
        self._end(self._target.commit, commits=True)

    def rollback(self) -> None:
        """Rolls the inner transaction back."""
        self._end(self._target.rollback, commits=False)

    def _end(self, really: Callable[[], None], *, commits: bool) -> None:
        if self._observer.is_root:
            really()
        elif self._observer.tx:
            self._drive(self._observer.end(commits=commits))

    def _can_send(self) -> bool:
        return True


class ObservedCursor(Transparent):
    """A cursor of any of the drivers. `owner` replaces its attribute `connection`."""

    __slots__ = ("_owner",)

    def __init__(self, target: Any, observer: Observer, drive: Drive = run, owner: Any = None) -> None:
        super().__init__(target, observer, drive, _owner=owner)

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._target, name)
        if name in _WITH_TEXT:
            return functools.partial(self._execute, value)
        if name in _WITHOUT_TEXT:
            return functools.partial(self._call, value, _WITHOUT_TEXT[name])
        if name in ("close", "nextset") and self._drive is run:
            return functools.partial(self._call_alone, value)
        if name in ("copy", "stream"):
            return functools.partial(self._copy if name == "copy" else self._stream, value)
        return self._owner if name == "connection" and self._owner is not None else value

    def __iter__(self) -> Iterator[Any]:
        rows: Iterator[Any] = iter(self._target)
        return rows

    def __next__(self) -> Any:
        return next(self._target)

    def __enter__(self) -> Self:
        self._target.__enter__()
        return self

    def __exit__(self, *error: object) -> Any:
        return self._call_alone(self._target.__exit__, *error)

    def _sending(self, arguments: tuple[Any, ...], options: dict[str, Any]) -> Driven:
        sql, parameters, *_ = *arguments, *options.values(), None, None
        if hasattr(sql, "as_string"):  # composed SQL of psycopg
            sql = sql.as_string(self._target)
        return Driven(self._observer.sending(sql, parameters, opens_cursor=_streams(self._target)), self._drive)

    def _execute(self, execute: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        with self._sending(arguments, options) as is_sent:
            result = execute(*arguments, **options) if is_sent else self._target
        return self if result is self._target else result

    def _call(self, function: Callable[..., Any], sql: str, *arguments: Any, **options: Any) -> Any:
        with self._sending((sql,), {}):
            return function(*arguments, **options)

    def _call_alone(self, function: Callable[..., Any], *arguments: Any) -> Any:
        with Driven(self._observer.alone(), self._drive):
            return function(*arguments)

    @contextlib.contextmanager
    def _copy(self, copy: Callable[..., Any], *arguments: Any, **options: Any) -> Iterator[Any]:
        with self._sending(arguments, options):
            self._observer.is_copying = True
            try:
                with copy(*arguments, **options) as copying:
                    yield copying
            finally:
                self._observer.is_copying = False

    def _stream(self, stream: Callable[..., Any], *arguments: Any, **options: Any) -> Iterator[Any]:
        with self._sending(arguments, options):
            yield from stream(*arguments, **options)


def _streams(cursor: Any) -> bool:
    """Tells whether the rows of a cursor stay at the server."""
    is_unbuffered = type(cursor).__name__.startswith("SS")
    return is_unbuffered or bool(getattr(cursor, "name", None) or getattr(cursor, "server_side", False))


def first_value(connection: Any, sql: str) -> Any:
    """Sends SQL without parameters on a connection of the DB-API, and returns the first value."""
    cursor = connection.cursor()
    try:
        cursor.execute(sql)
        row = cursor.fetchone() if cursor.description else None
    finally:
        cursor.close()
    return (next(iter(row.values())) if isinstance(row, dict) else row[0]) if row else None
