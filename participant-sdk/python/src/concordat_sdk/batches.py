"""Serves POST /v1/branches/batch, which brings several calls in one request."""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Callable
from typing import Any

from concordat_sdk.calls import MAX_BODY, Call, Reply, read_call, rejection
from concordat_sdk.concurrency import Scheduler

MAX_CALLS = 256  # in one batch, and unfinished in all batches
PATIENCE_SECONDS = 0.05
STILL_RUNNING = rejection(500, "still running")  # 503 would say that the call has no effect
INTERRUPTED = rejection(500, "the call was interrupted")


def is_batch(method: str, path: str) -> bool:
    """Tells whether a request is a batch. The application may have removed the prefix of its path."""
    return method == "POST" and (path == "/batch" or path.endswith("/branches/batch"))


def read_batch(body: bytes) -> list[Call | Reply] | Reply:
    """Parses a batch. A Reply stands for an invalid batch, or for an invalid call in it."""
    if len(body) > MAX_BODY:
        return rejection(413, "the body is too long")
    try:
        listed = json.loads(body)["requests"]
        texts = [text for one in listed for text in (one["path"], one["body"], *one["headers"].values())]
        if 0 < len(listed) <= MAX_CALLS and all(isinstance(text, str) for text in texts):
            return [read_call("POST", one["path"], one["headers"], one["body"].encode()) for one in listed]
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError):
        pass
    return rejection(400, "the body needs 1 to 256 requests, each with path, headers and body")


class Batches:
    """Runs the calls of batches. Any thread may call it.

    `start` begins a call on another thread or task, and returns its future. `busy` returns the reply for a call that
    finds no room.
    """

    def __init__(self, scheduler: Scheduler, start: Callable[[Call], Any], busy: Callable[[], Reply]) -> None:
        self._scheduler = scheduler
        self._start = start
        self._busy = busy
        self._room = threading.Semaphore(MAX_CALLS)  # it is only tried, so it never blocks

    async def answer(self, calls: list[Call | Reply]) -> Reply:
        """Runs the calls at the same time.

        A call that waits for a lock must not delay the others. So the answer leaves when some calls
        have ended and then none for a while. The remaining calls go on.
        """
        progress = _Progress(self._scheduler, len(calls))
        for position, call in enumerate(calls):
            if isinstance(call, Reply):
                progress.end(position, call)
            elif self._room.acquire(blocking=False):
                self._run(call, position, progress)
            else:
                progress.end(position, self._busy())
        ended = await progress.wait()
        bodies = [ended.get(position, STILL_RUNNING).body for position in range(len(calls))]
        return Reply(200, f'{{"answers": [{", ".join(bodies)}]}}')

    def _run(self, call: Call, position: int, progress: _Progress) -> None:
        def end(future: Any) -> None:
            self._room.release()
            has_failed = future.cancelled() or future.exception() is not None
            progress.end(position, INTERRUPTED if has_failed else future.result())

        try:
            future = self._start(call)
        except RuntimeError:  # the interpreter is shutting down, and starts no threads
            self._room.release()
            progress.end(position, INTERRUPTED)
        else:
            future.add_done_callback(end)


class _Progress:
    """The replies of one batch so far. The waiter wakes once a period, not for each call."""

    def __init__(self, scheduler: Scheduler, count: int) -> None:
        self._scheduler = scheduler
        self._count = count
        self._replies: dict[int, Reply] = {}
        self._last_end: float | None = None
        self._is_complete: Any = scheduler.event()

    def end(self, position: int, reply: Reply) -> None:
        self._last_end = time.monotonic()
        self._replies[position] = reply
        if len(self._replies) == self._count:
            self._is_complete.set()

    async def wait(self) -> dict[int, Reply]:
        seconds = PATIENCE_SECONDS
        while seconds > 0 and not await self._scheduler.wait(self._is_complete, seconds):
            if self._last_end is not None:
                seconds = self._last_end + PATIENCE_SECONDS - time.monotonic()
        return self._replies
