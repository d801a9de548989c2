"""Keeps the ids of the service's database, and rejects requests that are meant for another database."""

from __future__ import annotations

import logging
import math
import re
import time
from collections.abc import Awaitable, Callable

from concordat_sdk.calls import Reply, later, rejection

log = logging.getLogger("concordat")

HEADER = "Concordat-Database"
MOST_IN_HEADER = 16
POLL_SECONDS = 4
MISS_SECONDS = 1
PROBE = "f" * 16  # no database has it, so the leader asks for the ids with it
VALID = re.compile(r"[0-9a-f]{16}")
NO_IDS = (
    "the database has no id, so coordinators cannot tell it from another: run concordat schema apply --database URL "
    "--grant service=ROLE"
)


class Identity:
    """Any thread may call it. `identify` calls concordat_identify(), or returns None if the database lacks that."""

    def __init__(self, identify: Callable[[str], Awaitable[str | None]]) -> None:
        self.ids: list[str] | None = None  # None until the database has answered
        self._identify = identify
        self._read_at = -math.inf

    @property
    def header(self) -> str:
        """The value of the header. It is empty without ids."""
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
        own = f"this is database {self.header}" if self.ids else "this database has no id"
        return rejection(421, f"the call is for {theirs}, and {own}")

    async def _read(self) -> None:
        self._read_at = time.monotonic()
        text = await self._identify(self.header)
        if text:
            self.ids = text.split(",")
        elif text is None and self.ids != []:
            self.ids = []
            log.warning(NO_IDS)


def database_header(database: str | None) -> dict[str, str]:
    """Returns the header that names a database, if there is one."""
    return {HEADER: database} if database else {}
