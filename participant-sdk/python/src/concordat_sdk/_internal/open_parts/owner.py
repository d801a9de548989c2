"""A part between its first request and its prepare."""

from __future__ import annotations

import contextlib
import logging
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Any

from concordat_sdk._internal.http_calls import Response
from concordat_sdk._internal.open_parts.instance import Instance
from concordat_sdk._internal.open_parts.tickets import Ticket
from concordat_sdk.concurrency import uninterrupted
from concordat_sdk.errors import Doubt, describe, error_code
from concordat_sdk.exchange import HOLD_SECONDS
from concordat_sdk.joining.scope import PartFailed, Scope

if TYPE_CHECKING:
    from concordat_sdk._internal.joining.part import DatabasePart

log = logging.getLogger("concordat")

STAY_OPEN = "carry-vote, stay-open"
REPORT_SECONDS = 2
LONGEST_IDLE_MS = 2**31 - 1


class OpenPart:
    """Owns the place and the local transaction, which are in `held`. Any thread may call it.

    One user has the connection at a time: a request, or the first call that closes an idle part. If the part is closed
    during a request, that request rolls it back. It is created during its first request.
    """

    def __init__(
        self, first: DatabasePart, instance: Instance, held: contextlib.AsyncExitStack, tx: Any, remaining_ms: int
    ) -> None:
        self.first = first
        self.xid = first._entry.xid
        self.inner = first._inner  # of the latest request
        self.is_closed = False
        self._instance = instance
        self._store = first._database.store
        self._parts = first._runtime._open_parts
        self._lend: Callable[[], AbstractContextManager[Any]]
        self._lend = self._store.optional("_keep_open", tx) or (lambda: contextlib.nullcontext(tx))
        self._held = held.pop_all()
        self._deadline = time.monotonic() + remaining_ms / 1000
        self._lock = threading.RLock()  # a signal handler may call stop()
        self._requests = 1
        self._is_running = True

    async def begin(self) -> None:
        """Ends the first request. Raises as `turn` does."""
        async with self.turn(self.first.scope):
            self._parts.by_id[self.first._receipt] = self
            if self._parts.has_stopped:
                raise PartFailed("unavailable", f"{self.first._name} has stopped")
            self.first._runtime.branches._places.keep_open(self.first._place_ticket)
            if not self.first._is_rehearsed:
                self._parts.start(self._watch)

    def take_turn(self, count: int) -> None:
        """Raises PartFailed, and then leaves the part alone. Otherwise enter `turn` at once."""
        with self._lock:
            if self.is_closed:
                raise lost(self.first._name)
            if self._is_running or count != self._requests:
                why = "another request is running" if self._is_running else "another request has used this ticket"
                raise PartFailed("out-of-turn", f"{why}: call {self.first._name} one request at a time, each once")
            self._is_running, self._requests = True, self._requests + 1

    @contextlib.asynccontextmanager
    async def turn(self, scope: Scope) -> AsyncIterator[Any]:
        """Yields the store's transaction, and then gives the scope the new ticket. An error rolls the part back."""
        first = self.first
        try:
            with self._connection() as tx:
                yield tx
                remaining_ms = int((self._deadline - time.monotonic()) * 1000)
                await first._attempt._limit_idle_time(min(max(remaining_ms, 1), LONGEST_IDLE_MS))
            ticket = Ticket(first._name, first._receipt, self._requests, self._instance.url or "")
            ticket = self._instance.signed(self.xid, ticket)
            with self._lock:
                if self.is_closed:
                    raise PartFailed("transaction-closed", "the transaction has ended during this request")
                self._is_running = False
        except BaseException as error:
            await uninterrupted(self._fail(f"a request has failed ({_kind_of(error)})"), self._store.is_async)
            raise
        scope._confirm([first._receipt], [ticket])

    async def end(self, why: str | None) -> None:
        """Rolls the part back, now or after its request. With a reason it aborts the transaction."""
        with self._lock:
            was_closed, self.is_closed, is_idle = self.is_closed, True, not self._is_running
        if not was_closed:
            if is_idle:
                await self._roll_back()
            await self._report(why)

    async def close(self, count: int, step: dict[str, Any]) -> None:
        """Prepares and votes, if the caller has seen all requests."""
        with self._lock:
            if fits := not (self.is_closed or self._is_running) and count == self._requests:
                self.is_closed = True
        if not fits:
            await self.end(f"the caller has seen {count} of its requests, but it has begun {self._requests}")
            return
        try:
            async with self._ending():
                await self.first._prepare(step)
        except Exception as error:  # noqa: BLE001 - the leader tells the caller
            log.warning("%s: the open part cannot prepare: %s", self.xid, describe(error))
            await self._report(f"the prepare has failed ({_kind_of(error)})")
            return
        with contextlib.suppress(PartFailed):  # the leader asks for the vote, or has decided
            await self.first._wait_for_vote()

    async def _watch(self) -> None:
        why: str | None = "its owner has stopped waiting for the commit"
        try:
            while not self.is_closed and (seconds := self._deadline - time.monotonic()) > 0:
                response = await self._repeat_step(HOLD_SECONDS, seconds, lambda: not self.is_closed)
                if not (response.is_success and "part" in response.body):
                    is_over = response.is_success or response.status in (0, 404, 409)
                    why = None if is_over else f"the coordinators have answered its step with {response.status}"
                    return
                if count := response.body["part"]["count"]:
                    await self.close(count, response.body)
            why = None
        except Exception:
            log.exception("%s: an open part fails", self.xid)
        finally:
            await self.end(why)

    async def _fail(self, why: str) -> None:
        with self._lock:
            was_closed, self.is_closed = self.is_closed, True
        await self._roll_back()
        await self._report(None if was_closed else why)

    async def _roll_back(self) -> None:
        with contextlib.suppress(Exception):  # the error is this one, which starts the abort hooks
            async with self._ending():
                raise lost(self.first._name)

    async def _report(self, why: str | None) -> None:
        if why:
            await self._repeat_step(0, REPORT_SECONDS, lambda: True, failure=why)

    async def _repeat_step(self, hold: int, seconds: float, is_wanted: Callable[[], bool], **members: str) -> Response:
        step = self.first._step(**members)
        return await self.first._transaction._repeat_step(step, STAY_OPEN, hold, seconds, is_wanted)

    @contextlib.asynccontextmanager
    async def _ending(self) -> AsyncIterator[None]:
        """Gives the connection and the place back after the block."""
        try:
            with self._connection():
                async with self._held:
                    yield
        finally:
            self._parts.by_id.pop(self.first._receipt, None)

    @contextlib.contextmanager
    def _connection(self) -> Iterator[Any]:
        with self._lend() as self.first._attempt._tx:
            yield self.first._attempt._tx


def lost(name: str) -> PartFailed:
    """Returns the error for a request that comes too late."""
    return PartFailed("part-lost", f"the work of this transaction at {name} is rolled back or prepared")


def _kind_of(error: BaseException) -> str:
    """Names an error without its message, which may have data of the application."""
    if isinstance(error, PartFailed):
        return error.code
    if isinstance(error, Doubt):
        return str(error).partition(":")[0]
    return f"error {code}" if (code := error_code(error)) else type(error).__name__.lstrip("_")[:100]
