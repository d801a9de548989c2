"""Runs the work of a branch on asyncpg with few round trips, although that driver has no pipelines."""

from __future__ import annotations

import asyncio
import contextlib
from typing import Any

import asyncpg  # type: ignore[import-untyped]

from concordat_sdk._internal.adapters.asyncpg_lending import ORIGINAL, unwatch
from concordat_sdk._internal.shared.stores import standby
from concordat_sdk._internal.shared.stores.shortcuts import Begun, Select
from concordat_sdk.errors import EffectUnknown
from concordat_sdk.store import numbered


class Borrowing:
    """Limits the wait for a connection. The time-out of `acquire` would cost a task, and also limit the reset."""

    def __init__(self, pool: Any, seconds: float) -> None:
        self._acquiring = pool.acquire()
        self._seconds = seconds
        self.listening = contextlib.ExitStack()  # the pool warns of a listener on a connection that returns

    async def __aenter__(self) -> asyncpg.Connection:
        async with asyncio.timeout(self._seconds):
            connection = await self._acquiring.__aenter__()
        self.listening.enter_context(standby.listening(connection))
        return connection

    async def __aexit__(self, *error: object) -> None:
        self.listening.close()
        await self._acquiring.__aexit__(*error)


class Session:
    """Borrows once for the record and the work, because the pool resets each connection that returns.

    The pool's reset travels with the ending of a prepare, and no ROLLBACK follows. A subclass of the pool or of the
    connection may add to the transaction or the reset, so it gets asyncpg's own.
    """

    def __init__(self, pool: Any, seconds: float, entry: Select | None, claim: Select) -> None:
        self._pool = pool
        self._borrowing = Borrowing(pool, seconds)
        self._entry = entry
        self._claim = claim
        self._connection: Any = None
        self._real: Any = None  # below the pool's proxy, if its transaction is ours
        self._transaction: Any = None  # asyncpg's own
        self._is_reset = False

    async def __aenter__(self) -> Begun:
        self._connection = await self._borrowing.__aenter__()
        try:
            return await self._begin()
        except BaseException as error:
            await self.__aexit__(type(error), error, error.__traceback__)
            raise

    async def __aexit__(self, kind: object, *error: object) -> None:
        try:
            if self._transaction is not None:
                await self._transaction.__aexit__(kind, *error)
            elif self._real is not None:
                self._real._top_xact = None
                if not kind or (not self._real.is_closed() and self._real.is_in_transaction()):
                    await self._connection.execute("ROLLBACK" if kind else "COMMIT")
        finally:
            await (self._release_as_it_is() if self._is_reset else self._borrowing.__aexit__(kind, *error))

    async def _begin(self) -> Begun:
        connection, select = self._connection, self._claim
        if self._entry and (answer := await connection.fetchval(numbered(self._entry.sql), *self._entry.values)):
            return Begun(connection, answer, None)
        if not self._is_plain():
            transaction = connection.transaction()
            await transaction.__aenter__()
            self._transaction = transaction
            return Begun(connection, None, await connection.fetchval(numbered(select.sql), *select.values))
        self._real = connection._con
        self._real._top_xact = self._real.transaction()  # the function's blocks are savepoints, and its cursors work
        await self._real.execute("BEGIN")
        claimed = await self._real.fetchval(numbered(select.sql), *select.values)
        return Begun(connection, None, claimed, rolls_back_lazily=True, prepare=self._prepare)

    def _is_plain(self) -> bool:
        unwatch(self._connection)
        real: Any = getattr(self._connection, "_con", None)
        return (
            getattr(type(self._pool), ORIGINAL, type(self._pool)) is asyncpg.Pool
            and type(real) is asyncpg.Connection
            and getattr(real, "_top_xact", True) is None
            and not real.is_in_transaction()
        )

    async def _prepare(self, ending: str) -> None:
        if getattr(self._pool, "_reset", True) is not None or not hasattr(self._real, "_reset_query"):
            await self._connection.execute(ending)
            return
        try:
            await self._connection.execute(f"{ending}; {self._real.get_reset_query()}")
        except asyncpg.PostgresError:
            if self._real.is_closed() or self._real.is_in_transaction() or not await self._is_prepared(ending):
                raise
        else:
            self._is_reset = True

    async def _is_prepared(self, ending: str) -> bool:
        """Tells whether an error was that of the reset. The pool then tries its own.

        Names count for the whole server, so the error can also be that another database has this one.
        """
        name = ending.rpartition("PREPARE TRANSACTION ")[2]
        here = "pg_catalog.pg_prepared_xacts WHERE database = pg_catalog.current_database()"
        try:
            tag = await self._connection.execute(f"SELECT FROM {here} AND gid = {name}")
        except Exception as error:
            raise EffectUnknown("the ending has failed, and the branch may be prepared") from error
        return bool(tag == "SELECT 1")

    async def _release_as_it_is(self) -> None:
        """Does what the pool's `release` does. Without a reset nothing waits, so it needs no task as a shield."""
        real = self._real
        self._borrowing.listening.close()
        if self._connection._con is None:  # the pool has taken the broken connection back
            return
        query, real._reset_query = real._reset_query, ""
        try:
            real._on_release()
            await self._connection._holder.release(None)
        finally:
            real._reset_query = query
