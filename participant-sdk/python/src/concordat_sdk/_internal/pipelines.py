"""Sends several commits in one round trip. Of the drivers, only psycopg 3 can."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Any

from concordat_sdk.errors import is_connection_lost

COMMITS_IN_PIPELINE = 4  # the server flushes them in turn, so more would wait longer than a round trip takes


def driver_of(connection: object) -> Any:
    """Returns the blocking connection of psycopg 3 below a connection for decisions, or None."""
    driver, psycopg = getattr(connection, "_concordat_driver", None), sys.modules.get("psycopg")
    return (
        driver if psycopg and psycopg.Connection in type(driver).__mro__ and psycopg.Pipeline.is_supported() else None
    )


def commit_all(connection: object, statements: Sequence[str]) -> list[bool]:
    """Returns which statements have succeeded. The server skips those after an error. Raises if the session is lost."""
    driver = driver_of(connection)
    if driver is None:
        return [False] * len(statements)
    cursors = [driver.cursor() for _ in statements]
    try:
        with driver.pipeline():
            for cursor, sql in zip(cursors, statements, strict=True):
                cursor.execute(sql, prepare=False)
    except Exception as error:
        if driver.closed or is_connection_lost(error, without_state=False):
            raise
    return [cursor.statusmessage == "COMMIT PREPARED" for cursor in cursors]
