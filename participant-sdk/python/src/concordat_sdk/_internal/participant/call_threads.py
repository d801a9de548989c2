"""The threads on which a blocking service runs the calls of batches and of ASGI."""

from __future__ import annotations

import contextvars
from collections.abc import Callable, Coroutine
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from concordat_sdk._internal.participant.admissions import Admission
from concordat_sdk._internal.participant.batches import INTERRUPTED
from concordat_sdk._internal.participant.runtime import Runtime
from concordat_sdk._internal.shared.calls import Call, Reply
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.stores.connections import MAX_CONNECTIONS


class CallThreads:
    """A call gets its thread only after its wait. So the threads never make a second queue in front of the places.

    No method waits, and their futures cannot be cancelled.
    """

    def __init__(self, runtime: Runtime, serve: Callable[[Admission], Coroutine[Any, Any, Reply]]) -> None:
        self.decisions = ThreadPoolExecutor(2 * MAX_CONNECTIONS, "concordat-decisions")
        work_threads = 2 * max(runtime.settings.max_prepares, 1) + runtime.max_queued
        self._work = ThreadPoolExecutor(work_threads, "concordat-work")
        self._runtime = runtime
        self._serve = serve

    def start_all(self, calls: list[Call], context: contextvars.Context) -> list[Future[Reply]]:
        """Starts the calls of a batch, each with a copy of the context."""
        return [self.start(one, context.copy()) for one in self._runtime._admissions.admit_all(calls)]

    def start(self, admission: Admission, context: contextvars.Context) -> Future[Reply]:
        """Starts one call."""
        reply: Future[Reply] = self._runtime.scheduler._future()

        def serve() -> None:
            try:
                result = run(self._serve(admission))
            except BaseException as error:  # noqa: BLE001 - the future raises it
                reply.set_exception(error)
            else:
                reply.set_result(result)

        def begin(_waiting: object = None) -> None:
            threads = self._work if self._runtime.protocol.uses_pool(admission.call) else self.decisions
            if not admission.may_run:  # its reply needs no query
                serve()
            elif not _submit(threads, context, serve):
                self._runtime._admissions.end(admission, INTERRUPTED)
                reply.set_result(INTERRUPTED)

        if admission.waiting is None:
            begin()
        else:
            admission.waiting.add_done_callback(begin)
        return reply


def _submit(threads: ThreadPoolExecutor, context: contextvars.Context, job: Callable[[], None]) -> bool:
    try:
        threads.submit(context.run, job)
    except RuntimeError:  # the interpreter is shutting down, and starts no threads
        return False
    return True
