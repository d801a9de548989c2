"""A consumer's transactions on one partition. docs/internals/inbox.md explains the checkpoints."""

from __future__ import annotations

import contextlib
import logging
from collections.abc import AsyncIterator, Callable
from typing import Any

from concordat_sdk import errors, metrics
from concordat_sdk._internal.events.inbox import Inbox, span
from concordat_sdk._internal.events.records import Record
from concordat_sdk.database import PING
from concordat_sdk.store import resolved

log = logging.getLogger("concordat")

READ_ONLY = ("25006", 1290, 1792, 1836)
OUTAGE_STATES = ("25P03", "25P04", "40", "53", "58", "IN410")
OUTAGE_NUMBERS = (3, 1021, 1030, 1037, 1041, 1114, 1180, 1206, 1792, 3100, 3101)  # disk, memory and replication
LONGEST_STATEMENT = 2**24  # that all drivers send
REASONS = {
    "lost": (logging.WARNING, "the database has lost commits"),
    "skipped": (logging.WARNING, "another program has moved the group's offset past unprocessed records"),
    "retry": (logging.INFO, "an operator retries parked records"),
}


class Cursor:
    """One thread or task calls it. After any error the caller must `resume`, and read from `offset` again."""

    def __init__(self, inbox: Inbox, consumer: str, topic: str, partition: int, max_attempts: int | None) -> None:
        self.name = f"consumer {consumer} on {topic}[{partition}]"
        self.offset: int | None = None
        self.checkpoint: str | None = None
        self._inbox = inbox
        self._consumer = consumer
        self._place = (consumer, topic, partition)
        self._max_attempts = max_attempts
        self._failed_offset = -1
        self._attempts = 0
        self._reason = ""
        self._blames_record = False

    async def resume(self, offset: int | None, checkpoint: str | None) -> None:
        """Asks the database where to read. Changes nothing if neither the caller nor the database has an offset."""
        async with self._transaction() as tx:
            answer = await self._inbox.call(tx, "inbox_resume", *self._place, offset, checkpoint)
        if answer is None:
            return
        reason, start, self.checkpoint = answer.split(" ")
        self.offset = int(start)
        if reason in REASONS:
            log.log(REASONS[reason][0], "%s reads from offset %s, because %s", self.name, start, REASONS[reason][1])
        if reason == "lost":
            self._inbox.metrics.record(metrics.REWINDS, self._consumer)

    async def take(self, message: Any, handler: Callable[[Any, Any], object]) -> None:
        """Processes a message of confluent-kafka, or parks it after the last attempt."""
        offset = message.offset()
        if offset != self._failed_offset:
            self._attempts = 0
        self._blames_record = is_committing = False
        try:
            async with self._transaction() as tx:
                checkpoint = await self._inbox.call(tx, "inbox_advance", *self._place, offset, offset, self.checkpoint)
                result = await (
                    self._park(tx, message)
                    if self._attempts == self._max_attempts
                    else self._process(tx, message, handler)
                )
                is_committing = True
        except Exception as error:
            self._inbox.count_failure(self._consumer, error)
            if self._blames_record and not _is_outage(error) and not (is_committing and self._looks_lost(error)):
                self._failed_offset, self._attempts, self._reason = offset, self._attempts + 1, errors.describe(error)
            raise
        self.offset, self.checkpoint, self._attempts = offset + 1, checkpoint, 0
        self._inbox.count(self._consumer, result)
        if result == "parked":
            log.error(
                "%s has parked offset %d, see `concordat inbox parked --database URL`: %s",
                self.name,
                offset,
                self._reason,
            )

    async def _process(self, tx: Any, message: Any, handler: Callable[[Any, Any], object]) -> str:
        async def effect(_: object) -> None:
            self._blames_record = True
            await resolved(handler(tx, message))

        self._blames_record = True  # the client cannot read a header whose name is not UTF-8
        record = Record(message)
        self._blames_record = False
        try:
            with span(self._consumer, record):
                return await self._inbox.process(tx, self._consumer, record, effect)
        except Exception as error:
            if self._looks_lost(error) and not await self._answers(tx):  # an OSError may be the handler's own
                self._blames_record = False
            raise

    async def _park(self, tx: Any, message: Any) -> str:
        parts, room = [None, message.key(), message.value()], LONGEST_STATEMENT
        with contextlib.suppress(Exception):  # the headers may be what has failed
            parts[0] = Record(message).id
        if self._inbox.store.is_mysql():
            room = min(room, int(await self._inbox.store.query("SELECT @@max_allowed_packet", (), tx)))
        for place in (2, 1, 0):  # a byte takes two digits, and the other arguments take less than 8192
            if 2 * sum(len(part or b"") for part in parts) + 8192 > room:
                parts[place] = None
        values = (message.offset(), message.timestamp()[1], *parts, self._reason.encode()[:2000])
        await self._inbox.call(tx, "inbox_park", *self._place, *values)
        return "parked"

    @contextlib.asynccontextmanager
    async def _transaction(self) -> AsyncIterator[Any]:
        """The first error counts, because the rollback on a closed connection raises another."""
        first = None
        try:
            async with self._inbox.transaction() as tx:
                try:
                    yield tx
                except Exception as error:
                    first = error
                    if errors.error_code(error) in READ_ONLY:  # a new connection may reach the new primary
                        await self._inbox.store.discard_connection(tx)
                    raise
        except Exception:
            if first is None:
                raise
        if first is not None:
            raise first

    def _looks_lost(self, error: Exception) -> bool:
        return not errors.error_code(error) and any(map(self._inbox.store.is_lost, errors.causes(error)))

    async def _answers(self, tx: Any) -> bool:
        try:
            await self._inbox.store.query(PING, (), tx)
        except Exception as error:  # noqa: BLE001 - stores raise the errors of their libraries
            return bool(errors.error_code(error)) and not _is_outage(error)
        return True


def _is_outage(error: Exception) -> bool:
    if isinstance(error, ExceptionGroup):
        return any(map(_is_outage, error.exceptions))
    has_code = errors.sqlstate(error).startswith(OUTAGE_STATES) or errors.error_number(error) in OUTAGE_NUMBERS
    is_conflict = bool(errors.error_code(error)) and errors.is_conflict(error)
    return has_code or is_conflict or errors.is_unavailable(error) or errors.is_login_rejected(error)
