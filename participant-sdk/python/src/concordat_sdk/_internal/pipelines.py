"""Sends several commits of a batch on one connection. Of the drivers, only psycopg 3 does that in one round trip."""

from __future__ import annotations

import math
import sys
from collections.abc import Sequence
from typing import Any, TypeVar

from concordat_sdk.errors import is_connection_lost
from concordat_sdk.store import resolved

T = TypeVar("T")
COMMITS_IN_GROUP = 4  # the server flushes them in turn, so more would wait longer than a round trip takes


def driver_of(connection: object) -> Any:
    """Returns the blocking connection of psycopg 3 below a connection for decisions, or None."""
    driver, psycopg = getattr(connection, "_concordat_driver", None), sys.modules.get("psycopg")
    is_of_psycopg = psycopg and psycopg.Connection in type(driver).__mro__
    return driver if psycopg and is_of_psycopg and psycopg.Pipeline.is_supported() else None


def groups_of(commits: list[T], connections: int) -> list[list[T]]:
    """Fills that many connections before a group grows. Returns no group if the commits do better alone."""
    size = min(COMMITS_IN_GROUP, math.ceil(len(commits) / connections))
    return [commits[first : first + size] for first in range(0, len(commits), size)] if size > 1 else []


async def commit_all(connection: Any, statements: Sequence[str]) -> list[bool]:
    """Returns which statements have succeeded. Those after an error are skipped. Raises if the session is lost."""
    driver = driver_of(connection)
    return await _in_turn(connection, statements) if driver is None else _in_pipeline(driver, statements)


async def _in_turn(connection: Any, statements: Sequence[str]) -> list[bool]:
    ended = [False] * len(statements)
    try:
        for position, sql in enumerate(statements):
            await resolved(connection.query(sql, ()))
            ended[position] = True
    except Exception as error:
        if is_connection_lost(error, without_state=True):
            raise
    return ended


def _in_pipeline(driver: Any, statements: Sequence[str]) -> list[bool]:
    cursors = [driver.cursor() for _ in statements]
    try:
        with driver.pipeline():
            for cursor, sql in zip(cursors, statements, strict=True):
                cursor.execute(sql, prepare=False)
    except Exception as error:
        if driver.closed or is_connection_lost(error, without_state=False):
            raise
    return [cursor.statusmessage == "COMMIT PREPARED" for cursor in cursors]
