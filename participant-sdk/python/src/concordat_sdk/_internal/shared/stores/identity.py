"""Keeps the ids of the service's database, and rejects requests that are meant for another database."""

from __future__ import annotations

import logging
import math
import re
import time
from collections.abc import Awaitable, Callable

from concordat_sdk._internal.shared.calls import Reply, later, rejection

log = logging.getLogger("concordat")

HEADER = "Concordat-Database"
MOST_IN_HEADER = 16
POLL_SECONDS = 4
MISS_SECONDS = 1
PROBE = "f" * 16  # no database has it, so the leader asks for the ids with it
VALID = re.compile(r"[0-9a-f]{16}")


class Identity:
    """Any thread may call it. `identify` calls concordat_identify()."""

    def __init__(self, identify: Callable[[str], Awaitable[str]]) -> None:
        self.ids: list[str] | None = None  # None until the database has answered
        self._identify = identify
        self._read_at = -math.inf

    @property
    def header(self) -> str:
        """The value of the header. It is empty until the database has answered."""
        return ",".join((self.ids or [])[:MOST_IN_HEADER])

    async def poll(self) -> None:
        """Reads the ids if they are unknown or old. After an error they stay as they are."""
        if self.ids is None or time.monotonic() - self._read_at >= POLL_SECONDS:
            await self._read()

    def accepts(self, wanted: str) -> bool:
        """Tells whether a request with this header passes without a query."""
        return not wanted or wanted in (self.ids or ())

    async def rejection(self, wanted: str) -> Reply | None:
        """Returns the reply to a request that `accepts` has not passed, or None if the id is new in the database."""
        is_valid = VALID.fullmatch(wanted)
        if is_valid and wanted != PROBE and time.monotonic() - self._read_at >= MISS_SECONDS:
            try:
                await self._read()
            except Exception as error:  # noqa: BLE001 - recovery reports the errors of the database
                log.debug("the database's id cannot be read: %s", error)
        if self.ids is None:
            return later("the database is not available", 0.25)
        if self.accepts(wanted):
            return None
        theirs = f"database {wanted}" if is_valid else "an invalid database id"
        return rejection(421, f"the call is for {theirs}, and this is database {self.header}")

    async def _read(self) -> None:
        self._read_at = time.monotonic()
        text = await self._identify(self.header)
        if text:
            self.ids = text.split(",")


def database_header(database: str | None) -> dict[str, str]:
    """Returns the header that names a database, if there is one."""
    return {HEADER: database} if database else {}
