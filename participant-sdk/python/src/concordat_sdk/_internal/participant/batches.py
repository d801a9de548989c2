"""Serves POST /v1/branches/batch, which brings several calls in one request."""

from __future__ import annotations

import functools
import json
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

from concordat_sdk._internal.shared.calls import MAX_BODY, Call, Reply, read_call, rejection
from concordat_sdk._internal.shared.concurrency import Scheduler
from concordat_sdk._internal.shared.stores.blockers import Answer

MAX_CALLS = 256  # in one batch, and unfinished in all batches
PATIENCE_SECONDS = 0.05
_LONGEST_PATIENCE_SECONDS = 0.5
STILL_RUNNING = rejection(500, "still running")  # 503 would say that the call has no effect
_PREPARE_RUNS = Reply(503, '{"status": 503, "retry_after_ms": 0, "reason": "still running"}')
INTERRUPTED = rejection(500, "the call was interrupted")


def read_batch(body: bytes) -> list[Call | Reply] | Reply:
    """Parses a batch. A Reply stands for an invalid batch, or for an invalid call in it."""
    if len(body) > MAX_BODY:
        return rejection(413, "the body is too long")
    try:
        listed = json.loads(body)["requests"]
        texts = [text for one in listed for text in (one["path"], one["body"], *one["headers"].values())]
        if 0 < len(listed) <= MAX_CALLS and all(isinstance(text, str) for text in texts):
            return [read_call("POST", one["path"], one["headers"], one["body"].encode()) for one in listed]
    except ValueError, KeyError, TypeError, AttributeError, RecursionError:
        pass
    return rejection(400, "the body needs 1 to 256 requests, each with path, headers and body")


class Batches:
    """Runs the calls of batches. Any thread may call it.

    `start_all` begins calls on other threads or tasks, and returns their futures. It gets them together, so that they
    can share statements. `busy` returns the reply for a call that finds no room. `ask` is that of Blockers.
    """

    def __init__(
        self,
        scheduler: Scheduler,
        start_all: Callable[[list[Call]], Sequence[Any]],
        busy: Callable[[], Reply],
        ask: Callable[[], Any],
    ) -> None:
        self._scheduler = scheduler
        self._start_all = start_all
        self._busy = busy
        self._ask = ask
        self._running: set[Any] = set()  # a loop keeps only weak references to its tasks
        self._lock = threading.Lock()
        self._room = MAX_CALLS

    async def answer(self, calls: list[Call | Reply]) -> Reply:
        """Runs the calls at the same time.

        A call that waits for a lock must not delay the others, because their answers may release that lock. So the
        answer can leave when some calls have ended and then none for a while. The remaining calls go on.
        """
        progress, accepted = _Progress(self._scheduler, len(calls), self._ask), {}
        for position, call in enumerate(calls):
            if isinstance(call, Reply):
                progress.end(position, call)
            elif self._take_room():
                accepted[position] = call
            else:
                progress.end(position, self._busy())
        for position, future in zip(accepted, self._start_all(list(accepted.values())), strict=True):
            self._running.add(future)
            future.add_done_callback(functools.partial(self._end, progress, position))
        ended = await progress.wait()
        bodies = [(ended.get(position) or _unfinished(call)).body for position, call in enumerate(calls)]
        return Reply(200, f'{{"answers": [{", ".join(bodies)}]}}')

    def _take_room(self) -> bool:
        with self._lock:
            has_room = self._room > 0
            self._room -= has_room
        return has_room

    def _end(self, progress: _Progress, position: int, future: Any) -> None:
        self._running.discard(future)
        with self._lock:
            self._room += 1
        has_failed = future.cancelled() or future.exception() is not None
        progress.end(position, INTERRUPTED if has_failed else future.result())


def _unfinished(call: Call | Reply) -> Reply:
    return _PREPARE_RUNS if isinstance(call, Call) and call.operation == "prepare" else STILL_RUNNING


class _Progress:
    """The replies of one batch so far. The waiter wakes once a period, not for each call."""

    def __init__(self, scheduler: Scheduler, count: int, ask: Callable[[], Any]) -> None:
        self._scheduler = scheduler
        self._count = count
        self._ask = ask
        self._replies: dict[int, Reply] = {}
        self._last_end: float | None = None
        self._is_due: Any = scheduler.event()

    def end(self, position: int, reply: Reply) -> None:
        self._last_end = time.monotonic()
        self._replies[position] = reply
        if len(self._replies) == self._count:
            self._is_due.set()

    async def wait(self) -> dict[int, Reply]:
        seconds = PATIENCE_SECONDS
        while seconds > 0 and not await self._scheduler.wait(self._is_due, seconds):
            if self._last_end is not None:
                seconds = self._next_wait(time.monotonic() - self._last_end)
        return self._replies

    def _next_wait(self, idle: float) -> float:
        if idle < PATIENCE_SECONDS:
            return PATIENCE_SECONDS - idle
        if idle < _LONGEST_PATIENCE_SECONDS:
            self._ask().add_done_callback(self._hear)
        return min(PATIENCE_SECONDS, _LONGEST_PATIENCE_SECONDS - idle)

    def _hear(self, asked: Any) -> None:
        answer: Answer = asked.result()
        if answer.may_block:
            self._is_due.set()
