"""A store on psycopg 3."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from typing import Any

import psycopg

from concordat_sdk.store import Value, is_connection_lost

Connection = psycopg.Connection[Any]


class PsycopgStore:
    """`connect` lends a connection for a block.

    It is that of psycopg_pool.ConnectionPool, or `lambda: psycopg.connect(url)`.
    """

    def __init__(self, connect: Callable[[], AbstractContextManager[Connection]]) -> None:
        self._connect = connect

    @contextmanager
    def transaction(self) -> Iterator[Connection]:
        with self._connect() as connection, connection.transaction():
            yield connection

    def query(self, sql: str, values: Sequence[Value], tx: Connection | None) -> Any:
        if tx is not None:
            return _run(tx, sql, values)
        with self._connect() as connection:
            before = connection.autocommit
            connection.autocommit = True
            try:
                return _run(connection, sql, values)
            finally:
                if not connection.closed:
                    connection.autocommit = before

    def is_lost(self, error: BaseException) -> bool:
        return isinstance(error, psycopg.OperationalError | psycopg.InterfaceError) and is_connection_lost(
            error, without_state=True
        )


def _run(connection: Connection, sql: str, values: Sequence[Value]) -> Any:
    done = connection.execute(sql.encode(), tuple(values) or None)  # as bytes it need not be a literal
    row = done.fetchone() if done.description else None
    return row[0] if row else None
