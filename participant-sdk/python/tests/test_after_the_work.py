"""Hooks and background tasks of joined work, where the shared scenes leave them out."""

import asyncio
import contextlib
import contextvars
import threading

import pytest
import sqlalchemy as sa
from concordat_sdk import AsyncParticipants, NoTransaction, current_branch
from concordat_sdk.sqlalchemy_async import AsyncSQLAlchemyStore
from concordat_sdk.testing import AsyncJoinedRehearsal, JoinedRehearsal
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from support import orders_on, rows
from test_further_requests import client_of, take


def test_a_hook_may_take_a_lock_that_its_caller_holds(url, monkeypatch):
    monkeypatch.setattr("concordat_sdk._internal.joining.part.HOOK_SECONDS", 0.01)
    monkeypatch.setattr("concordat_sdk._internal.testing.rehearsal.HOOK_SECONDS", 0.01)
    service, lock, heard = orders_on(url, name="orders"), threading.Lock(), threading.Event()
    with JoinedRehearsal(service):
        with lock, service.transaction():
            current_branch().after_commit(lambda: lock.acquire(timeout=30) and heard.set())
        assert heard.wait(30)


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize("has_begun", [True, False])
def test_tasks_that_nobody_awaits_follow_the_outcome(url, database, monkeypatch, commits, has_begun):
    monkeypatch.setattr("concordat_sdk._internal.inner.transactions.TURN_SECONDS", 60)

    async def main():
        engine, begun = create_async_engine(url.replace("postgresql:", "postgresql+asyncpg:")), asyncio.Event()
        service = AsyncParticipants(AsyncSQLAlchemyStore(engine), name="orders")

        async def write(name):
            begun.set()
            async with AsyncSession(engine) as session:
                await session.execute(sa.text(f"INSERT INTO orders VALUES ('{name}', 1)"))
                await session.commit()

        async with AsyncJoinedRehearsal(service):
            with contextlib.suppress(EOFError):
                async with service.transaction():
                    tasks = [asyncio.create_task(write(name)) for name in "abc"]
                    if has_begun:
                        await begun.wait()
                    if not commits:
                        raise EOFError
            await asyncio.gather(*tasks, return_exceptions=not commits)
        await engine.dispose()

    asyncio.run(main())
    assert len(rows(database)) == 3 * commits


def test_a_blocking_store_does_not_wait_in_the_event_loop(url, database):
    """That loop may have to serve the decision."""
    service, contexts = orders_on(url, name="orders"), []

    async def write():
        take(service)

    with JoinedRehearsal(service) as rehearsal:
        client_of(service, lambda: contexts.append(contextvars.copy_context())).post("/", headers=rehearsal.headers)
        with pytest.raises(NoTransaction, match="would stop the event loop"):
            contexts[0].run(asyncio.run, write())
        rehearsal.commit()
        contexts[0].run(take, service)
    assert rows(database) == [("a", 1)]
