"""A consumer's transactions on one partition. docs/internals/inbox.md explains the checkpoints."""

from __future__ import annotations

import contextlib
import functools
import json
import logging
from collections.abc import AsyncIterator, Callable, Sequence
from typing import Any

from concordat_sdk import errors
from concordat_sdk._internal.events.consumer_state import ConsumerState, Taken
from concordat_sdk._internal.events.inbox import span
from concordat_sdk._internal.shared import metrics
from concordat_sdk._internal.shared.coordinators.exchange import is_xid
from concordat_sdk._internal.shared.stores import silence
from concordat_sdk._internal.shared.stores.database import PING
from concordat_sdk.results import NotBegun, OutcomeUnknown
from concordat_sdk.store import Value, resolved

log = logging.getLogger("concordat")

READ_ONLY = ("25006", 1290, 1792, 1836)
OUTAGE_STATES = ("25P03", "25P04", "40", "53", "58", "IN410")
OUTAGE_NUMBERS = (3, 1021, 1030, 1037, 1041, 1114, 1180, 1206, 1792, 3100, 3101)  # disk, memory and replication
LONGEST_STATEMENT = 2**24  # that all drivers send
LONGEST_REASON = 2000
LOG_APPEND_TIME = 2  # a type of time stamp in confluent-kafka
LEVELS = {"deleted": logging.ERROR, "retry": logging.INFO}


class Cursor:
    """One thread or task calls it. After any error the caller must `locate`, and read from `offset` again."""

    def __init__(self, state: ConsumerState, topic: str, partition: int) -> None:
        self.name = f"consumer {state.name} on {topic}[{partition}]"
        self.offset: int | None = None
        self.checkpoint: str | None = None
        self.has_retries = False
        self.single_until = -1  # a transaction with this offset has failed, so no batch may begin at or before it
        self._state = state
        self._inbox = state.inbox
        self._consumer = state.name
        self._place = (state.name, topic, partition)
        self._failed_offset = -1
        self._attempts = 0
        self._reason = ""
        self._blames_record = False

    async def locate(
        self,
        offset: int | None,
        checkpoint: str | None,
        bounds: tuple[int, int] | tuple[None, None] = (None, None),
        latest_partitions: int | None = None,
    ) -> None:
        """Asks the database where to read. `bounds` is Kafka's range of offsets, which is required without `offset`."""
        answer = json.loads(await self._call("inbox_locate", offset, checkpoint, *bounds, latest_partitions))
        self.offset, self.checkpoint, self.has_retries = answer["offset"], answer["checkpoint"], answer["has_retries"]
        if answer["message"]:
            log.log(LEVELS.get(answer["reason"], logging.WARNING), "%s %s", self.name, answer["message"])
        if answer["reason"] == "lost":
            self._inbox.metrics.record(metrics.REWINDS, self._consumer)

    async def skip_to(self, offset: int) -> None:
        """Passes offsets that have no record for a consumer, such as the markers of Kafka's transactions."""
        if self.offset is not None and self.offset < offset:
            self.checkpoint = await self._call("inbox_advance", self.offset, offset - 1, self.checkpoint)
            self.offset = offset

    async def store_error(self, error: Exception, message: Any = None) -> bool:
        """Shows an operator the partition's error, and the message that has caused it. Returns whether it is stored."""
        record = (None, None) if message is None else (message.offset(), message.timestamp()[1])
        with contextlib.suppress(Exception):  # the database may be what has failed
            await self._call("inbox_fail", *record, errors.describe(error).encode()[:LONGEST_REASON])
            return True
        return False

    async def retry(self, rebuild: Callable[[dict[str, Any]], Any], handler: Callable[[Any, Any], object]) -> None:
        """Applies one parked record that an operator has asked for. If that fails, the record stays parked."""
        message = None
        try:
            async with self._transaction() as tx:
                if (row := await self._inbox.call(tx, "inbox_next_retry", *self._place)) is None:
                    self.has_retries = False
                    return
                message = rebuild(json.loads(row))
                taken = await self._process(tx, [message], handler)
            self._state.note(taken)
        except Exception as error:  # noqa: BLE001 - a handler can raise anything
            self._inbox.count_failure(self._consumer, error)
            log.warning("%s fails to retry a parked record: %s", self.name, errors.describe(error))
            self.has_retries = message is not None and await self.store_error(error, message)

    async def take(self, messages: Sequence[Any], handler: Callable[[Any, Any], object]) -> None:
        """Processes messages of confluent-kafka in one transaction, or parks a single one after its last attempt."""
        offset, last, is_single = messages[0].offset(), messages[-1].offset(), len(messages) == 1
        if offset != self._failed_offset:
            self._attempts = 0
        parks = is_single and self._attempts == self._state.max_attempts
        self._blames_record = is_committing = False
        try:
            async with self._transaction() as tx:
                checkpoint = await self._inbox.call(tx, "inbox_advance", *self._place, offset, last, self.checkpoint)
                taken = await (self._park(tx, messages[0]) if parks else self._process(tx, messages, handler))
                is_committing = True
        except Exception as error:
            self.single_until = max(self.single_until, last)
            if not is_single:
                raise
            self._inbox.count_failure(self._consumer, error)
            if self._blames_record and not _is_outage(error) and not (is_committing and self._looks_lost(error)):
                self._failed_offset, self._attempts, self._reason = offset, self._attempts + 1, errors.describe(error)
            raise
        self.offset, self.checkpoint, self._attempts = last + 1, checkpoint, 0
        self._state.note(taken)
        if parks:
            log.error(
                "%s has parked offset %d, see `concordat inbox parked --database URL`: %s",
                self.name,
                offset,
                self._reason,
            )

    async def _process(self, tx: Any, messages: Sequence[Any], handler: Callable[[Any, Any], object]) -> list[Taken]:
        async def effect(message: Any, _: object) -> None:
            self._blames_record = True
            with silence.unlimited():
                await resolved(handler(tx, message))

        self._blames_record = True  # the client cannot read a header whose name is not UTF-8, and id_of can fail
        records = [self._state.read(one) for one in messages]
        self._blames_record = False
        taken: list[Taken] = []
        try:
            async with self._inbox.batch(tx, self._consumer, records) as verdicts:
                for message, record, verdict in zip(messages, records, verdicts, strict=True):
                    content = hash((message.key(), message.value()))  # the handler may replace them
                    with span(self._consumer, record):
                        apply = functools.partial(effect, message)
                        result = await self._inbox.process(tx, self._consumer, record, apply, verdict)
                    taken.append((content, record, result))
        except Exception as error:
            if self._looks_lost(error) and not await self._answers(tx):  # an OSError may be the handler's own
                self._blames_record = False
            raise
        return taken

    async def _park(self, tx: Any, message: Any) -> list[Taken]:
        parts, headers, room = [None, message.key(), message.value()], None, LONGEST_STATEMENT
        with contextlib.suppress(Exception):  # the headers or id_of may be what has failed
            pairs = message.headers() or ()
            headers = json.dumps([(name.encode().hex(), None if one is None else one.hex()) for name, one in pairs])
            parts[0] = self._state.read(message).id
        if self._inbox.store.is_mysql():
            room = min(room, int(await self._inbox.store.query("SELECT @@max_allowed_packet", (), tx)))

        def size() -> int:  # a byte can take two characters, and the other arguments take less than 8192
            return 2 * sum(len(part or b"") for part in (*parts, headers)) + 8192

        if size() > room:
            headers = None  # marks the row as incomplete, so that a retry reads the record from Kafka
        for place in (2, 1, 0):
            if size() > room:
                parts[place] = None
        time_type, time_ms = message.timestamp()
        values = (*self._place, message.offset(), time_ms, *parts, self._reason.encode()[:LONGEST_REASON])
        await self._inbox.call(tx, "inbox_park_record", *values, int(time_type == LOG_APPEND_TIME), headers)
        return [(0, None, "parked")]

    async def _call(self, function: str, *values: Value | bytes) -> Any:
        """Calls a function for this partition, in a transaction of its own."""
        async with self._transaction() as tx:
            return await self._inbox.call(tx, function, *self._place, *values)

    @contextlib.asynccontextmanager
    async def _transaction(self) -> AsyncIterator[Any]:
        """The first error counts, because the rollback on a closed connection raises another."""
        first = None
        try:
            with silence.limited():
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


def _asks_to_wait(error: BaseException) -> bool:
    # A NotBegun that the application has created has no mark.
    by_default = isinstance(error, NotBegun) and is_xid(str(error.xid))
    return isinstance(error, (errors.TryLater, OutcomeUnknown)) or getattr(error, "_is_outage", by_default) is True


def _is_outage(error: Exception) -> bool:
    if isinstance(error, ExceptionGroup):
        return any(map(_is_outage, error.exceptions))
    if any(map(_asks_to_wait, errors.causes(error))):
        return True
    has_code = errors.sqlstate(error).startswith(OUTAGE_STATES) or errors.error_number(error) in OUTAGE_NUMBERS
    is_conflict = bool(errors.error_code(error)) and errors.is_conflict(error)
    return has_code or is_conflict or errors.is_unavailable(error) or errors.is_login_rejected(error)
