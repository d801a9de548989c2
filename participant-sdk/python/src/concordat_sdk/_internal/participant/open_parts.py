"""The open parts of one service in one process."""

from __future__ import annotations

import contextvars
import queue
import secrets
import threading
from typing import Any, Protocol

from concordat_sdk._internal.shared.concurrency import Job, Scheduler, Tasks, detached, run


class Closable(Protocol):
    """An open part, as its registry sees it."""

    async def close(self, count: int, step: dict[str, Any]) -> None: ...

    async def end(self, why: str | None) -> None: ...


class OpenParts:
    """Any thread may call it. Each part has a task or a thread, which waits at the leader."""

    def __init__(self, scheduler: Scheduler) -> None:
        self.by_id: dict[str, Closable] = {}
        self.has_stopped = False
        self._scheduler = scheduler
        self._prefix = secrets.token_hex(4)
        self._idle_threads = threading.Semaphore(0)
        self._jobs: queue.SimpleQueue[Job | None] = queue.SimpleQueue()
        self._tasks: set[Any] = set()

    def new_id(self) -> str:
        """Returns a name for a step. Its beginning stands for this process."""
        return self._prefix + secrets.token_hex(12)

    def has_issued(self, name: str) -> bool:
        """Tells whether this process has made the name."""
        return name.startswith(self._prefix)

    def start(self, job: Job) -> None:
        """Runs the job without the request's context. A ThreadPoolExecutor would wait for it before `atexit` runs."""
        if isinstance(self._scheduler, Tasks):
            self._tasks.add(task := detached(job(), contextvars.Context()))
            task.add_done_callback(self._tasks.discard)
            return
        if not self._idle_threads.acquire(blocking=False):
            threading.Thread(target=self._work, name="concordat-owner", daemon=True).start()
        self._jobs.put(job)

    async def stop(self) -> None:
        """Rolls back the parts that are still open."""
        self.has_stopped = True
        for part in list(self.by_id.values()):
            await part.end("the service has stopped")
        await self._scheduler.wait_for_all(self._tasks.copy(), 1)
        while self._idle_threads.acquire(blocking=False):
            self._jobs.put(None)

    def _work(self) -> None:
        while job := self._jobs.get():
            contextvars.Context().run(run, job())
            del job
            self._idle_threads.release()
