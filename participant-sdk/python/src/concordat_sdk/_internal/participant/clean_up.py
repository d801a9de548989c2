"""Deletes expired rows on a thread or task of its own, so that a slow batch does not delay recovery."""

from __future__ import annotations

import logging
import math
from collections.abc import Awaitable, Callable
from time import monotonic
from typing import Any

from concordat_sdk._internal.shared.concurrency import Scheduler
from concordat_sdk._internal.shared.metrics import _CLEAN_UP_BEHIND, Metrics
from concordat_sdk.errors import message

log = logging.getLogger("concordat")

HOUR = 3600
RETRY_SECONDS = 60
JOIN_SECONDS = 0.25  # lets an ordinary batch end and close its connection


class CleanUp:
    """Recovery starts and watches the runs. Any thread may call `status`."""

    def __init__(self, scheduler: Scheduler, metrics: Metrics, delete_batch: Callable[[], Awaitable[bool]]) -> None:
        self._scheduler = scheduler
        self._metrics = metrics
        self._delete_batch = delete_batch  # returns whether there is more
        self._job: Any = None
        self._is_running = False
        self._due_at = -math.inf
        self._behind_since: float | None = None
        self._warned_of: float | None = None  # a value of _behind_since
        self._error = ""

    def status(self) -> dict[str, Any]:
        """Returns the member clean_up of the facts."""
        return {"behind_seconds": _seconds_since(self._behind_since), "error": self._error}

    def watch(self) -> None:
        """Updates the gauge and warns, which a run cannot do while its batch hangs."""
        since = self._behind_since
        self._metrics.record(_CLEAN_UP_BEHIND, value=_seconds_since(since))
        if _seconds_since(since) > HOUR and since != self._warned_of:
            self._warned_of = since
            log.warning("clean_up_behind: clean-up has not finished for more than an hour")

    def start_if_due(self, is_stopped: Callable[[], bool]) -> None:
        """Returns at once."""
        if self._is_running or monotonic() < self._due_at or is_stopped():
            return
        self._due_at = monotonic() + RETRY_SECONDS  # in case no thread can be started
        if self._behind_since is None:
            self._behind_since = monotonic()
        self._job = self._scheduler.spawn(lambda: self._run(is_stopped))

    async def join(self) -> None:
        """Waits briefly for a run that was told to stop."""
        job, self._job = self._job, None
        if job is not None:
            await self._scheduler.join(job, JOIN_SECONDS)

    async def _run(self, is_stopped: Callable[[], bool]) -> None:
        self._is_running = True
        try:
            while await self._delete_batch():
                self._error = ""
                if is_stopped():
                    return
            self._error, self._behind_since, self._due_at = "", None, monotonic() + HOUR
        except Exception as error:  # noqa: BLE001 - stores raise the errors of their libraries
            text = message(error) or type(error).__name__
            if text != self._error and not is_stopped():
                log.warning("clean_up_failed: %s", text)
            self._error, self._due_at = text, monotonic() + RETRY_SECONDS
        finally:
            self._is_running = False


def _seconds_since(moment: float | None) -> int:
    return 0 if moment is None else int(monotonic() - moment)
