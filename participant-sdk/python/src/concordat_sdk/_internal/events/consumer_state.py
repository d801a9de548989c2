"""What the partitions of one consumer share: its settings, its gauges, and the ids that it has lately handled."""

from __future__ import annotations

import contextlib
import json
import logging
import math
import time
from collections import OrderedDict
from collections.abc import Callable, Sequence
from typing import Any

from concordat_sdk._internal.events.inbox import Inbox
from concordat_sdk._internal.events.records import Record
from concordat_sdk._internal.shared import metrics
from concordat_sdk._internal.shared.stores import silence

log = logging.getLogger("concordat")

HEALTH_INTERVAL = 5  # seconds
CONFLICT_LOG_INTERVAL = 60
REMEMBERED_IDS = 1024
GAUGES = {"parked": metrics.PARKED, "blocked_seconds": metrics.BLOCKED, "lost_offsets": metrics.LOST}

Taken = tuple[int, Record | None, str]  # the hash of key and payload, the record unless it is parked, and the result


class ConsumerState:
    """One thread or task calls it."""

    def __init__(
        self,
        inbox: Inbox,
        name: str,
        max_attempts: int | None,
        id_of: Callable[[Any], bytes | str | None] | None = None,
    ) -> None:
        self.inbox = inbox
        self.name = name
        self.max_attempts = max_attempts
        self._id_of = id_of
        self._contents: OrderedDict[int, int] = OrderedDict()  # hashes of key and payload, by the hash of the id
        self._measure_at = self._log_conflict_at = -math.inf

    def read(self, message: Any) -> Record:
        """Reads a message, with the id that the application chooses."""
        return Record(message, (self._id_of(message) or b"") if self._id_of else None)

    async def maintain(self) -> None:
        """Updates the gauges and lets old ids expire, if either is due."""
        if time.monotonic() >= self._measure_at:
            with contextlib.suppress(Exception), silence.limited():  # the partitions report a database that fails
                async with self.inbox.transaction() as tx:
                    health = json.loads(await self.inbox.call(tx, "inbox_health", self.name))
                for member, gauge in GAUGES.items():
                    self.inbox.metrics.record(gauge, self.name, value=health[member])
            self._measure_at = time.monotonic() + HEALTH_INTERVAL
        with silence.limited():
            await self.inbox.trim()

    def note(self, taken: Sequence[Taken]) -> None:
        """Counts the messages of a committed transaction."""
        self.inbox.count(self.name, *(result for _, _, result in taken))
        for content, record, result in taken:
            if record and record.id:
                self._compare(record, content, result)

    def _compare(self, record: Record, content: int, result: str) -> None:
        """Reports a duplicate that differs from the handled record. `content` is the hash of key and payload."""
        identity = hash((record.topic, record.headers.get("ce_source"), record.id))
        if result == "handled":
            self._contents[identity] = content
            if len(self._contents) > REMEMBERED_IDS:
                self._contents.popitem(last=False)
        elif self._contents.get(identity, content) != content:
            self.inbox.metrics.record(metrics.ID_CONFLICTS, self.name)
            if time.monotonic() >= self._log_conflict_at:
                self._log_conflict_at = time.monotonic() + CONFLICT_LOG_INTERVAL
                log.warning(
                    "consumer %s on %s[%d] skips offset %d, which has the id of a record with another key or payload: "
                    "if these are different events, tell them apart with id_of",
                    self.name,
                    record.topic,
                    record.partition,
                    record.offset,
                )
