"""One connection as the application sees it: it has its own transaction, isolation level and autocommit mode."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Any

from concordat_sdk._internal.inner.statements import CURSOR, Statement, read_statement
from concordat_sdk._internal.inner.transaction import Transaction
from concordat_sdk._internal.inner.transactions import InnerTransactions


class Borrower:
    """Turns the calls of a driver into those of the state machine. `is_root` is for the work's own handle."""

    def __init__(self, inner: InnerTransactions, *, is_root: bool = False, fails_by_rollback: bool = False) -> None:
        self.inner = inner
        self.is_root = is_root
        self.has_autocommit = False
        self.level: str | None = None
        self.is_read_only = False
        self.admits_guests = False
        self.is_copying = False
        self.tx: Transaction | None = None
        self._fails_by_rollback = fails_by_rollback
        self._session_level: str | None = None
        self._next: Statement | None = None  # on MySQL, SET TRANSACTION precedes its transaction

    def begin(self, **members: Any) -> Transaction:
        """Opens a transaction, and sends nothing."""
        self.tx = self._new(**members)
        return self.tx

    async def end(self, *, commits: bool) -> None:
        """Commits or rolls back the open transaction, if there is one."""
        tx, self.tx = self.tx, None
        if tx is not None:
            await self.inner.end(tx, commits=commits)

    @contextlib.asynccontextmanager
    async def transaction(self, **members: Any) -> AsyncIterator[None]:
        """Surrounds a block. Later statements count as those of the work's own handle."""
        self.begin(**members)
        try:
            yield
        except BaseException:
            if self.tx:
                self.tx.fails_by_rollback = False  # the error is not lost
            await self.end(commits=False)
            raise
        else:
            await self.end(commits=True)
        finally:
            self.is_root = True

    def nested(self, **members: Any) -> contextlib.AbstractAsyncContextManager[None]:
        """Returns a block that is an inner transaction if it is the outermost one on the work's own handle."""
        return self.transaction(**members) if self.is_root and self.tx is None else contextlib.nullcontext()

    def alone(self) -> contextlib.AbstractAsyncContextManager[None]:
        """Returns the block around a call that may read further results on MySQL."""
        return self.inner.alone() if self.inner.server.is_mysql else contextlib.nullcontext()

    def sending(self, sql: object, parameters: Any = None, *, opens_cursor: bool = False) -> Any:
        """Returns the block around a statement. It yields False if the statement must not be sent."""
        statement = read_statement(sql, parameters, is_mysql=self.inner.server.is_mysql)
        return self.running(replace(statement, opens_cursor=True) if opens_cursor else statement, sql)

    @contextlib.asynccontextmanager
    async def running(self, statement: Statement, sql: object = "") -> AsyncIterator[bool]:
        """Does what `sending` does, for a statement that has been read."""
        self.inner.gate.require_open()
        if statement.control and await self._control(statement):
            yield False
            return
        self.inner.gate.check_text(sql)
        tx = self._current()
        if statement.level and not statement.is_for_session:
            await self.inner.change_level(tx, statement)
        async with self.inner.statement(tx, statement):
            yield True
        if statement.is_for_session:
            self._session_level = statement.level or self._session_level

    async def expose(self) -> None:
        """Hears that the application has got the driver's connection, whose statements pass unseen."""
        if not self.inner.is_sending:
            async with self.running(CURSOR):
                pass
            self.inner.expose(self._current())

    def expose_now(self) -> None:
        """Does what `expose` does, where nothing can be sent."""
        self.inner.expose(self._current())

    async def _control(self, statement: Statement) -> bool:
        """Returns whether the statement is done. The handle's own transaction cannot be controlled."""
        if self.is_root and (self.tx is None or statement.control != "set"):
            return False
        if statement.control in ("commit", "rollback"):
            await self.end(commits=statement.control == "commit")
        elif statement.control == "set" and self.tx is None and self.has_autocommit:
            self._next = statement if self.inner.server.is_mysql else None
        else:
            await self.inner.change_level(self.tx or self.begin(), statement)
        return True

    def _current(self) -> Transaction:
        if self.tx or self.is_root:
            return self.tx or self.inner.root
        return self._new(is_bare=True) if self.has_autocommit else self.begin()

    def _new(self, **members: Any) -> Transaction:
        level = self.level or self._session_level
        tx = Transaction(level, self.is_read_only, fails_by_rollback=self._fails_by_rollback, **members)
        tx.admits_guests = self.admits_guests
        if self._next:
            tx.level, tx.is_read_only = self._next.level or tx.level, self._next.is_read_only
            self._next = None
        return tx


def new_block(inner: InnerTransactions, admits_guests: bool) -> Borrower:
    """Returns the borrower for a block of a store without an ORM. Enter its `transaction`."""
    borrower = Borrower(inner, fails_by_rollback=True)
    borrower.admits_guests = admits_guests
    return borrower
