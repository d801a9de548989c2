"""Reports the statements of asyncpg: those of a lent connection, and those of the pool's other connections."""

from __future__ import annotations

import functools
import inspect
from collections.abc import AsyncIterator, Callable, Coroutine, Generator
from typing import Any

import asyncpg  # type: ignore[import-untyped]
from asyncpg.prepared_stmt import PreparedStatement  # type: ignore[import-untyped]

from concordat_sdk._internal.inner.borrower import Borrower
from concordat_sdk._internal.inner.bystander import Bystander, is_watching
from concordat_sdk._internal.inner.messages import UNGUARDED
from concordat_sdk._internal.inner.proxies import Transparent
from concordat_sdk._internal.inner.statements import OPAQUE, checked_level
from concordat_sdk._internal.inner.work_state import current_work

WITH_TEXT = ("execute", "executemany", "fetch", "fetchmany", "fetchrow", "fetchval", "copy_from_query")
COPIES = ("copy_to_table", "copy_records_to_table")
ORIGINAL = "concordat_original"  # the attribute of a watching class that has its base


class Handle(Transparent):
    """A connection, or a prepared statement with the text `sql`. It stops working with the function."""

    __slots__ = ("_sql",)

    def __init__(self, target: Any, borrower: Borrower, sql: str | None = None) -> None:
        super().__init__(target, borrower, _sql=sql)

    def __getattr__(self, name: str) -> Any:
        self._observer.inner.gate.require_open()
        value = getattr(self._target, name)
        return functools.partial(self._call, name, value) if inspect.ismethod(value) else value

    def __setattr__(self, name: str, value: Any) -> None:
        self._observer.inner.gate.require_open()
        setattr(self._target, name, value)

    def _call(self, name: str, method: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
        borrower: Borrower = self._observer
        borrower.inner.gate.require_open()
        result = method(*arguments, **options)
        given = (self._sql, *arguments) if self._sql else arguments or (_text((), options),)
        if name == "transaction":
            return _Transaction(result, borrower, self._target, options)
        if name == "cursor":
            borrower.inner.gate.require_transaction()
            return _Cursors(result, borrower, given)
        return self._send(name, result, given) if inspect.iscoroutine(result) else result

    async def _send(self, name: str, query: Coroutine[Any, Any, Any], given: tuple[Any, ...]) -> Any:
        borrower: Borrower = self._observer
        sql = given[0] if name in WITH_TEXT else "COPY FROM" if name in COPIES else None
        try:
            async with borrower.sending(sql, given[1:]) if sql else borrower.running(OPAQUE) as is_sent:
                result = await query if is_sent else "SET" if name == "execute" else None
        finally:
            query.close()  # it may not have been sent
        return Handle(result, borrower, given[0]) if isinstance(result, PreparedStatement) else result


class _Cursors(Transparent):
    __slots__ = ("_given",)

    def __init__(self, factory: Any, borrower: Borrower, given: tuple[Any, ...]) -> None:
        super().__init__(factory, borrower, _given=given)

    def __await__(self) -> Generator[Any, None, Any]:
        return self._start(lambda: self._target).__await__()

    async def __aiter__(self) -> AsyncIterator[Any]:
        rows = aiter(self._target)
        row = await self._start(lambda: anext(rows, None))
        while row is not None:
            yield row
            async with self._observer.running(OPAQUE):
                row = await anext(rows, None)

    async def _start(self, start: Callable[[], Any]) -> Any:
        async with self._observer.sending(self._given[0], self._given[1:], opens_cursor=True):
            return await start()


class _Transaction(Transparent):
    """A savepoint of asyncpg. On the work's own handle, the outermost one is an inner transaction."""

    __slots__ = ("_connection", "_is_outermost", "_options")

    def __init__(self, target: Any, borrower: Borrower, connection: Any, options: dict[str, Any]) -> None:
        super().__init__(target, borrower, _connection=connection, _options=options, _is_outermost=False)

    async def start(self) -> None:
        borrower: Borrower = self._observer
        if is_outermost := borrower.is_root and borrower.tx is None:  # asyncpg would reject a weaker level
            object.__setattr__(self, "_target", self._connection.transaction())
            object.__setattr__(self, "_is_outermost", True)
        await self._send("SAVEPOINT", self._target.start)
        if is_outermost:
            tx = borrower.begin(has_outer_savepoint=True)
            tx.level = checked_level(self._options.get("isolation"))
            tx.is_read_only = bool(self._options.get("readonly"))

    async def commit(self) -> None:
        try:
            await self._end(commits=True)
        except Exception:
            await self.rollback()
            raise
        await self._send("RELEASE", self._target.commit)

    async def rollback(self) -> None:
        await self._end(commits=False)
        await self._send("ROLLBACK TO", self._target.rollback)

    async def __aenter__(self) -> None:
        await self.start()

    async def __aexit__(self, kind: object, *_: object) -> None:
        if kind is not GeneratorExit:
            await (self.rollback() if kind else self.commit())

    async def _end(self, *, commits: bool) -> None:
        if self._is_outermost:
            object.__setattr__(self, "_is_outermost", False)
            await self._observer.end(commits=commits)

    async def _send(self, verb: str, send: Callable[[], Any]) -> None:
        async with self._observer.sending(f"{verb} concordat_block_{id(self)}"):
            await send()


def watch_pool(pool: Any) -> None:
    """Makes the pool watch each connection that it lends. Its objects have no attributes to replace."""
    if issubclass(type(pool), asyncpg.Pool) and not hasattr(type(pool), ORIGINAL):
        pool.__class__ = _watching_pool(type(pool))  # type: ignore[arg-type]


def unwatch(connection: Any) -> None:
    """Takes what the pool has lent."""
    if original := getattr(type(getattr(connection, "_con", None)), ORIGINAL, None):
        connection._con.__class__ = original


@functools.cache
def _watching_pool(base: Any) -> type:
    async def acquire(pool: Any, *arguments: Any, **options: Any) -> Any:
        proxy = await base._acquire(pool, *arguments, **options)
        proxy._con.__class__ = _watched_connection(type(proxy._con))  # type: ignore[arg-type]
        return proxy

    async def release(pool: Any, connection: Any, **options: Any) -> Any:
        unwatch(connection)
        return await base.release(pool, connection, **options)

    return type(base.__name__, (base,), {"__slots__": (), ORIGINAL: base, "_acquire": acquire, "release": release})


@functools.cache
def _watched_connection(base: Any) -> type:
    def bystander_of(connection: Any) -> Bystander:
        pool = getattr(getattr(connection._proxy, "_holder", None), "_pool", None)
        query = functools.partial(base.execute, connection)
        return Bystander("postgresql", query, lambda: not connection.is_in_transaction(), pool)

    def watched(name: str) -> Callable[..., Any]:
        async def call(connection: Any, *arguments: Any, **options: Any) -> Any:
            if not is_watching():
                return await getattr(base, name)(connection, *arguments, **options)
            async with bystander_of(connection).sending("COPY FROM" if name in COPIES else _text(arguments, options)):
                return await getattr(base, name)(connection, *arguments, **options)

        return call

    async def prepare(connection: Any, *arguments: Any, **options: Any) -> Any:
        prepared = await base.prepare(connection, *arguments, **options)
        return _WatchedStatement(prepared, bystander_of(connection))

    def cursor(connection: Any, *arguments: Any, **options: Any) -> Any:
        _refuse_cursor()
        return base.cursor(connection, *arguments, **options)

    members = {name: watched(name) for name in (*WITH_TEXT, *COPIES) if hasattr(base, name)}
    members |= {"prepare": prepare, "cursor": cursor}
    created: type = type(base)(base.__name__, (base,), {"__slots__": (), ORIGINAL: base, **members})
    return created


class _WatchedStatement(Transparent):
    __slots__ = ()

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._target, name)
        if name == "cursor":
            _refuse_cursor()
        return functools.partial(self._send, value) if name in (*WITH_TEXT, "explain") else value

    async def _send(self, method: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
        async with self._observer.sending(self._target.get_query()):
            return await method(*arguments, **options)


def _text(arguments: tuple[Any, ...], options: dict[str, Any]) -> object:
    return arguments[0] if arguments else options.get("query", options.get("command"))


def _refuse_cursor() -> None:
    """A cursor runs its query while it fetches, where nothing keeps it from writing."""
    if work := current_work():
        work.doubt("bypass", UNGUARDED)
