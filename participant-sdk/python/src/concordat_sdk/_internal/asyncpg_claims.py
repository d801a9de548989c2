"""Sends BEGIN and the claim in one message on asyncpg.

Of a message with several statements, that driver returns only the last tag. So the server compares the result of the
claim with the expected one.
"""

from __future__ import annotations

import functools
import hashlib
import weakref
from typing import Any

import asyncpg  # type: ignore[import-untyped]

from concordat_sdk._internal.inner.postgres import literal
from concordat_sdk._internal.shortcuts import Claim
from concordat_sdk.store import numbered


class Claims:
    """Belongs to one store. It prepares the plain statements by SQL, because only then can a message name them."""

    def __init__(self) -> None:
        self._prepared: weakref.WeakKeyDictionary[Any, str] = weakref.WeakKeyDictionary()  # each connection's name
        self._keeps_statements = True  # a pooler or DISCARD ALL loses them

    async def begin(self, connection: Any, claim: Claim) -> str | None:
        """Returns the result of the claim."""
        if claim.expected is None:
            await connection.execute("BEGIN")
        elif await self._is_as_expected(connection, claim, _quoted(claim.expected)):
            return claim.expected
        else:
            await connection.execute("ROLLBACK; BEGIN")
        claimed: str | None = await connection.fetchval(numbered(claim.select.sql), *claim.select.values)
        return claimed

    async def _is_as_expected(self, connection: Any, claim: Claim, expected: str) -> bool:
        values = [literal(value) for value in claim.select.values]
        if not (claim.plain and self._keeps_statements and getattr(connection, "_stmt_cache_enabled", False)):
            *parts, end = claim.select.sql.removeprefix("SELECT ").split("%s")
            call = "".join(part + value for part, value in zip(parts, values, strict=True))
            return bool(await connection.execute(f"BEGIN; SELECT WHERE {call}{end} = {expected}") == "SELECT 1")
        guard, insert = claim.plain
        name, preparing = _prepared_form(insert)
        first = "BEGIN" if self._prepared.get(connection) == name else f"BEGIN; {preparing}"
        self._prepared[connection] = name
        try:
            tag = await connection.execute(f"{first}; {guard}; EXECUTE {name}({values[0]}, {values[1]}, {expected})")
        except (asyncpg.InvalidSQLStatementNameError, asyncpg.DuplicatePreparedStatementError):
            self._keeps_statements = False
        except asyncpg.IntegrityConstraintViolationError:  # another call has the branch
            pass
        else:
            return bool(tag == "SELECT 1")
        return False


@functools.lru_cache(maxsize=16)
def _prepared_form(insert: str) -> tuple[str, str]:
    """The name follows from the text, so a session that a pooler has switched never runs another statement."""
    name = f"concordat_claim_{hashlib.sha256(insert.encode()).hexdigest()[:16]}"
    query = f"WITH claim (ending) AS ({insert}) SELECT FROM claim WHERE ending = $3"
    return name, f"PREPARE {name} (text, integer, text) AS {query}"


def _quoted(text: str) -> str:
    is_harmless = text.isascii() and text.isprintable() and "\\" not in text
    return "'" + text.replace("'", "''") + "'" if is_harmless else literal(text)
