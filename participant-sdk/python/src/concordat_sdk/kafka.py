"""A consumer on confluent-kafka that gives each record one effect in the database."""

from __future__ import annotations

import asyncio
import inspect
import logging
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

import confluent_kafka
from confluent_kafka import (
    TIMESTAMP_CREATE_TIME,
    TIMESTAMP_LOG_APPEND_TIME,
    KafkaError,
    KafkaException,
    Message,
    TopicPartition,
)

from concordat_sdk._internal.events.consumer_state import ConsumerState
from concordat_sdk._internal.events.cursor import Cursor
from concordat_sdk._internal.events.events import KEEP_DAYS
from concordat_sdk._internal.events.inbox import Inbox
from concordat_sdk._internal.shared import concurrency
from concordat_sdk._internal.shared.metrics import Metrics
from concordat_sdk.errors import describe
from concordat_sdk.store import Adapter, AsyncStore, Store, Tx

_log = logging.getLogger("concordat")
_T = TypeVar("_T")

_SHORTEST_PAUSE = 0.1  # all times are seconds
_LONGEST_PAUSE = 5.0
_RESUME_INTERVAL = 5.0
_COMMIT_INTERVAL = 1.0
_KAFKA_TIMEOUT = 10.0
_PROBE_TIMEOUT = 0.5
_FIXED = {"enable.auto.commit": "false", "isolation.level": "read_committed"}
_DEFAULTS = {"fetch.wait.max.ms": 50}  # a request for a partition's range waits behind the current fetch
_EARLIEST = ("earliest", "smallest", "beginning")
_LATEST = ("latest", "largest", "end")
_VANISHED = "the group's offset has vanished, as it does when a topic is recreated"


@dataclass
class _Partition:
    topic: str
    number: int
    cursor: Cursor
    is_positioned: bool = False  # the client's next record is the cursor's next one
    answered_at: float = 0  # when its leader last answered, or 0 if a request has failed since
    read_to: int = 0  # the end of the partition, when the client last reached it
    resume_at: float = 0
    pause: float = _SHORTEST_PAUSE
    committed: str | None = None  # the checkpoint that Kafka has

    @property
    def key(self) -> tuple[str, int]:
        return self.topic, self.number

    def at(self, offset: int = confluent_kafka.OFFSET_INVALID) -> TopicPartition:
        return TopicPartition(self.topic, self.number, offset)

    def rebuild(self, row: dict[str, Any]) -> Message:
        """Makes a message of a parked record's row."""
        headers: Any = [(bytes.fromhex(name).decode(), _from_hex(value)) for name, value in row["headers"]]
        return Message(
            topic=self.topic,
            partition=self.number,
            offset=row["offset"],
            key=_from_hex(row["key"]),
            value=_from_hex(row["payload"]),
            headers=headers or None,
            timestamp=(TIMESTAMP_LOG_APPEND_TIME if row["is_append_time"] else TIMESTAMP_CREATE_TIME, row["time_ms"]),
        )

    async def back_off(self, error: Exception, step: str, message: Message | None = None) -> None:
        # The client rejects a seek until it has begun to fetch.
        if not (isinstance(error, KafkaException) and error.args == (KafkaError._STATE,)):
            _log.warning(
                "%s fails %s, and tries again in %.1f s: %s", self.cursor.name, step, self.pause, describe(error)
            )
            await self.cursor.store_error(error, message)
        self.is_positioned, self.resume_at = False, time.monotonic() + self.pause
        self.pause = min(2 * self.pause, _LONGEST_PAUSE)


def _from_hex(text: str | None) -> bytes | None:
    return None if text is None else bytes.fromhex(text)


class _Consumer:
    _client: confluent_kafka.Consumer

    def _configure(
        self,
        store: Adapter,
        config: Mapping[str, Any],
        name: str | None,
        max_attempts: int | None,
        keep_days: int,
        id_of: Callable[[Message], bytes | str | None] | None,
        batch_records: int,
    ) -> None:
        policy = config.get("auto.offset.reset", "earliest")
        if not config.get("group.id") or policy not in (*_EARLIEST, *_LATEST):
            raise ValueError("a consumer needs a group.id, and auto.offset.reset must be earliest or latest")
        for setting, value in _FIXED.items():
            if str(config.get(setting, value)).lower() != value:
                raise ValueError(f"{setting} must be {value}: leave it out")
        if max_attempts is not None and max_attempts < 1:
            raise ValueError("max_attempts must be at least 1, or None")
        if not 1 <= batch_records <= 10_000:
            raise ValueError("batch_records must be 1 to 10000")
        self._batch_records = batch_records
        self.metrics = Metrics()
        self._inbox = Inbox(store, self.metrics, keep_days)
        # The client must not jump to the end when Kafka has deleted its offset. With `error`, it would stop fetching
        # and reject every seek. So it jumps to the start, and `_has_jumped` notices that before a record is applied.
        self._config = {**_DEFAULTS, **config, **_FIXED, "auto.offset.reset": "earliest", "enable.partition.eof": True}
        self._starts_at_end = policy in _LATEST
        self._name: str = name or config["group.id"]
        self._state = ConsumerState(self._inbox, self._name, max_attempts, id_of)
        self._partitions: dict[tuple[object, object], _Partition] = {}
        # Partitions in which the group has had an offset. Deleting a topic ends the assignment, so the set outlasts it.
        self._had_offset: set[tuple[str, int]] = set()
        self._thread: ThreadPoolExecutor | None = None
        self._probe_at = 0.0
        self._is_stopped = False

    def stop(self) -> None:
        """Makes `run` finish its records, commit the offsets and return. Any thread or signal handler may call it."""
        self._is_stopped = True

    async def _run(self, topics: Sequence[str], handler: Callable[[Any, Message], object]) -> None:
        if isinstance(topics, str):
            raise TypeError("topics must be a list of names")
        self._client, commit_at, check_at = confluent_kafka.Consumer(self._config), 0.0, 0.0
        try:
            self._client.subscribe(list(topics), on_assign=self._add, on_revoke=self._revoke, on_lost=self._drop)
            while not self._is_stopped:
                # A poll follows each transaction, so that a slow database does not cost the membership.
                # A request to a silent broker blocks the loop, so unreachable partitions pause after each failure.
                may_probe = time.monotonic() >= self._probe_at
                able = (one for one in self._partitions.values() if one.is_positioned or one.answered_at or may_probe)
                first = min(able, key=lambda one: one.resume_at, default=None)
                wait = _SHORTEST_PAUSE
                if first and first.resume_at <= time.monotonic():
                    await self._resume(first)
                    wait = 0
                elif retrying := next((one for one in self._partitions.values() if one.cursor.has_retries), None):
                    await retrying.cursor.retry(retrying.rebuild, handler)
                    wait = 0
                for messages in await self._ask(self._poll, wait):
                    await self._take(messages, handler)
                await self._state.maintain()
                if time.monotonic() >= commit_at:
                    if self._moved() or time.monotonic() >= check_at:
                        await self._ask(self._check_and_commit)
                        check_at = time.monotonic() + _RESUME_INTERVAL
                    commit_at = time.monotonic() + _COMMIT_INTERVAL
        finally:
            await self._ask(self._close)

    async def _ask(self, function: Callable[..., _T], *arguments: Any) -> _T:
        """Keeps the blocking client out of an event loop."""
        return (
            await asyncio.wrap_future(self._thread.submit(function, *arguments))
            if self._thread
            else function(*arguments)
        )

    def _poll(self, wait: float) -> list[list[Message]]:
        """Returns a batch of records that have arrived, and then by itself a message that does not fit into it."""
        if (first := self._client.poll(wait)) is None:
            return []
        batch, key = [first], (first.topic(), first.partition())
        partition, offset = self._partitions.get(key), first.offset() or 0
        if first.error() is None and partition and partition.is_positioned and offset > partition.cursor.single_until:
            while len(batch) < self._batch_records and (message := self._client.poll(0)) is not None:
                wanted, offset = offset + 1, message.offset() or 0
                if message.error() is not None or (message.topic(), message.partition()) != key or offset < wanted:
                    return [batch, [message]]
                if offset > wanted and not 0 <= self._first_offset(partition) <= wanted:  # see `_has_jumped`
                    return [batch, [message]]
                batch.append(message)
        return [batch]

    def _first_offset(self, partition: _Partition) -> int:
        """Each fetch reports it, so it costs no request. It is negative if it is unknown."""
        return self._client.get_watermark_offsets(partition.at(), cached=True)[0]

    async def _take(self, messages: list[Message], handler: Callable[[Any, Message], object]) -> None:
        message = messages[0]
        partition = self._partitions.get((message.topic(), message.partition()))
        if (problem := message.error()) is not None and problem.code() != KafkaError._PARTITION_EOF:
            if problem.fatal():
                raise KafkaException(problem)
            if partition:  # the client may have skipped records that it cannot read
                await partition.back_off(KafkaException(problem), "to fetch")
            else:
                _log.warning("consumer %s: %s", self._name, problem.str())
        elif partition and not partition.is_positioned:
            partition.answered_at = time.monotonic()
            await self._ask(self._client.pause, [partition.at()])
        elif partition:
            partition.answered_at = time.monotonic()
            try:
                if await self._has_jumped(partition, message.offset() or 0):
                    partition.is_positioned, partition.resume_at = False, 0
                elif problem is not None:
                    partition.read_to = message.offset() or 0
                else:
                    partition.read_to = 0
                    await partition.cursor.take(messages, handler)
                    partition.pause = _SHORTEST_PAUSE
            except Exception as error:  # noqa: BLE001 - the cursor has counted the attempt
                step = f"{'in a batch ' if messages[1:] else ''}at offset {message.offset()}"
                await partition.back_off(error, step, None if messages[1:] or problem is not None else message)

    async def _has_jumped(self, partition: _Partition, offset: int) -> bool:
        """Tells whether the client has gone to the earliest offset, so that the database must be asked again."""
        wanted = partition.cursor.offset or 0
        if offset <= wanted:  # the client's own lookup can overrule a seek. Only a shorter log explains it too
            return offset < wanted <= (await self._ask(self._range, partition))[1]
        first = self._first_offset(partition)  # transactions and compaction leave gaps too
        return wanted < (first if first >= 0 else (await self._ask(self._range, partition))[0])

    async def _resume(self, partition: _Partition) -> None:
        cursor = partition.cursor
        try:
            if partition.is_positioned:
                await cursor.skip_to(partition.read_to)
            before, partition.read_to = cursor.offset, 0
            if before is None:
                await self._start(partition)
            elif partition.is_positioned:
                await cursor.locate(before, cursor.checkpoint)
            else:
                await cursor.locate(before, cursor.checkpoint, await self._ask(self._range, partition))
            if cursor.offset != before or not partition.is_positioned:
                await self._ask(self._seek, partition, cursor.offset)
            partition.is_positioned, partition.resume_at = True, time.monotonic() + _RESUME_INTERVAL
        except Exception as error:  # noqa: BLE001 - stores raise the errors of their libraries
            await partition.back_off(error, "to find its position")

    async def _start(self, partition: _Partition) -> None:
        offset, checkpoint = await self._ask(self._group_offset, partition)
        has_vanished = offset is None and partition.key in self._had_offset
        is_latest = self._starts_at_end and not has_vanished
        count = await self._ask(self._count_partitions, partition.topic) if is_latest else None
        await partition.cursor.locate(offset, checkpoint, await self._ask(self._range, partition), count)
        if has_vanished:
            _log.warning("%s starts again at the earliest offset: %s", partition.cursor.name, _VANISHED)
            self._had_offset.discard(partition.key)

    def _count_partitions(self, topic: str) -> int:
        found = self._client.list_topics(topic, _KAFKA_TIMEOUT).topics[topic]
        if found.error:
            raise KafkaException(found.error)
        return len(found.partitions)

    def _group_offset(self, partition: _Partition) -> tuple[int | None, str | None]:
        [found] = self._client.committed([partition.at()], _KAFKA_TIMEOUT)
        if found.error:
            raise KafkaException(found.error)
        if found.offset >= 0:
            self._had_offset.add(partition.key)
            return found.offset, found.metadata if found.metadata and found.metadata.isascii() else None
        return None, None

    def _range(self, partition: _Partition) -> tuple[int, int]:
        timeout = _KAFKA_TIMEOUT if time.monotonic() < partition.answered_at + _KAFKA_TIMEOUT else _PROBE_TIMEOUT
        try:
            bounds: tuple[int, int] = self._client.get_watermark_offsets(partition.at(), timeout)
        except KafkaException:
            partition.answered_at, self._probe_at = 0, time.monotonic() + _RESUME_INTERVAL
            self._client.resume([partition.at()])  # a fetch shows when the leader is back
            raise
        partition.answered_at = time.monotonic()
        return bounds

    def _seek(self, partition: _Partition, offset: int) -> None:
        """The client drops what it has fetched before a seek."""
        self._client.resume([partition.at()])
        self._client.seek(partition.at(offset))

    def _moved(self) -> list[TopicPartition]:
        return [
            TopicPartition(one.topic, one.number, one.cursor.offset, one.cursor.checkpoint)
            for one in self._partitions.values()
            if one.cursor.offset is not None and one.cursor.checkpoint and one.cursor.checkpoint != one.committed
        ]

    def _drop_stale_cursors(self) -> None:
        """Kafka deletes a group's offsets with their topic. A commit would hide that, so this check precedes it."""
        places = [
            one.at()
            for key, one in self._partitions.items()
            if key in self._had_offset and one.cursor.offset is not None
        ]
        for found in self._client.committed(places, _KAFKA_TIMEOUT) if places else ():
            if found.error:
                raise KafkaException(found.error)
            if found.offset < 0:
                self._add(self._client, [found])

    def _commit(self) -> None:
        if self._moved():
            self._check_and_commit()

    def _check_and_commit(self) -> None:
        try:
            self._drop_stale_cursors()
            offsets = self._moved()
            for result in self._client.commit(offsets=offsets, asynchronous=False) if offsets else ():
                if result.error:
                    raise KafkaException(result.error)
                self._had_offset.add((result.topic, result.partition))
        except KafkaException as error:
            _log.warning("consumer %s cannot commit its offsets now: %s", self._name, error)
            return
        for one in self._partitions.values():
            one.committed = one.cursor.checkpoint

    def _add(self, _client: object, places: list[TopicPartition]) -> None:
        self._probe_at = time.monotonic() + _PROBE_TIMEOUT  # the first fetches come sooner
        for one in places:
            cursor = Cursor(self._state, one.topic, one.partition)
            self._partitions[one.topic, one.partition] = _Partition(one.topic, one.partition, cursor)

    def _revoke(self, client: object, places: list[TopicPartition]) -> None:
        self._commit()
        self._drop(client, places)

    def _drop(self, _client: object, places: list[TopicPartition]) -> None:
        for one in places:
            self._partitions.pop((one.topic, one.partition), None)

    def _close(self) -> None:
        self._commit()
        self._partitions.clear()
        self._client.close()


class Consumer(_Consumer, Generic[Tx]):
    """Processes each record once, in the order of its partition, on a blocking store.

    It waits while the database is away, and reads again what the database has lost.

    config: the settings of confluent-kafka. `auto.offset.reset` is `earliest` by default.
    name: the consumer in the inbox. The default is `group.id`.
    max_attempts: how often the handler may fail before its record is parked, and later ones overtake it. By default
        a failing record is repeated, and blocks its partition.
    keep_days: see `Events`.
    id_of: returns the id of a record, in place of its header. With an empty id, its position identifies the record.
    batch_records: how many waiting records of a partition may share one transaction, up to 10,000. Their handlers
        then share its locks and settings. If it fails, each record is tried alone.
    """

    def __init__(
        self,
        store: Store[Tx],
        config: Mapping[str, Any],
        *,
        name: str | None = None,
        max_attempts: int | None = None,
        keep_days: int = KEEP_DAYS,
        id_of: Callable[[Message], bytes | str | None] | None = None,
        batch_records: int = 1,
    ) -> None:
        self._configure(Adapter(store, is_async=False), config, name, max_attempts, keep_days, id_of, batch_records)

    def run(self, topics: Sequence[str], handler: Callable[[Tx, Message], object]) -> None:
        """Calls `handler(tx, record)` in a transaction for each new record, until `stop` or a fatal KafkaException."""
        if inspect.iscoroutinefunction(handler):
            raise TypeError("the handler is `async def`: use AsyncConsumer")
        if self._inbox.store.has_outer_transaction():
            raise RuntimeError("a consumer commits its own transactions: run it outside of atomic()")
        concurrency.run(self._run(topics, handler))


class AsyncConsumer(_Consumer, Generic[Tx]):
    """A `Consumer` on an asynchronous store. The Kafka client runs on a thread."""

    def __init__(
        self,
        store: AsyncStore[Tx],
        config: Mapping[str, Any],
        *,
        name: str | None = None,
        max_attempts: int | None = None,
        keep_days: int = KEEP_DAYS,
        id_of: Callable[[Message], bytes | str | None] | None = None,
        batch_records: int = 1,
    ) -> None:
        self._configure(Adapter(store, is_async=True), config, name, max_attempts, keep_days, id_of, batch_records)

    async def run(self, topics: Sequence[str], handler: Callable[[Tx, Message], Awaitable[object]]) -> None:
        """Awaits `handler(tx, record)` in a transaction for each new record, until `stop` or a cancellation."""
        with ThreadPoolExecutor(1, "concordat-kafka") as self._thread:
            await self._run(topics, handler)
