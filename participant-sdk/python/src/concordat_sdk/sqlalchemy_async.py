"""A store on SQLAlchemy 2 with asyncio. It is a separate module, because it needs greenlet."""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import Any

from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine, AsyncSession, async_sessionmaker
from sqlalchemy.util import greenlet_spawn

from concordat_sdk._internal.adapters.hooks import raise_if
from concordat_sdk._internal.participant.branch import Branch
from concordat_sdk.sqlalchemy import (
    TRANSACTION,
    Engine,
    SessionWork,
    _begin_block,
    _has_autocommit,
    branch_connection,
    execute,
    hold_connection,
    is_lost,
)
from concordat_sdk.store import Value


class AsyncSQLAlchemyStore:
    """Runs the work in an AsyncSession. `sessions` makes the sessions, if `async_sessionmaker(engine)` does not."""

    def __init__(self, engine: AsyncEngine, sessions: async_sessionmaker[AsyncSession] | None = None) -> None:
        self._sessions = sessions or async_sessionmaker(engine)
        bind = getattr(self._sessions, "kw", {}).get("bind")
        self._engine = Engine(engine.sync_engine, getattr(bind, "sync_engine", None))
        self.is_lost = is_lost
        self.is_mysql = self._engine.is_mysql
        self._borrowing_hook = self._engine._borrowing_hook
        self._rolls_back_lazily = self._engine._rolls_back_lazily
        self.configuration_problem = self._engine.problem
        self.pool_limit = self._engine.pool_limit
        self.enable_joining = self._engine.enable_joining

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[AsyncSession]:
        """Makes a session, and begins its transaction."""
        raise_if(self._engine._hook_problem)
        session = self._sessions()
        work = await greenlet_spawn(SessionWork, session.sync_session)
        try:
            yield session
        except BaseException as error:
            await greenlet_spawn(work.end, error)
            raise
        await greenlet_spawn(work.end, None)

    async def query(self, sql: str, values: Sequence[Value], tx: AsyncSession | AsyncConnection | None) -> Any:
        """Runs SQL in a session or a connection, or with autocommit. Returns the first value."""
        if tx is None:
            return await greenlet_spawn(self._engine.query, sql, values)
        if connection := branch_connection(getattr(tx, "sync_session", None)):
            return await greenlet_spawn(execute, connection, sql, values)
        if not isinstance(tx, AsyncConnection):
            await tx.flush()
            tx = await tx.connection()
        return await tx.run_sync(execute, sql, values)

    async def has_autocommit(self, tx: AsyncSession | AsyncConnection) -> bool:
        """Tells whether a statement on `tx` may commit by itself."""
        if branch_connection(getattr(tx, "sync_session", None)):
            return False
        connection = tx if isinstance(tx, AsyncConnection) else await tx.connection()
        return await connection.run_sync(_has_autocommit)

    async def discard_connection(self, tx: AsyncSession) -> None:
        """Closes the connection of a failed transaction."""
        await (await tx.connection()).invalidate()

    def _has_begin_listener(self, tx: AsyncSession) -> bool:
        return self._engine._has_begin_listener(tx.sync_session)

    def _keep_open(self, tx: AsyncSession) -> Any:
        return getattr(tx.sync_session, TRANSACTION)._keep_open(tx)

    @asynccontextmanager
    async def guard_work(self, tx: AsyncSession, branch: Branch) -> AsyncIterator[AsyncSession]:
        """Yields the session. It cannot commit, it ends with the function, and its listeners follow the outcome."""
        work: SessionWork | None = getattr(tx.sync_session, TRANSACTION, None)
        if work is None:  # a subclass makes the transactions
            yield tx
            return
        gate = await greenlet_spawn(work.open_gate)
        inner = branch._state._inner

        @asynccontextmanager
        async def block(admits_guests: bool) -> AsyncIterator[AsyncSession]:
            if inner.has_handle:
                async with _InGreenlet(work._block_of_handle(branch)):
                    yield tx
            else:
                async with self.transaction() as session:
                    await greenlet_spawn(_begin_block, session.sync_session, admits_guests)
                    yield session

        with work._lending(gate, inner, block), work.following(gate, branch, greenlet_spawn), gate.function():
            try:
                yield tx
            finally:
                await gate.close_async()
            await greenlet_spawn(work.before_commit, gate)

    @asynccontextmanager
    async def hold_connection(self, tx: AsyncSession) -> AsyncIterator[_InGreenlet]:
        """Yields the link for the package's own statements on MySQL."""
        with await greenlet_spawn(hold_connection, tx.sync_session) as held:
            yield _InGreenlet(held)

    async def open_decision_connection(self) -> _InGreenlet:
        """Opens a connection with the settings of the engine."""
        return _InGreenlet(await greenlet_spawn(self._engine.open_decision_connection))


class _InGreenlet:
    """Makes the methods of a connection for decisions, a link or a context manager coroutines."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self._takes_several = getattr(connection, "_takes_several", False)

    async def __aenter__(self) -> None:
        await greenlet_spawn(self._connection.__enter__)

    async def __aexit__(self, *error: object) -> None:
        await greenlet_spawn(self._connection.__exit__, *error)

    async def query(self, sql: str, values: Sequence[Value]) -> Any:
        return await greenlet_spawn(self._connection.query, sql, values)

    async def rows(self, sql: str, values: Sequence[Value] = ()) -> Any:
        return await greenlet_spawn(self._connection.rows, sql, values)

    async def _last_value(self, statements: Sequence[str]) -> Any:
        return await greenlet_spawn(self._connection._last_value, statements)

    async def close(self) -> None:
        await greenlet_spawn(self._connection.close)
