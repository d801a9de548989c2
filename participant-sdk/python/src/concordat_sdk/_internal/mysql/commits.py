"""Commits a prepared branch in one message. Only connections for decisions get several statements at once."""

from __future__ import annotations

import contextlib
from typing import Any

from concordat_sdk.errors import error_number, is_connection_lost
from concordat_sdk.store import resolved

# A read-only server still commits, and its replicas never learn of that. So the check surrounds the commit.
FAILS_IF_READ_ONLY = "EXP(IF(CONCAT(@@read_only) IN ('0', 'OFF'), 0, 1000))"
SYNTAX_ERROR = 1064
SET_OPTION, MULTI_STATEMENTS_ON = 0x1B, b"\0\0"


async def commit_at_once(link: Any, xa_id: str) -> bool:
    """Returns False unless the branch has surely committed. Raises only if the connection is lost."""
    if not getattr(link, "_takes_several", False):
        return False
    statements = f"SELECT {FAILS_IF_READ_ONLY}", f"XA COMMIT {xa_id}", f"SELECT 7 * {FAILS_IF_READ_ONLY}"
    try:
        return bool(await resolved(link._last_value(statements)) == 7)
    except Exception as error:
        if is_connection_lost(error, without_state=True):
            raise
        link._takes_several = error_number(error) != SYNTAX_ERROR
        return False


def allow_several_statements(driver: Any) -> None:
    """Of the drivers only PyMySQL forbids them by default. It has no method for this command of the protocol."""
    is_of_pymysql = any(kind.__module__ == "pymysql.connections" for kind in type(driver).__mro__)
    if is_of_pymysql and hasattr(driver, "_execute_command") and hasattr(driver, "_read_packet"):
        with contextlib.suppress(Exception):  # the procedure then commits
            driver._execute_command(SET_OPTION, MULTI_STATEMENTS_ON)
            driver._read_packet()
