"""The driver's connections under SQLAlchemy: the lent one of a branch, and the watched ones beside it."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterator
from typing import Any

import sqlalchemy as sa
from sqlalchemy.engine.default import DefaultExecutionContext
from sqlalchemy.orm import Session

from concordat_sdk._internal.inner import own_rows
from concordat_sdk._internal.inner.borrower import Borrower
from concordat_sdk._internal.inner.bystander import Bystander
from concordat_sdk._internal.inner.proxies import (
    Drive,
    Driven,
    LentConnection,
    ObservedCursor,
    Transparent,
    WatchedConnection,
    first_value,
)
from concordat_sdk._internal.inner.server import Query
from concordat_sdk._internal.inner.work_state import WorkState, current_work
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.gate import is_in_transaction
from concordat_sdk.errors import Unavailable

_OLDER = ". If the connection is an older session's, commit or close the session before the transaction begins"


class _Lent(LentConnection):
    """Stands for a connection of the pool. Only the work's own handle returns it there."""

    __slots__ = ()

    def close(self) -> None:
        if self._observer.is_root:
            self._target.close()
        else:
            self.rollback()

    def _close_special(self, **options: Any) -> None:
        if self._observer.is_root:
            self._target._close_special(**options)

    def invalidate(self, *arguments: Any, **options: Any) -> None:
        if not self._observer.is_root:
            self._observer.inner.lose(Unavailable("the connection of the work is broken"))
        self._target.invalidate(*arguments, **options)

    def _can_send(self) -> bool:
        return self._drive is run or sa.util.concurrency.in_greenlet()


def lent(engine: sa.Engine, driver: Any, borrower: Borrower) -> Any:
    """Returns what a Connection takes for a connection of the pool."""
    return _Lent(driver, borrower, drive_of(engine))


def is_lent(connection: sa.Connection) -> bool:
    """Tells whether the connection reports to inner transactions."""
    return type(connection._dbapi_connection) is _Lent  # type: ignore[comparison-overlap]


def unlent(connection: sa.Connection) -> Any:
    """Returns the pool's connection."""
    driver: Any = connection._dbapi_connection
    return driver._target if is_lent(connection) else driver


def drive_of(engine: sa.Engine) -> Drive:
    """With an asynchronous driver, blocking code runs in a greenlet."""
    return sa.util.await_only if engine.dialect.is_async else run


def query_of(engine: sa.Engine, driver: Any) -> Query:
    """Returns the function that sends SQL on a connection of the pool, past all listeners."""

    def send(sql: str) -> Any:
        if engine.dialect.driver != "asyncpg" or (";" not in sql and sql.startswith("SELECT")):
            return first_value(driver, sql)
        adapted = driver.dbapi_connection
        try:
            return adapted.run_async(lambda connection: connection.execute(sql))  # a prepared statement holds only one
        except Exception as error:  # noqa: BLE001 - it is raised as an error of the DB-API
            adapted._handle_exception(error)

    async def query(sql: str) -> Any:
        return await sa.util.greenlet_spawn(send, sql) if engine.dialect.is_async else send(sql)

    return query


@contextlib.contextmanager
def reporting(connection: sa.Connection, borrower: Borrower) -> Iterator[None]:
    """Makes the work's own connection report to the borrower during the block."""
    driver = connection._dbapi_connection
    connection._dbapi_connection = lent(connection.engine, driver, borrower)
    try:
        yield
    finally:
        if is_lent(connection):
            connection._dbapi_connection = driver


@contextlib.contextmanager
def block_of_handle(session: Session, borrower: Borrower, drive: Drive, *, may_fail: bool) -> Iterator[None]:
    """An inner transaction in the work's own session. To go on after an error, it needs the session's savepoint."""
    session.flush()
    with session.begin_nested() if may_fail else contextlib.nullcontext():
        session.connection()
        with Driven(borrower.nested(has_outer_savepoint=may_fail), drive):
            yield
            session.flush()


@functools.cache
def watch_engines() -> None:
    """Watches the connections that work opens beside its own, and the cursors of older connections."""
    connect, create = sa.Engine.raw_connection, DefaultExecutionContext.create_cursor

    @functools.wraps(connect)
    def raw_connection(engine: sa.Engine) -> Any:
        driver = connect(engine)
        if current_work() is None:
            return driver
        return WatchedConnection(driver, _bystander(engine, driver), drive_of(engine))

    @functools.wraps(create)
    def create_cursor(context: DefaultExecutionContext) -> Any:
        cursor, work = create(context), current_work()
        if not (_has_lent(work, context.root_connection.engine) if work else own_rows.is_limited()):
            return cursor
        engine, driver = context.root_connection.engine, context.root_connection._dbapi_connection
        is_of_dialect = type(driver).__name__ == "_AdhocProxiedConnection"  # an engine reads the server's version
        if is_of_dialect or issubclass(type(driver), Transparent):
            return cursor
        return ObservedCursor(cursor, _bystander(engine, driver, _OLDER), drive_of(engine))

    DefaultExecutionContext.create_cursor = create_cursor  # type: ignore[method-assign,assignment]
    sa.Engine.raw_connection = raw_connection  # type: ignore[method-assign,assignment]


def _has_lent(work: WorkState, engine: sa.Engine) -> bool:
    """Otherwise the work's own connection would look like an older one."""
    return bool(work.inner and work.inner.is_lent) or any(one.database == database_of(engine) for one in work.others)


def database_of(engine: sa.Engine) -> object:
    """Blocking code cannot ask a connection of an asynchronous engine, so such engines differ."""
    return engine.url.host, engine.url.port, engine.url.database, engine.dialect.is_async


def _bystander(engine: sa.Engine, driver: Any, remedy: str = "") -> Bystander:
    async def query(sql: str) -> Any:
        if engine.dialect.is_async:
            return await sa.util.greenlet_spawn(first_value, driver, sql)
        return first_value(driver, sql)

    def is_bare() -> bool:
        if get_autocommit := getattr(driver.driver_connection, "get_autocommit", None):  # MySQL
            return bool(get_autocommit())
        has_autocommit = getattr(driver.dbapi_connection, "autocommit", False) is True
        return has_autocommit and not is_in_transaction(driver.driver_connection)

    return Bystander(engine.dialect.name, query, is_bare, database_of(engine), remedy)
