"""A store on PyMySQL or mysqlclient."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext, suppress
from typing import Any, cast

from concordat_sdk._internal.inner.borrower import Borrower, new_block
from concordat_sdk._internal.inner.bystander import Bystander
from concordat_sdk._internal.inner.proxies import Driven, ObservedCursor, Transparent, WatchedConnection
from concordat_sdk._internal.mysql.driver import DriverLink
from concordat_sdk._internal.mysql.gate import MysqlGate
from concordat_sdk._internal.mysql.pool import Pool
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.gate import Gate
from concordat_sdk._internal.shared.stores import silence
from concordat_sdk.errors import WorkEnded, is_connection_lost, is_of_mysql_driver
from concordat_sdk.store import Value

NOT_NEW = "`connect` must open a new connection of PyMySQL or mysqlclient: do not pass a pool or a shared connection"
ENDING_METHODS = ("autocommit", "begin", "change_user", "close", "commit", "connect", "ping", "rollback", "select_db")
OWNED = "_concordat_owned"  # the attribute of a connection that `connect` has returned before


class MySQLStore:
    """Runs the work on connections of PyMySQL or mysqlclient. The function gets the connection.

    `connect` opens a new connection. The store keeps up to `pool_size` of them for the work, which waits `pool_timeout`
    seconds for one. It opens others for decisions.

    `connect` must not borrow from another pool. The application can use this one through `transaction()`.
    """

    def __init__(self, connect: Callable[[], Any], *, pool_size: int = 16, pool_timeout: float = 5) -> None:
        if not callable(connect):
            raise TypeError(NOT_NEW)
        self._connect = connect
        self._pool = Pool(self._open, pool_size, pool_timeout)

    def transaction(self) -> AbstractContextManager[Any]:
        """Lends a connection. Commits at the end of the block, or rolls back after an error."""
        return _watched(self._pool)

    def _concordat_begin(
        self, begin: Callable[[DriverLink], None], is_clean: Callable[[], bool]
    ) -> AbstractContextManager[Any]:
        return self._pool._lend(lambda connection: begin(DriverLink(connection)), is_clean)

    def close(self) -> None:
        """Closes the connections of the pool that are not in use."""
        self._pool.close_idle()

    def query(self, sql: str, values: Sequence[Value], tx: Any) -> Any:
        """Runs a statement in `tx` or in a transaction of its own, and returns the first value."""
        with self.transaction() if tx is None else nullcontext(tx) as connection:
            return DriverLink(connection).query(sql, values)

    def is_lost(self, error: BaseException) -> bool:
        """Tells whether the connection broke."""
        return is_connection_lost(error, without_state=False)

    def is_mysql(self) -> bool:
        """Returns True, also for MariaDB."""
        return True

    def hold_connection(self, tx: Any) -> AbstractContextManager[DriverLink]:
        """Yields the link for the package's own statements."""
        return nullcontext(DriverLink(_unwatched(tx)))

    def has_autocommit(self, tx: Any) -> bool:
        """Tells whether a statement on `tx` may commit by itself."""
        return not hasattr(tx, "get_autocommit") or bool(tx.get_autocommit())

    def discard_connection(self, tx: Any) -> None:
        """Closes the connection of a failed transaction."""
        DriverLink(tx).close()

    @contextmanager
    def guard_work(self, tx: Any, _branch: object) -> Iterator[Any]:
        """Yields a proxy of the connection that stops working with the function, and so do its cursors."""
        gate, inner = MysqlGate(), cast("Any", _branch)._state._inner
        tx, inner.database = _unwatched(tx), self._pool

        @contextmanager
        def block(admits_guests: bool) -> Iterator[Any]:
            borrower = new_block(inner, admits_guests)
            with Driven(borrower.transaction()):
                yield _Connection(tx, borrower)

        inner.lend(gate, block)
        with gate.function(), closing(gate):
            yield _Connection(tx, Borrower(inner, is_root=True))

    def open_decision_connection(self) -> DriverLink:
        """Opens a connection that never does any work."""
        connection = self._open()
        silence.limit(connection)
        connection.autocommit(True)
        return DriverLink(connection)._for_decisions()

    def pool_limit(self) -> int:
        """Returns the size of the pool."""
        return self._pool.size

    def _open(self) -> Any:
        """MySQL can crash if one connection does both work and decisions."""
        connection = self._connect()
        if not is_of_mysql_driver(connection) or hasattr(connection, OWNED):
            raise TypeError(NOT_NEW)
        setattr(connection, OWNED, True)
        return connection


class _Connection(Transparent):
    """Stops working with the function. Only a block of `local_transaction()` can commit and roll back."""

    __slots__ = ()

    def __getattr__(self, name: str) -> Any:
        borrower: Borrower = self._observer
        borrower.inner.gate.require_open()
        value = getattr(self._target, name)
        if name in ("commit", "rollback") and not borrower.is_root:
            return lambda: run(borrower.end(commits=name == "commit"))
        if name in ENDING_METHODS:
            return functools.partial(_refuse, name)
        return functools.partial(self._query, value) if name == "query" else value

    def __setattr__(self, name: str, value: Any) -> None:
        self._observer.inner.gate.require_open()
        setattr(self._target, name, value)

    def cursor(self, *arguments: Any, **options: Any) -> _Cursor:
        self._observer.inner.gate.require_open()
        return _Cursor(self._target.cursor(*arguments, **options), self._observer, owner=self)

    def _query(self, query: Callable[..., Any], sql: object, *arguments: Any, **options: Any) -> Any:
        with Driven(self._observer.sending(sql)) as is_sent:
            return query(sql, *arguments, **options) if is_sent else 0


class _Cursor(ObservedCursor):
    """It does not touch a connection that has returned to the pool."""

    __slots__ = ()

    def __getattr__(self, name: str) -> Any:
        self._observer.inner.gate.require_open()
        return super().__getattr__(name)

    def __iter__(self) -> Iterator[Any]:
        return self

    def __next__(self) -> Any:
        return next(iter(self.fetchone, None))

    def __exit__(self, *_: object) -> None:
        with suppress(WorkEnded):
            self.close()

    def _call_alone(self, function: Callable[..., Any], *arguments: Any) -> Any:
        with Gate.statement(self._observer.inner.gate):
            return super()._call_alone(function, *arguments)


@contextmanager
def _watched(pool: Pool) -> Iterator[Any]:
    with pool.transaction() as connection:

        async def query(sql: str) -> Any:
            return DriverLink(connection).query(sql, ())

        yield WatchedConnection(connection, Bystander("mysql", query, connection.get_autocommit, pool))


def _unwatched(connection: Any) -> Any:
    return connection._target if type(connection) is WatchedConnection else connection


def _refuse(method: str, *_arguments: object, **_options: object) -> None:
    raise WorkEnded(f"the work must not call {method}(), because the package manages its connection and transaction")
