"""Watches a connection that commits by itself."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Callable
from typing import Any

from concordat_sdk._internal.inner.messages import BYPASS
from concordat_sdk._internal.inner.server import Query
from concordat_sdk._internal.inner.statements import Effect, read_statement
from concordat_sdk._internal.work_state import current_work
from concordat_sdk.errors import error_code

IS_READ_ONLY = ("25006", 1792)
IN_TRANSACTION = 1568


class Bystander:
    """A write during the work is the doubt `bypass`. With `strict` the database rejects those of stored functions.

    `vendor` is postgresql, mysql or any other name. `is_bare` tells whether a statement would commit at once.
    """

    def __init__(self, vendor: str, query: Query, is_bare: Callable[[], bool]) -> None:
        self._vendor = "mysql" if vendor == "mariadb" else vendor
        self._query = query
        self._is_bare = is_bare
        self.is_copying = False

    def alone(self) -> contextlib.AbstractAsyncContextManager[None]:
        """Returns an empty block, because the connection is not shared."""
        return contextlib.nullcontext()

    @contextlib.asynccontextmanager
    async def sending(self, sql: object, parameters: Any = None, *, opens_cursor: bool = False) -> AsyncIterator[bool]:
        """Surrounds a statement, as `Borrower.sending` does."""
        work = current_work()
        effect = read_statement(sql, is_mysql=self._vendor == "mysql").effect if work else Effect.NONE
        if work and effect is Effect.WRITES:
            work.doubt("bypass", BYPASS)
        if not (work and work.is_strict and effect) or (opens_cursor and self._is_bare()):
            yield True
            return
        ending = await self._forbid_writes()
        try:
            yield True
        except Exception as error:
            if error_code(error) in IS_READ_ONLY and (doubt := work.note_doubt("bypass", BYPASS)):
                raise doubt from None
            raise
        finally:
            if ending:
                with contextlib.suppress(Exception):  # the application's rollback ends a failed transaction
                    await self._query(ending)

    async def _forbid_writes(self) -> str | None:
        """Returns the statement that allows them again."""
        is_bare = self._is_bare()
        if self._vendor == "postgresql":
            await self._query("BEGIN READ ONLY" if is_bare else "SAVEPOINT concordat_bypass")
            if not is_bare:
                await self._query("SET TRANSACTION READ ONLY")
            return "COMMIT" if is_bare else "RELEASE concordat_bypass"
        if self._vendor != "mysql":
            return None
        try:
            await self._query("SET TRANSACTION READ ONLY")
        except Exception as error:
            if error_code(error) != IN_TRANSACTION:  # which an earlier statement has made read-only
                raise
            return None
        await self._query("START TRANSACTION")
        return "COMMIT" if is_bare else None
