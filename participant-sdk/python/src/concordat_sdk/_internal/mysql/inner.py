"""Inner transactions on MySQL and MariaDB, where the session's counters tell whether work has written."""

from __future__ import annotations

import contextlib
import logging
from typing import Any

from concordat_sdk._internal.inner import messages
from concordat_sdk._internal.inner.fallible_work import FallibleWork
from concordat_sdk._internal.inner.server import AlreadyJoined, Server
from concordat_sdk._internal.inner.statements import Effect, Statement
from concordat_sdk._internal.inner.transaction import Transaction
from concordat_sdk._internal.mysql.driver import Link
from concordat_sdk.errors import error_number
from concordat_sdk.store import Adapter, resolved

DUPLICATE_KEY = 1062
ROLLED_BACK = (1020, 1213)
COUNTERS = (
    "SHOW SESSION STATUS WHERE Variable_name IN ('Com_insert', 'Com_insert_select', 'Com_update', 'Com_update_multi', "
    "'Com_delete', 'Com_delete_multi', 'Com_replace', 'Com_replace_select', 'Com_load')"
)
LEVEL = "SHOW SESSION VARIABLES WHERE Variable_name IN ('transaction_isolation', 'tx_isolation')"


async def warn_of_level(store: Adapter) -> None:
    """Logs a warning if the application's connections run above READ COMMITTED."""
    with contextlib.suppress(Exception):  # readiness reports the problems of the database
        async with store.transaction() as tx:
            if not (level := await store.query("SELECT @@transaction_isolation", (), tx)).startswith("READ"):
                logging.getLogger("concordat").warning(messages.HIGH_LEVEL, level)


class MysqlServer(Server):
    """It releases no savepoint, because a new one replaces an older one with its name."""

    is_mysql = True

    def __init__(self, link: Link, opened: dict[str, Any]) -> None:
        super().__init__(lambda sql: resolved(link.query(sql, ())), opened)
        self._link = link
        self._first_counter: int | None = None  # of the real transaction

    async def _read_level(self) -> str:
        return str((await resolved(self._link.rows(LEVEL)))[0][1]).lower().replace("-", " ")

    async def restart(self, level: str, *, commits: bool) -> None:
        with contextlib.suppress(Exception):  # it fails after a deadlock
            await self.query(f"XA END {self._opened['id']}")
        await self.query(f"XA ROLLBACK {self._opened['id']}")
        await self.query(f"SET TRANSACTION ISOLATION LEVEL {level}")
        for statement in self._opened["begin"]:
            await self._join(statement)
        self._level, self._first_counter = level, None

    async def enter(self, tx: Transaction) -> None:
        if tx.savepoint:
            await self.query(f"SAVEPOINT {tx.savepoint}")

    async def observe(self, tx: Transaction, statement: Statement, *, is_asked: bool) -> None:
        # A lock makes a part take a step anyway, unless the part is a reader.
        is_unclear = statement.effect is Effect.UNKNOWN or (statement.effect is Effect.LOCKS and self.is_reader)
        if is_asked and is_unclear and not tx.has_written:
            tx.counter = await self._count() if tx.counter is None else tx.counter
            self._first_counter = tx.counter if self._first_counter is None else self._first_counter

    async def next_request(self, ended: Transaction | None, work: FallibleWork) -> None:
        if self.hides_setting:
            work.doubt("unclear-setting", messages.SESSION_VARIABLES)

    async def has_written(self, tx: Transaction) -> bool:
        if tx.counter is None:
            return False
        has_written = await self._count() != tx.counter
        if not has_written and tx.counter == self._first_counter:
            self._first_counter = None
        tx.counter = None
        return has_written

    async def roll_back(self, tx: Transaction) -> None:
        await self.query(f"ROLLBACK TO SAVEPOINT {tx.savepoint}")

    def is_rolled_back_by(self, error: BaseException) -> bool:
        return error_number(error) in ROLLED_BACK

    @property
    def is_reader(self) -> bool:
        """Whether the part has not taken the lock against a second request."""
        return bool(self._opened.get("lock"))

    async def has_unseen_writes(self) -> bool:
        return self._first_counter is not None and await self._count() != self._first_counter

    async def lock(self) -> None:
        """Keeps later requests out after a reader has written. Raises AlreadyJoined."""
        if self.is_reader:
            await self._join(self._opened["lock"])

    async def _join(self, statement: str) -> None:
        try:
            await self.query(statement)
        except Exception as error:
            if error_number(error) == DUPLICATE_KEY:
                raise AlreadyJoined from error
            raise

    async def _count(self) -> int:
        return sum(int(value) for _name, value in await resolved(self._link.rows(COUNTERS)))
