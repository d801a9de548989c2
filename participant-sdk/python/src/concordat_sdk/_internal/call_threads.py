"""The threads on which a blocking service runs the calls of batches and of ASGI."""

from __future__ import annotations

import contextvars
from collections.abc import Callable, Coroutine
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from concordat_sdk._internal.admissions import Admission
from concordat_sdk.batches import INTERRUPTED
from concordat_sdk.calls import Reply
from concordat_sdk.concurrency import run
from concordat_sdk.connections import MAX_CONNECTIONS
from concordat_sdk.runtime import Runtime


class CallThreads:
    """A call gets its thread only after its wait. So the threads never make a second queue in front of the places."""

    def __init__(self, runtime: Runtime, serve: Callable[[Admission], Coroutine[Any, Any, Reply]]) -> None:
        self.decisions = ThreadPoolExecutor(2 * MAX_CONNECTIONS, "concordat-decisions")
        self._work = ThreadPoolExecutor(
            2 * max(runtime.settings.max_prepares, 1) + runtime.max_queued, "concordat-work"
        )
        self._runtime = runtime
        self._serve = serve

    def start(self, admission: Admission, context: contextvars.Context) -> Future[Reply]:
        """Never waits. The future cannot be cancelled."""
        reply: Future[Reply] = self._runtime.scheduler._future()

        def serve() -> None:
            try:
                reply.set_result(run(self._serve(admission)))
            except BaseException as error:  # noqa: BLE001 - the future raises it
                reply.set_exception(error)

        def begin(_waiting: object = None) -> None:
            if not admission.may_run:  # its reply needs no query
                serve()
                return
            threads = self._work if self._runtime.protocol.uses_pool(admission.call) else self.decisions
            try:
                threads.submit(context.run, serve)
            except RuntimeError:  # the interpreter is shutting down, and starts no threads
                self._runtime._admissions.end(admission, INTERRUPTED)
                reply.set_result(INTERRUPTED)

        if admission.waiting is None:
            begin()
        else:
            admission.waiting.add_done_callback(begin)
        return reply
