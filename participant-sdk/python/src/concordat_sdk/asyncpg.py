"""A store on asyncpg."""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import Any

import asyncpg  # type: ignore[import-untyped]

from concordat_sdk.store import Value, is_connection_lost, numbered


class AsyncpgStore:
    """On the service's own pool."""

    def __init__(self, pool: asyncpg.Pool) -> None:
        self._pool = pool

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[asyncpg.Connection]:
        async with self._pool.acquire() as connection, connection.transaction():
            yield connection

    async def query(self, sql: str, values: Sequence[Value], tx: asyncpg.Connection | None) -> Any:
        if tx is None:
            async with self._pool.acquire() as connection:
                return await self.query(sql, values, connection)
        return await (tx.fetchval(numbered(sql), *values) if values else tx.execute(sql))

    def is_lost(self, error: BaseException) -> bool:
        return isinstance(error, ConnectionError | TimeoutError) or (
            isinstance(error, asyncpg.PostgresError | asyncpg.InterfaceError)
            and is_connection_lost(error, without_state=isinstance(error, asyncpg.InterfaceError))
        )
