"""Lets a background task that has outlived its joined work wait for the outcome of the transaction."""

from __future__ import annotations

import asyncio

from concordat_sdk._internal.participant.runtime import Runtime
from concordat_sdk._internal.shared.coordinators.exchange import Exchange
from concordat_sdk.errors import NoTransaction, WorkEnded

FIRST_PAUSE_SECONDS = 0.02
LONGEST_PAUSE_SECONDS = 1


class NotCommitted(NoTransaction, WorkEnded):
    """Released programs expect the first base class from `local_transaction()`, and the second one from an engine."""

    def __init__(self, why: str) -> None:
        remedy = "wait for the task before the work ends, or use concordat_sdk.outside()"
        super().__init__(f"the transaction of this context has ended, and {why}: {remedy}")


class CommitWait:
    """It asks the coordinators, because a part that has written nothing gets no decision. Any thread may call it."""

    def __init__(self, xid: str, exchange: Exchange, runtime: Runtime) -> None:
        self._xid = xid
        self._exchange = exchange
        self._runtime = runtime
        self._has_committed = False

    async def __call__(self) -> None:
        """Returns when this service's writes are committed. Raises NotCommitted."""
        scheduler, pause = self._runtime.scheduler, FIRST_PAUSE_SECONDS
        while not (self._has_committed or await self._ask()):
            if not self._runtime.database.store.is_async and asyncio._get_running_loop():
                raise NotCommitted("waiting for its outcome with a blocking store would stop the event loop")
            await scheduler.wait(scheduler.event(), pause)
            pause = min(2 * pause, LONGEST_PAUSE_SECONDS)
        self._has_committed = True

    async def _ask(self) -> bool:
        response = await self._exchange.request("GET", f"/v1/inquiry/{self._xid}", expects=("outcome",))
        if not response.is_success:
            raise NotCommitted(f"its outcome is unknown ({response.detail})")
        if response.body["outcome"] == "aborted":
            raise NotCommitted("it has aborted")
        return response.body["outcome"] == "committed" and self._xid not in self._runtime.branches._holders
