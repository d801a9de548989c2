"""A store on SQLAlchemy 2 with asyncpg or psycopg. It is a module of its own, for SQLAlchemy needs greenlet here."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager
from typing import Any

from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine, AsyncSession, async_sessionmaker

from concordat_sdk.sqlalchemy import AT_ONCE, is_lost
from concordat_sdk.store import Value, numbered


class AsyncSQLAlchemyStore:
    """`sessions` makes the service's sessions, if async_sessionmaker(engine) does not."""

    def __init__(self, engine: AsyncEngine, sessions: async_sessionmaker[AsyncSession] | None = None) -> None:
        self._alone = engine.execution_options(isolation_level="AUTOCOMMIT")
        self._sessions = sessions or async_sessionmaker(engine)
        self.is_lost = is_lost

    def transaction(self) -> AbstractAsyncContextManager[AsyncSession]:
        return self._sessions.begin()

    async def query(self, sql: str, values: Sequence[Value], tx: AsyncSession | None) -> Any:
        if tx is None:
            async with self._alone.connect() as connection:
                return await self._run(connection, sql, values)
        await tx.flush()
        return await self._run(await tx.connection(), sql, values)

    async def _run(self, connection: AsyncConnection, sql: str, values: Sequence[Value]) -> Any:
        is_asyncpg = connection.dialect.driver == "asyncpg"
        if is_asyncpg and not values:  # it takes several statements only like this
            raw = (await connection.get_raw_connection()).driver_connection
            return await raw.execute(sql)  # type: ignore[union-attr]
        done = await (
            connection.exec_driver_sql(numbered(sql) if is_asyncpg else sql, tuple(values))
            if values
            else connection.exec_driver_sql(sql, execution_options=AT_ONCE)
        )
        return done.scalar() if done.returns_rows else None
