"""Reports the statements of psycopg: those of a lent connection, and those of the pool's other connections."""

from __future__ import annotations

import contextlib
import functools
import sys
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

from psycopg import ProgrammingError

from concordat_sdk._internal.inner.borrower import Borrower
from concordat_sdk._internal.inner.bystander import Bystander
from concordat_sdk._internal.inner.proxies import Driven, ObservedCursor
from concordat_sdk._internal.inner.statements import CURSOR, OPAQUE
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.gate import ENDED, is_in_transaction
from concordat_sdk.errors import WorkEnded

BORROWER = "concordat_borrower"  # the attribute of a handle
WATCHED = "concordat_watched"  # the attribute of a watched pool, and that of a connection with its attributes


def handle_of(connection: Any, borrower: Borrower) -> Any:
    """Returns a twin of the connection that stops working with the function, and so do its cursors."""
    handle: Any = object.__new__(_handle_class(type(connection)))  # type: ignore[arg-type]
    handle.__dict__, handle.concordat_borrower = connection.__dict__, borrower
    return handle


@functools.cache
def _handle_class(base: type) -> type:
    """A handle shares the attributes of its connection. Every statement of psycopg passes through `wait`."""

    class Handle(base):  # type: ignore[misc]
        __slots__ = (BORROWER,)
        concordat_borrower: Borrower

        @property
        def lock(self) -> contextlib.nullcontext[None]:
            """Statements take turns instead, and the library's own need the connection's lock meanwhile."""
            return contextlib.nullcontext()

        def cursor(self, *arguments: Any, **options: Any) -> Any:
            return ObservedCursor(super().cursor(*arguments, **options), self.concordat_borrower)

        def wait(self, *arguments: Any, **options: Any) -> Any:
            borrower = self.concordat_borrower
            is_observed = borrower.inner.is_sending or borrower.is_copying  # a COPY may have a thread that writes
            with contextlib.nullcontext() if is_observed else Driven(borrower.running(OPAQUE)):
                return super().wait(*arguments, **options)

        def transaction(self, *arguments: Any, **options: Any) -> Any:
            manager = super().transaction(*arguments, **options)
            return manager if self._pipeline else _block(manager, self.concordat_borrower)

        @contextlib.contextmanager
        def pipeline(self) -> Iterator[Any]:
            with Driven(self.concordat_borrower.running(CURSOR)), super().pipeline() as pipeline:
                yield pipeline

        def commit(self) -> None:
            _forbid("commit", self.concordat_borrower)

        def rollback(self) -> None:
            _forbid("rollback", self.concordat_borrower)

        def close(self) -> None:
            raise WorkEnded(ENDED)

        def __del__(self) -> None:
            """The connection stays open, so psycopg must not warn."""

    return Handle


def _forbid(method: str, borrower: Borrower) -> NoReturn:
    """Raises what psycopg raises inside its own `transaction()`."""
    borrower.inner.gate.require_open()
    raise ProgrammingError(f"Explicit {method}() forbidden within a Transaction context.")


@contextlib.contextmanager
def _block(manager: Any, borrower: Borrower) -> Iterator[Any]:
    """A savepoint of psycopg. On the work's own handle, the outermost one is an inner transaction."""

    def send(verb: str, function: Callable[..., Any], *arguments: Any) -> Any:
        with Driven(borrower.sending(f"{verb} concordat_block_{id(manager)}")):
            return function(*arguments)

    is_outermost = borrower.tx is None and borrower.is_root
    block = send("SAVEPOINT", manager.__enter__)
    try:
        with Driven(borrower.nested(has_outer_savepoint=True)):
            yield block
            if block.force_rollback and is_outermost:
                run(borrower.end(commits=False))
    except BaseException:
        error = sys.exc_info()
        with contextlib.suppress(Exception):  # the first error counts
            if send("ROLLBACK TO", manager.__exit__, *error):
                return
        raise
    send("ROLLBACK TO" if block.force_rollback else "RELEASE", manager.__exit__, None, None, None)


def watch_pool(pool: Any, query: Callable[[Any, str], Any]) -> None:
    """Makes the pool watch each connection that it lends, because work may use one that was taken before it began."""
    if WATCHED in vars(pool):
        return
    getconn, putconn = pool.getconn, pool.putconn

    def get(*arguments: Any, **options: Any) -> Any:
        connection = getconn(*arguments, **options)
        _watch(connection, query, pool)
        return connection

    def put(conn: Any) -> None:
        unwatch(conn)
        putconn(conn)

    vars(pool).update({"getconn": get, "putconn": put, WATCHED: True})


def unwatch(connection: Any) -> None:
    """Takes a connection, or a wrapper of one."""
    if members := getattr(connection, WATCHED, None):
        del members["cursor"], members[WATCHED]


def _watch(connection: Any, query: Callable[[Any, str], Any], pool: Any) -> None:
    async def send(sql: str) -> Any:
        return query(connection, sql)

    def cursor(*arguments: Any, **options: Any) -> ObservedCursor:
        return ObservedCursor(create(*arguments, **options), bystander)

    create = connection.cursor
    bystander = Bystander("postgresql", send, lambda: connection.autocommit and not is_in_transaction(connection), pool)
    vars(connection).update({"cursor": cursor, WATCHED: vars(connection)})
