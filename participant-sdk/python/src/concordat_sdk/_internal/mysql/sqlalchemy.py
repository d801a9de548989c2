"""The links of both SQLAlchemy stores. With an asynchronous driver their statements must run in a greenlet."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence
from typing import NoReturn, Self

import sqlalchemy as sa

from concordat_sdk._internal.mysql.driver import DriverLink, Rows
from concordat_sdk._internal.shared.gate import ENDED
from concordat_sdk.errors import Unavailable, WorkEnded
from concordat_sdk.store import Value

DRIVERS = ("pymysql", "mysqldb", "aiomysql", "asyncmy")


class ConnectionLink(DriverLink):
    """Stays with the present session of a Connection, even if that reconnects. `close` ends the session."""

    def __init__(self, connection: sa.Connection, close: Callable[[], None]) -> None:
        super().__init__(connection.connection)
        self._close = close

    def rows(self, sql: str, values: Sequence[Value] = ()) -> Rows:
        if not self._driver.is_valid:
            raise Unavailable("the connection is broken")
        return super().rows(sql, values)

    def close(self) -> None:
        self._close()


class HeldConnection(ConnectionLink):
    """The connection of the work.

    A session rolls back after a failed flush, and can then return its connection to the pool. Inside XA the server
    rejects that rollback. So the rollback is only noted, and the package sends the right one later.
    """

    def __init__(self, connection: sa.Connection) -> None:
        super().__init__(connection, connection.invalidate)
        self._connection = connection
        self._has_ended = False

    def is_in_transaction(self) -> bool:
        """Tells whether the session has left the transaction alone."""
        return not self._has_ended

    @contextlib.contextmanager
    def holding(self) -> Iterator[Self]:
        """Keeps the Connection from committing, rolling back and closing."""
        methods = {"_commit_impl": self._refuse, "_rollback_impl": self._note_end, "close": self._note_end}
        vars(self._connection).update(methods)
        try:
            yield self
        finally:
            for name in methods:
                delattr(self._connection, name)

    def _note_end(self) -> None:
        self._has_ended = True

    def _refuse(self) -> NoReturn:
        self._note_end()
        raise WorkEnded(ENDED)
