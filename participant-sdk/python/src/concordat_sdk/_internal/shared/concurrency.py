"""Lets one set of coroutines serve programs with threads and programs with asyncio.

With `Threads` a coroutine blocks and never suspends, so `run` finishes it without an event loop.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextvars
import inspect
import threading
from collections.abc import Callable, Collection, Coroutine
from contextlib import AbstractAsyncContextManager
from typing import Any, Generic, TypeAlias, TypeVar

from concordat_sdk._internal.shared import http_calls

T = TypeVar("T")
Job: TypeAlias = Callable[[], Coroutine[Any, Any, None]]
HOOK_THREADS = 4

_shielded: set[asyncio.Task[Any]] = set()  # a loop keeps only weak references


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    """Finishes a coroutine that never suspends. Raises TypeError if it does."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value  # type: ignore[no-any-return]
    coroutine.close()
    raise TypeError("the store is not asynchronous, but the work is: write `def`, or use AsyncParticipants")


async def uninterrupted(coroutine: Coroutine[Any, Any, T], is_async: bool = True) -> T:
    """Awaits a coroutine that goes on if the caller is cancelled."""
    if not is_async:
        return await coroutine
    return await asyncio.shield(detached(coroutine))


def detached(coroutine: Coroutine[Any, Any, T], context: contextvars.Context | None = None) -> asyncio.Task[T]:
    """Starts a task that goes on without a reference to it."""
    task = asyncio.create_task(coroutine, context=context)
    _shielded.add(task)
    task.add_done_callback(_shielded.discard)
    return task


async def call_function(function: Callable[[T], Any], argument: T, is_async: bool) -> Any:
    """Calls a function of the application. Raises TypeError if a blocking caller would skip its body."""
    result = function(argument)
    if is_async:
        return await result
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError("the function is `async def`: use the class whose name begins with Async")
    return result


async def pause(scheduler: Scheduler, seconds: float) -> None:
    """Waits between two attempts."""
    await scheduler.wait(scheduler.event(), seconds)


class Blocking(Generic[T]):
    """Lets `with` use an asynchronous context manager that never suspends and swallows no error."""

    def __init__(self, manager: AbstractAsyncContextManager[T]) -> None:
        self._manager = manager

    def __enter__(self) -> T:
        return run(self._manager.__aenter__())

    def __exit__(self, *error: Any) -> None:  # noqa: PYI036 - they are only passed on
        run(self._manager.__aexit__(*error))


class Threads:
    """Waits by blocking, and runs jobs on threads."""

    event = threading.Event
    semaphore = threading.Semaphore

    def __init__(self) -> None:
        self._pool = concurrent.futures.ThreadPoolExecutor(HOOK_THREADS, "concordat-hooks")

    async def request(self, *arguments: Any, **options: Any) -> http_calls.Response:
        """Sends an HTTP request."""
        return http_calls.request(*arguments, **options)

    async def wait(self, event: Any, seconds: float) -> bool:
        """Waits for the event. Returns False after a time-out."""
        return bool(event.wait(seconds))

    async def acquire(self, semaphore: Any, seconds: float) -> bool:
        """Takes the semaphore. Returns False after a time-out."""
        return bool(semaphore.acquire(timeout=seconds))

    def spawn(self, job: Job) -> Any:
        """Starts a long job on a thread of its own, and returns the thread."""
        thread = threading.Thread(target=lambda: run(job()), name="concordat", daemon=True)
        thread.start()
        return thread

    async def join(self, thread: Any, seconds: float) -> None:
        """Waits for a job of `spawn` that was told to end."""
        thread.join(seconds)

    def submit(self, job: Job, context: contextvars.Context) -> Any:
        """Queues a short job, and returns its future."""
        try:
            return self._pool.submit(context.run, lambda: run(job()))
        except RuntimeError:  # the interpreter is shutting down, and starts no threads
            done: concurrent.futures.Future[None] = concurrent.futures.Future()
            done.set_result(context.run(lambda: run(job())))
            return done

    async def wait_for_all(self, futures: Collection[Any], seconds: float) -> None:
        """Waits for jobs of `submit`."""
        concurrent.futures.wait(futures, seconds)

    def _future(self) -> Any:
        """Returns a future that cannot be cancelled."""
        future: concurrent.futures.Future[Any] = concurrent.futures.Future()
        future.set_running_or_notify_cancel()
        return future

    async def _result(self, future: Any) -> Any:
        return future.result()


class Tasks:
    """Waits in the running event loop, and runs jobs as its tasks."""

    event = asyncio.Event
    semaphore = asyncio.Semaphore

    async def request(self, *arguments: Any, **options: Any) -> http_calls.Response:
        """Sends an HTTP request."""
        return await http_calls.request_async(*arguments, **options)

    async def wait(self, event: Any, seconds: float) -> bool:
        """Waits for the event. Returns False after a time-out."""
        return await _in_time(event.wait(), seconds)

    async def acquire(self, semaphore: Any, seconds: float) -> bool:
        """Takes the semaphore. Returns False after a time-out."""
        if not semaphore.locked():  # a timer costs more than the rest
            return bool(await semaphore.acquire())
        return await _in_time(semaphore.acquire(), seconds)

    def spawn(self, job: Job) -> Any:
        """Starts a long job, and returns its task."""
        return asyncio.get_running_loop().create_task(job(), name="concordat")

    async def join(self, task: Any, seconds: float) -> None:
        """Waits for a job of `spawn` that was told to end, and cancels it after the time."""
        await asyncio.wait([task], timeout=seconds)
        if task.cancel():
            await asyncio.wait([task], timeout=seconds)

    def submit(self, job: Job, context: contextvars.Context) -> Any:
        """Starts a short job, and returns its task."""
        return asyncio.get_running_loop().create_task(job(), context=context)

    async def wait_for_all(self, futures: Collection[Any], seconds: float) -> None:
        """Waits for jobs of `submit`."""
        if futures:
            await asyncio.wait(futures, timeout=seconds)

    def _future(self) -> Any:
        """Returns a future. It is cancelled with a task that awaits it."""
        return asyncio.get_running_loop().create_future()

    async def _result(self, future: Any) -> Any:
        return await future


Scheduler: TypeAlias = Threads | Tasks


async def _in_time(waiting: Coroutine[Any, Any, Any], seconds: float) -> bool:
    try:
        async with asyncio.timeout(seconds):
            await waiting
    except TimeoutError:
        return False
    return True
