"""Watches a connection that commits by itself."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Callable
from typing import Any

from concordat_sdk._internal.inner import messages, own_rows
from concordat_sdk._internal.inner.server import Query
from concordat_sdk._internal.inner.statements import Effect, Statement, read_statement
from concordat_sdk._internal.inner.work_state import WorkState, current_work
from concordat_sdk.errors import Doubt, error_code

IS_READ_ONLY = ("25006", 1792)
IN_TRANSACTION = 1568
RELEASE = "RELEASE concordat_bypass"
WATCHED_VENDORS = ("postgresql", "mysql")
FAILS_IF_READ_ONLY = "SELECT 1 FROM concordat_part WHERE FALSE FOR UPDATE"


def is_watching() -> bool:
    """Tells whether a Bystander has anything to do in this context."""
    return current_work() is not None or own_rows.is_limited()


class Bystander:
    """A write during the work is the violation `bypass`. The database rejects those of stored functions.

    `vendor` is postgresql, mysql or any other name. `is_bare` tells whether a statement would commit at once.
    `database` equals that of the work's InnerTransactions if both connections lead to the same one.
    `remedy` ends the messages with a further way out.
    """

    def __init__(
        self, vendor: str, query: Query, is_bare: Callable[[], bool], database: object, remedy: str = ""
    ) -> None:
        self._vendor = "mysql" if vendor == "mariadb" else vendor
        self._query = query
        self._is_bare = is_bare
        self._database = database
        self._remedy = remedy
        self.is_copying = False

    def alone(self) -> contextlib.AbstractAsyncContextManager[None]:
        """Returns an empty block, because the connection is not shared."""
        return contextlib.nullcontext()

    @contextlib.asynccontextmanager
    async def sending(self, sql: object, parameters: Any = None, *, opens_cursor: bool = False) -> AsyncIterator[bool]:
        """Surrounds a statement, as `Borrower.sending` does."""
        statement = read_statement(sql, is_mysql=self._vendor == "mysql") if is_watching() else Statement()
        block: contextlib.AbstractAsyncContextManager[None] = contextlib.nullcontext()
        if statement.effect and (work := current_work()):
            block = self._beside(work, statement, opens_cursor)
        elif statement.effect and self._vendor in WATCHED_VENDORS and not opens_cursor:
            block = own_rows.limited(self._vendor, self._query, self._is_bare())
        async with block:
            yield True

    @contextlib.asynccontextmanager
    async def _beside(self, work: WorkState, statement: Statement, opens_cursor: bool) -> AsyncIterator[None]:
        if statement.effect is Effect.WRITES:
            work.doubt("bypass", messages.BYPASS + self._remedy)
        inner = next((one for one in (work.inner, *work.others[::-1]) if one and one.database == self._database), None)
        if inner and statement.unlocks and await inner.has_committed_writes():
            work.note_doubt("early-unlock", messages.SESSION_LOCK)  # the statement must run, or the lock would stay
        is_blind = inner is not None and not statement.unlocks and await inner.hides_writes()
        is_guarded = self._vendor in WATCHED_VENDORS
        try:
            async with self._read_only(work, opens_cursor) if is_guarded else contextlib.nullcontext():
                yield
        except BaseException as error:
            if is_blind and not isinstance(error, Doubt):
                work.note_doubt("unseen-write", messages.UNSEEN + self._remedy)
            raise
        if is_blind:  # only now is it clear that the statement was no write
            work.doubt("unseen-write", messages.UNSEEN + self._remedy)

    @contextlib.asynccontextmanager
    async def _read_only(self, work: WorkState, opens_cursor: bool) -> AsyncIterator[None]:
        ending = await self._forbid_writes(work, opens_cursor)
        try:
            yield
        except Exception as error:
            if error_code(error) not in IS_READ_ONLY:
                raise
            doubt = work.note_doubt("bypass", messages.BYPASS + self._remedy)
            if ending == RELEASE:  # an older transaction keeps its writes
                await self._query("ROLLBACK TO concordat_bypass")
            raise doubt from None
        finally:
            if ending:
                with contextlib.suppress(Exception):  # the application's rollback ends a failed transaction
                    await self._query(ending)

    async def _forbid_writes(self, work: WorkState, opens_cursor: bool) -> str | None:
        """Returns the statement that allows them again. It must come after the query of a cursor has run."""
        is_bare = self._is_bare()
        if opens_cursor and is_bare == (self._vendor == "mysql"):
            work.doubt("bypass", messages.UNGUARDED + self._remedy)
        if self._vendor == "postgresql":
            await self._query("BEGIN READ ONLY" if is_bare else "SAVEPOINT concordat_bypass")
            if not is_bare:
                await self._query("SET TRANSACTION READ ONLY")
            return "COMMIT" if is_bare else RELEASE
        try:
            await self._query("SET TRANSACTION READ ONLY")
        except Exception as error:
            if error_code(error) != IN_TRANSACTION:
                raise
        else:
            await self._query("START TRANSACTION")
            return "COMMIT" if is_bare else None
        if not await self._is_read_only():  # MySQL cannot change an open transaction
            work.doubt("bypass", messages.UNGUARDED + self._remedy)
        return None

    async def _is_read_only(self) -> bool:
        try:
            await self._query(FAILS_IF_READ_ONLY)
        except Exception as error:  # noqa: BLE001 - MySQL checks the access mode before it looks for the table
            return error_code(error) in IS_READ_ONLY
        return False
