"""Sends the package's own statements straight to the driver, so that the state of an ORM cannot hold them back."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from typing import Any, Protocol, Self

from concordat_sdk._internal.mysql.commits import allow_several_statements
from concordat_sdk.store import DecisionConnection, Value

Rows = list[list[Any]]


class Link(DecisionConnection, Protocol):
    """A connection to MySQL. `close` must end its session. All methods may be coroutines."""

    def rows(self, sql: str, values: Sequence[Value] = ()) -> Any:
        """Runs one statement, and returns the rows of its first result."""


class DriverLink:
    """A link on a DB-API connection."""

    _takes_several = False  # statements in one message

    def __init__(self, driver: Any) -> None:
        self._driver = driver

    def _for_decisions(self) -> Self:
        """Call it only for a connection that the application never gets."""
        allow_several_statements(getattr(self._driver, "driver_connection", self._driver))
        self._takes_several = True
        return self

    def _last_value(self, statements: Sequence[str]) -> Any:
        """The asynchronous adapters of SQLAlchemy do not tell whether another result follows, so this counts them."""
        cursor = self._driver.cursor()
        cursor.execute("; ".join(statements))
        for _ in statements[1:]:
            if cursor.description:
                cursor.fetchall()
            cursor.nextset()
        rows = cursor.fetchall()
        cursor.close()
        return next(iter(rows[0].values() if isinstance(rows[0], Mapping) else rows[0])) if rows else None

    def rows(self, sql: str, values: Sequence[Value] = ()) -> Rows:
        """Runs one statement, and returns the rows of its first result."""
        cursor = self._driver.cursor()
        cursor.execute(sql, tuple(values) or None)
        rows = cursor.fetchall() if cursor.description else ()
        while cursor.nextset():  # a CALL ends with a result of its own
            pass
        cursor.close()
        return [list(map(_decoded, row.values() if isinstance(row, Mapping) else row)) for row in rows]

    def query(self, sql: str, values: Sequence[Value]) -> Any:
        """Runs one statement, and returns the first value."""
        rows = self.rows(sql, values)
        return rows[0][0] if rows else None

    def close(self) -> None:
        """Ends the session."""
        with contextlib.suppress(Exception):  # the drivers reject a second close
            self._driver.close()


def _decoded(cell: Any) -> Any:
    return cell.decode(errors="replace") if isinstance(cell, bytes | bytearray) else cell
