"""The library's own blocks for inner transactions."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator
from typing import Any

from concordat_sdk._internal.inner.work_state import WorkState
from concordat_sdk.store import Adapter

NOT_LENT = "this store cannot change the isolation level inside a branch: declare `isolation` for the whole transaction"


@contextlib.asynccontextmanager
async def inner_block(
    work: WorkState, store: Adapter, handle: Any, level: str | None, *, admits_guests: bool = False
) -> AsyncIterator[Any]:
    """Yields the handle of an inner transaction. A store that does not lend its connection has only `handle`."""
    if work.inner is None:
        if level:
            raise RuntimeError(NOT_LENT)
        yield handle
        return
    async with store._entered(work.inner.block(admits_guests)) as tx:
        await set_level(store, tx, level)
        yield tx


async def set_level(store: Adapter, tx: Any, level: str | None) -> None:
    """Sets the isolation level of a transaction that has no statement yet."""
    if level:
        await store.query(f"SET TRANSACTION ISOLATION LEVEL {level}", (), tx)
