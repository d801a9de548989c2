"""The connections for decisions. No request of the application can take them."""

from __future__ import annotations

import contextlib
import math
import time
from collections.abc import Callable, Sequence
from typing import Any

from concordat_sdk._internal.inner import own_rows
from concordat_sdk._internal.inner.work_state import beside_work
from concordat_sdk._internal.shared.concurrency import Scheduler
from concordat_sdk.errors import Unavailable, is_connection_lost, message
from concordat_sdk.store import Adapter, DecisionConnection, Value, resolved

MAX_CONNECTIONS = 8
USUAL_CONNECTIONS = 4  # further ones stay open only while they are needed
WAIT_SECONDS = 5
SPARE_SECONDS = 1  # for which `query_apart` reuses a connection, so that it does not outlive a fail-over for long
NO_CONNECTIONS = "on MySQL decisions must not use the pool of the work: give the store open_decision_connection()"

Job = Callable[[Any], Any]  # it gets the connection, and may return an awaitable


class _NotOpened(Unavailable):
    """The server has given no connection."""


class DecisionConnections:
    """A small pool. Any thread may call it.

    It keeps idle connections only while the service runs. So a test leaves none open that would keep its runner from
    dropping the database.
    """

    def __init__(self, store: Adapter, scheduler: Scheduler) -> None:
        self.keeps_idle = False
        self._store = store
        self._scheduler = scheduler
        self._slots = scheduler.semaphore(MAX_CONNECTIONS)
        self._uses_pool = False  # the store opens no connections itself
        self._refusals = 0  # counts the jobs that got no connection
        self._idle: list[DecisionConnection] = []
        self._busy: list[DecisionConnection] = []
        self._spares: list[tuple[float, DecisionConnection]] = []  # of `query_apart`, each with the end of its time
        self._withheld: list[float] = []  # for each slot whose connection the server has refused, the time of that
        self._needed_until = 0.0  # of the connections beyond the usual ones

    async def query(self, sql: str, values: Sequence[Value]) -> Any:
        """Runs SQL that is safe to repeat. Raises Unavailable if nothing was sent."""
        return await self.use(lambda connection: connection.query(sql, values))

    async def use(self, job: Job) -> Any:
        """Like `query`, for several statements on one connection."""
        with beside_work(), own_rows.unlimited():
            await self._close_spares(time.monotonic())  # the polls of recovery come by here
            return await self._use_any(job)

    async def _use_any(self, job: Job) -> Any:
        if self._uses_pool:
            return await job(_OnPool(self._store))
        deadline, seconds = time.monotonic() + WAIT_SECONDS, float(WAIT_SECONDS)
        self._release_withheld()
        while await self._scheduler.acquire(self._slots, seconds):
            is_withheld, had_others = False, bool(self._busy)
            try:
                return await self._use(job)
            except _NotOpened:
                seconds = deadline - time.monotonic()
                is_withheld = (had_others or bool(self._busy)) and seconds > 0
                if not is_withheld:
                    raise
                self._withheld.append(time.monotonic())  # the job waits for one of the open connections
            finally:
                if not is_withheld:
                    self._slots.release()
        self._refusals += 1
        raise Unavailable("all connections for decisions are busy")

    def _release_withheld(self) -> None:
        with contextlib.suppress(IndexError):  # none is left
            while self._withheld[0] + WAIT_SECONDS < time.monotonic():
                self._withheld.pop(0)
                self._slots.release()

    async def query_apart(self, sql: str, values: Sequence[Value], fallback: Adapter) -> Any:
        """Runs repeatable SQL that may wait for a decision: on a further connection, or else on `fallback`'s pool."""
        with beside_work(), own_rows.unlimited():
            await self._close_spares(time.monotonic())
            try:
                return await self._query_spare(*self._spares.pop(), sql, values)
            except Exception as error:
                if not isinstance(error, IndexError) and not is_connection_lost(error, without_state=True):
                    raise
            if (connection := await self._open(Unavailable)) is None:
                return await fallback.query(sql, values, None)
            return await self._query_spare(time.monotonic() + SPARE_SECONDS, connection, sql, values)

    async def _query_spare(self, until: float, spare: DecisionConnection, sql: str, values: Sequence[Value]) -> Any:
        is_kept = False
        try:
            result = await resolved(spare.query(sql, values))
            if is_kept := self.keeps_idle:
                self._spares.append((until, spare))
            return result
        finally:
            if not is_kept:
                await _close(spare)

    async def _close_spares(self, now: float) -> None:
        for spare in [one for one in self._spares.copy() if one[0] < now]:
            with contextlib.suppress(ValueError):  # another thread has taken it
                self._spares.remove(spare)
                await _close(spare[1])

    async def close_idle(self) -> None:
        """Closes the connections that are not in use."""
        await self._close_spares(math.inf)
        while connection := self._take_idle():
            await _close(connection)

    async def _use(self, job: Job) -> Any:
        failure: type[Exception] = _NotOpened
        if connection := self._take_idle():
            try:
                return await self._run(connection, job)
            except Exception as error:
                if not is_connection_lost(error, without_state=True):
                    raise
            failure = ConnectionError  # the first attempt may have had an effect
            await self.close_idle()
        connection = await self._open(failure)
        if connection is None:
            if self._store.is_mysql():
                raise Unavailable(NO_CONNECTIONS)
            self._uses_pool = True
            return await job(_OnPool(self._store))
        return await self._run(connection, job)

    async def _open(self, failure: type[Exception]) -> DecisionConnection | None:
        try:
            return await self._store.open_decision_connection()
        except Exception as error:
            self._refusals += 1
            raise failure(message(error) or type(error).__name__) from error

    async def _run(self, connection: DecisionConnection, job: Job) -> Any:
        is_usable = False
        self._busy.append(connection)
        if len(self._busy) > USUAL_CONNECTIONS:
            self._needed_until = time.monotonic() + WAIT_SECONDS
        try:
            result = await resolved(job(connection))
            is_usable = True
            return result
        except Exception as error:
            is_usable = not is_connection_lost(error, without_state=True)
            raise
        finally:
            self._busy.remove(connection)
            is_needed = len(self._idle) < USUAL_CONNECTIONS or time.monotonic() < self._needed_until
            if is_usable and self.keeps_idle and is_needed:
                self._idle.append(connection)
            else:
                await _close(connection)

    def _take_idle(self) -> DecisionConnection | None:
        try:
            return self._idle.pop(0)  # in turn, so that the polls keep all of them alive
        except IndexError:
            return None


class _OnPool:
    def __init__(self, store: Adapter) -> None:
        self._store = store

    async def query(self, sql: str, values: Sequence[Value]) -> Any:
        return await self._store.query(sql, values, None)


async def _close(connection: DecisionConnection) -> None:
    with contextlib.suppress(Exception):  # the connection may be broken
        await resolved(connection.close())
