"""The participants of a service, and the routes that coordinators call."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping
from concurrent.futures import Future
from typing import Any, Unpack

from concordat_sdk._internal.inner.statements import checked_level
from concordat_sdk._internal.joining.blocks import AsyncTransactionBlock, TransactionBlock
from concordat_sdk._internal.participant.batches import Batches
from concordat_sdk._internal.participant.call_threads import CallThreads
from concordat_sdk._internal.participant.facts import FactsRequest
from concordat_sdk._internal.participant.runtime import Runtime
from concordat_sdk._internal.service import Service
from concordat_sdk._internal.shared import forks, web
from concordat_sdk._internal.shared.calls import Call, Reply
from concordat_sdk._internal.shared.concurrency import Blocking, Tasks, run, uninterrupted
from concordat_sdk.options import Options, Settings
from concordat_sdk.store import Adapter, AsyncStore, Store, Tx


class Participants(Service[Tx]):
    """The participants of a service whose store blocks and whose functions are `def`.

        service = Participants(SQLAlchemyStore(engine), coordinators=["http://c1:8700"], url="http://orders:8080")

        @service.on("orders")
        def place(session, order): ...

    `Options` describes the keyword arguments. Any thread may call the methods.
    """

    def __init__(self, store: Store[Tx], **options: Unpack[Options]) -> None:
        super().__init__(Adapter(store, is_async=False), Settings(**options))

    def _reset(self) -> None:
        super()._reset()
        runtime = self._runtime
        self._threads = CallThreads(runtime, self._serve_admitted)

        def start_all(calls: list[Call]) -> list[Future[Reply]]:
            return self._threads.start_all(calls, self._outside_requests)

        self._batches = Batches(runtime.scheduler, start_all, self._put_off, runtime.branches._blockers.ask)
        self._batches_in_loop = Batches(
            Tasks(),
            lambda calls: [asyncio.wrap_future(future) for future in start_all(calls)],
            self._put_off,
            lambda: asyncio.wrap_future(runtime.branches._blockers.ask()),
        )

    def start(self) -> None:
        """Registers the participants and starts recovery in the background. Logs what is wrong with the setup.

        Call it in each process that serves, before migrations. A second call does nothing. Raises ValueError or
        TypeError if `url` or `coordinators` is invalid.
        """
        if self._start():
            forks.start_in_workers(self.start)
            run(self._log_problems())
            self._store.release_thread()

    def stop(self) -> None:
        """Puts new work off, and waits up to `stop_timeout` for prepared branches and hooks. Then ends recovery.

        The routes still serve commits and aborts afterwards.
        """
        run(self._stop())

    @contextlib.contextmanager
    def recovering(self) -> Iterator[None]:
        """Ends prepared branches in doubt during the block, for a process that only migrates. It does not register."""
        recovery = self._start_for_migration()
        try:
            yield
        finally:
            run(recovery.stop())

    def transaction(
        self, *, timeout: float | None = None, metadata: Mapping[str, str] | None = None, isolation: str | None = None
    ) -> TransactionBlock[Tx]:
        """Returns a block or a decorator whose database work and HTTP calls commit together.

        The block gets the store's session or connection. The transaction aborts after `timeout` seconds. An error of
        the block aborts it too, and passes unchanged. `isolation` is a level such as "serializable". Inside joined
        work, the block belongs to that work and ignores the other arguments. Raises NotBegun before the block, and
        Aborted or OutcomeUnknown after it.

        Joining is beta: see docs/reference/stability.md.
        """
        return TransactionBlock(lambda: self._member, timeout, metadata, isolation)

    def local_transaction(self, *, isolation: str | None = None) -> contextlib.AbstractContextManager[Tx]:
        """Returns a block that is an inner transaction of the joined work, which fails if the block fails.

        Without joined work it is an ordinary transaction of the store. So one handler serves both kinds of requests.
        """
        return Blocking(self._local_transaction(checked_level(isolation)))

    def fence(self, tx: Tx, lock: str, token: int) -> None:
        """Does what `Branch.fence` does, in any open transaction of the store. The request need not have joined."""
        run(self._fence(tx, lock, token))

    def problem(self) -> str | None:
        """Returns what keeps the service from taking part and how to correct it, or None. Use it for readiness."""
        self._resume_after_fork()
        return run(self._problem())

    def serve(self, method: str, path: str, headers: Mapping[str, str], body: bytes) -> Reply:
        """Answers a request below /v1/branches, for any framework. The names of the headers must be in lower case."""
        self._resume_after_fork()
        incoming = self._read(method, path, headers, body)
        if isinstance(incoming, FactsRequest):
            return run(self._runtime._facts.answer(incoming))
        incoming = run(self._check_database(incoming, headers))
        return run(self._serve_incoming(incoming, self._batches))

    def carry_out(self, call: Call) -> Reply:
        """Carries out a call without HTTP and without the secret, and waits for its hooks. It is for tests."""
        return run(self._carry_out(call))

    def wsgi(self, environ: Mapping[str, Any], start_response: Callable[..., Any]) -> Iterable[bytes]:
        """Serves the routes as a WSGI application. Mount it at /v1/branches."""
        return web.serve_wsgi(self.serve, self.reply_headers, environ, start_response)

    async def asgi(self, scope: Mapping[str, Any], receive: web.Receive, send: web.Send) -> None:
        """Serves the routes as an ASGI application, on threads of its own. Mount it at /v1/branches."""
        await web.serve_asgi(self._serve_on_thread, self.reply_headers, scope, receive, send)

    async def _serve_on_thread(self, method: str, path: str, headers: Mapping[str, str], body: bytes) -> Reply:
        self._resume_after_fork()
        incoming = self._read(method, path, headers, body)
        if isinstance(incoming, FactsRequest):
            return await self._runtime._facts.answer(incoming, in_loop=True)
        if self._doubts_database(incoming, headers):
            checked = self._threads.decisions.submit(run, self._check_database(incoming, headers))
            incoming = await asyncio.wrap_future(checked)
        if isinstance(incoming, Call):
            admission = self._runtime._admissions.admit(incoming)
            return await asyncio.wrap_future(self._threads.start(admission, contextvars.copy_context()))
        return await self._serve_incoming(incoming, self._batches_in_loop)

    def _active_runtime(self) -> Runtime:
        self._resume_after_fork()
        return self._runtime

    def _defer_start(self) -> bool:
        """In the master of a server, leaves the start to the workers, and returns True."""
        self._check_url()
        is_deferred = forks.start_in_workers(self.start)
        self._was_started |= is_deferred
        return is_deferred

    def _resume_after_fork(self) -> None:
        """A child has no threads. It starts them at its first request, so children that never serve have none."""
        self._leave_parent()
        if self._was_started and self._recovery is None:
            self._start()


class AsyncParticipants(Service[Tx]):
    """The participants of a service whose store is asynchronous and whose functions are `async def`.

    `Options` describes the keyword arguments. Call the methods in one event loop.
    """

    def __init__(self, store: AsyncStore[Tx], **options: Unpack[Options]) -> None:
        super().__init__(Adapter(store, is_async=True), Settings(**options))
        self._first_check: asyncio.Task[None] | None = None

    def _reset(self) -> None:
        super()._reset()
        runtime = self._runtime
        self._batches = Batches(runtime.scheduler, self._start_all, self._put_off, runtime.branches._blockers.ask)

    def _start_all(self, calls: list[Call]) -> list[asyncio.Future[Reply]]:
        loop, outside = asyncio.get_running_loop(), self._outside_requests
        return [
            loop.create_task(self._serve_admitted(one), context=outside.copy())
            for one in self._runtime._admissions.admit_all(calls)
        ]

    def start(self) -> None:
        """Registers the participants and starts recovery in the running loop. See `Participants.start`."""
        if self._start():
            self._first_check = asyncio.get_running_loop().create_task(self._log_problems())

    async def stop(self) -> None:
        """Puts new work off, and waits up to `stop_timeout` for prepared branches and hooks. Then ends recovery."""
        await self._stop()
        if self._first_check is not None:
            await self._runtime.scheduler.join(self._first_check, 1)

    @contextlib.asynccontextmanager
    async def recovering(self) -> AsyncIterator[None]:
        """Ends prepared branches in doubt during the block, for a process that only migrates. It does not register."""
        recovery = self._start_for_migration()
        try:
            yield
        finally:
            await recovery.stop()

    def transaction(
        self, *, timeout: float | None = None, metadata: Mapping[str, str] | None = None, isolation: str | None = None
    ) -> AsyncTransactionBlock[Tx]:
        """Does for `async with` and `async def` what `Participants.transaction` does. Cancelling the block aborts.

        Joining is beta: see docs/reference/stability.md.
        """
        return AsyncTransactionBlock(lambda: self._member, timeout, metadata, isolation)

    def local_transaction(self, *, isolation: str | None = None) -> contextlib.AbstractAsyncContextManager[Tx]:
        """Does for `async with` what `Participants.local_transaction` does."""
        return self._local_transaction(checked_level(isolation))

    async def fence(self, tx: Tx, lock: str, token: int) -> None:
        """Does what `Participants.fence` does."""
        await self._fence(tx, lock, token)

    async def problem(self) -> str | None:
        """Returns what keeps the service from taking part and how to correct it, or None. Use it for readiness."""
        return await self._problem()

    async def serve(self, method: str, path: str, headers: Mapping[str, str], body: bytes) -> Reply:
        """Answers a request below /v1/branches, for any framework. The names of the headers must be in lower case.

        If the caller is cancelled, the call goes on. So its connection returns to the pool, and its hooks run.
        """
        incoming = self._read(method, path, headers, body)
        if isinstance(incoming, FactsRequest):
            return await self._runtime._facts.answer(incoming)
        if self._doubts_database(incoming, headers):
            incoming = await uninterrupted(self._check_database(incoming, headers))
        return await uninterrupted(self._serve_incoming(incoming, self._batches))

    async def carry_out(self, call: Call) -> Reply:
        """Carries out a call without HTTP and without the secret, and waits for its hooks. It is for tests."""
        return await self._carry_out(call)

    async def asgi(self, scope: Mapping[str, Any], receive: web.Receive, send: web.Send) -> None:
        """Serves the routes as an ASGI application. Mount it at /v1/branches."""
        await web.serve_asgi(self.serve, self.reply_headers, scope, receive, send)
