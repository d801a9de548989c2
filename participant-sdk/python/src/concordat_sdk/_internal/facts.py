"""Answers GET /v1/branches/facts, from which `concordat check` judges a service and its database."""

from __future__ import annotations

import asyncio
import contextvars
import functools
import json
import threading
from collections.abc import Awaitable, Callable
from typing import Any

from concordat_sdk.calls import Reply
from concordat_sdk.concurrency import Scheduler
from concordat_sdk.errors import error_code, message
from concordat_sdk.options import Settings

SECONDS = 3
LATE = {"problem": f"the database has not answered within {SECONDS} s: check the server and its connections"}
MISSING = (
    "concordat_facts() is missing or not granted: run `concordat schema apply`, and GRANT EXECUTE to the service's user"
)
MISSING_CODES = ("42883", "42501", 1305, 1370)


def asks_for_facts(method: str, path: str) -> bool:
    """Tells whether a request is for this route. The application may have removed the prefix of its path."""
    return method == "GET" and (path == "/facts" or path.endswith("/branches/facts"))


class Facts:
    """Requests share the read that is under way, so a silent database costs one connection. Any thread may call it."""

    def __init__(self, settings: Settings, scheduler: Scheduler, read: Callable[[], Awaitable[str]]) -> None:
        self._service = {
            "library": "python",
            "strict": settings.strict,
            "has_secret": settings.secret_file is not None,
            "groups": len(settings.groups) or 1,
        }
        self._scheduler = scheduler
        self._read = read
        self._lock = threading.Lock()
        self._asked: Any = None
        self._job: Any = None  # a loop keeps only weak references

    async def answer(self, *, in_loop: bool = False) -> Reply:
        """Returns within SECONDS. With `in_loop`, a blocking service waits in the running event loop."""
        with self._lock:
            if self._asked is None or self._asked.done():
                future = self._scheduler._future()
                self._job = contextvars.Context().run(self._scheduler.spawn, functools.partial(self._fulfil, future))
                self._asked = future
            asked = self._asked
        if in_loop:
            await asyncio.wait([asyncio.wrap_future(asked)], timeout=SECONDS)
        else:
            await self._scheduler.wait_for_all([asked], SECONDS)
        found = asked.result() if asked.done() else LATE
        return Reply(200, json.dumps({"status": 200, "service": self._service, **found}))

    async def _fulfil(self, future: Any) -> None:
        found: dict[str, Any] = LATE
        try:
            found = {"database": json.loads(await self._read())}
        except Exception as error:  # noqa: BLE001 - stores raise the errors of their libraries
            is_missing = error_code(error) in MISSING_CODES
            found = {"problem": MISSING if is_missing else f"the facts cannot be read: {message(error)}"}
        finally:
            future.set_result(found)
