"""Answers GET /v1/branches/facts, from which `concordat check` judges a service and its database."""

from __future__ import annotations

import asyncio
import contextvars
import functools
import json
import threading
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from concordat_sdk._internal.participant.clean_up import CleanUp
from concordat_sdk._internal.participant.registration import Registration
from concordat_sdk._internal.shared.calls import Reply
from concordat_sdk._internal.shared.concurrency import Scheduler
from concordat_sdk.errors import error_code, message
from concordat_sdk.options import Settings

SECONDS = 3
PROBE_SECONDS = 2
NO_ANSWER = "it does not answer"
LATE = {"problem": f"the database has not answered within {SECONDS} s: check the server and its connections"}
MISSING = (
    "concordat_facts() is missing or not granted: run `concordat schema apply --database URL --grant service=ROLE`"
)
MISSING_CODES = ("42883", "42501", 1305, 1370)


@dataclass(frozen=True)
class FactsRequest:
    """`probes` is the header Concordat-Probe: the URLs of nodes and peers, separated by spaces."""

    probes: str


class Facts:
    """Requests share the read that is under way, so a silent database costs one connection. Any thread may call it."""

    def __init__(
        self, settings: Settings, scheduler: Scheduler, read: Callable[[], Awaitable[str]], clean_up: CleanUp
    ) -> None:
        self._service = {
            "library": "python",
            "strict": True,
            "has_secret": True,
            "groups": len(settings.groups) or 1,
        }
        self.shares_pooler = False
        self.registrations: dict[str, Registration] = {}  # recovery provides them
        self._tls = settings.tls
        self._scheduler = scheduler
        self._read = read
        self._clean_up = clean_up
        self._lock = threading.Lock()
        self._asked: Any = None
        self._job: Any = None  # a loop keeps only weak references

    async def answer(self, request: FactsRequest, *, in_loop: bool = False) -> Reply:
        """Returns within SECONDS. With `in_loop`, a blocking service waits in the running event loop."""
        with self._lock:
            if self._asked is None or self._asked.done():
                future = self._scheduler._future()
                self._job = contextvars.Context().run(self._scheduler.spawn, functools.partial(self._fulfil, future))
                self._asked = future
            asked = self._asked
        errors = {url: self._scheduler._future() for url in request.probes.split()}
        for url, error in errors.items():
            contextvars.Context().run(self._scheduler.spawn, functools.partial(self._probe, url, error))
        awaited = [asked, *errors.values()]
        if in_loop:
            await asyncio.wait([asyncio.wrap_future(one) for one in awaited], timeout=SECONDS)
        else:
            await self._scheduler.wait_for_all(awaited, SECONDS)
        found = {"clean_up": self._clean_up.status(), **(asked.result() if asked.done() else LATE)}
        connections = {
            "registers": bool(self.registrations),
            "failed_registrations": [failure for one in list(self.registrations.values()) if (failure := one._failure)],
            "unreachable": {
                url: why for url, one in errors.items() if (why := one.result() if one.done() else NO_ANSWER)
            },
            "shares_pooler": self.shares_pooler,
        }
        return Reply(200, json.dumps({"status": 200, "service": self._service, **connections, **found}))

    async def _probe(self, url: str, error: Any) -> None:
        try:
            response = await self._scheduler.request("GET", url, {}, None, timeout=PROBE_SECONDS, tls=self._tls)
            error.set_result(None if 0 < response.status < 500 else response.why)
        except ValueError as invalid:  # another service has registered this URL
            error.set_result(message(invalid))

    async def _fulfil(self, future: Any) -> None:
        found: dict[str, Any] = LATE
        try:
            found = {"database": json.loads(await self._read())}
        except Exception as error:  # noqa: BLE001 - stores raise the errors of their libraries
            is_missing = error_code(error) in MISSING_CODES
            found = {"problem": MISSING if is_missing else f"the facts cannot be read: {message(error)}"}
        finally:
            future.set_result(found)
