"""Sends the record of a prepare, BEGIN and the claim in one message. A cursor of psycopg would send a BEGIN first."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

import psycopg
from psycopg import errors, generators
from psycopg.pq import ExecStatus

from concordat_sdk._internal.postgres.inner import literal
from concordat_sdk._internal.shared.gate import is_in_transaction
from concordat_sdk._internal.shared.stores.shortcuts import Begun, Select


def can_open(connection: Any) -> bool:
    """A wrapper or a subclass may add to each transaction, and an open one may have the application's settings."""
    is_plain = getattr(type(connection), "transaction", None) is psycopg.Connection.transaction
    return is_plain and not is_in_transaction(connection)


@contextlib.contextmanager
def opened(connection: psycopg.Connection[Any], entry: Select | None, claim: Select) -> Iterator[Begun]:
    """Commits at the end of the block, or rolls back. Both fail if the work has left a block of psycopg open."""
    recording = f"BEGIN; {_text(entry)}; COMMIT; " if entry else ""
    try:
        values = _send(connection, f"{recording}{_begin(connection)}; {_text(claim)}")
        yield Begun(connection, values[0] if entry else None, values[-1], rolls_back_lazily=True)
        connection.commit()
    except BaseException:
        try:
            connection.rollback()
        except psycopg.Error:
            connection.close()
        raise


def _text(select: Select) -> str:
    first, *parts = select.sql.rsplit("%s", len(select.values))
    return first + "".join(literal(value) + part for value, part in zip(select.values, parts, strict=True))


def _begin(connection: psycopg.Connection[Any]) -> str:
    level = connection.isolation_level
    words = (
        "BEGIN",
        f"ISOLATION LEVEL {level.name.replace('_', ' ')}" if level else None,
        {None: None, True: "READ ONLY", False: "READ WRITE"}[connection.read_only],
        {None: None, True: "DEFERRABLE", False: "NOT DEFERRABLE"}[connection.deferrable],
    )
    return " ".join(filter(None, words))


def _send(connection: psycopg.Connection[Any], sql: str) -> list[str | None]:
    """Returns the value of each SELECT."""
    encoding = connection.info.encoding
    with connection.lock:
        connection.pgconn.send_query(sql.encode(encoding))
        results = connection.wait(generators.execute(connection.pgconn))
    for result in results:
        if result.status not in (ExecStatus.COMMAND_OK, ExecStatus.TUPLES_OK):
            raise errors.error_from_result(result, encoding)
    values = [result.get_value(0, 0) for result in results if result.status == ExecStatus.TUPLES_OK]
    return [None if value is None else bytes(value).decode(encoding) for value in values]
