"""Publishes events through the outbox, and processes each Kafka record once."""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Generic
from uuid import UUID

from concordat_sdk._internal.events.inbox import Inbox
from concordat_sdk._internal.events.outbox import Event
from concordat_sdk._internal.events.records import Record
from concordat_sdk._internal.shared import metrics
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.doubts import check_switch
from concordat_sdk.store import Adapter, AsyncStore, Store, Tx

KEEP_DAYS = 8


class _Events:
    def __init__(self, store: Adapter, keep_days: int, strict: bool, max_payload_bytes: int | None) -> None:
        check_switch(strict)
        self.metrics = metrics.Metrics()
        self._store = store
        self._inbox = Inbox(store, self.metrics, keep_days)
        self._max_payload_bytes = max_payload_bytes

    async def _publish(self, tx: Any, event: Event) -> str:
        event.check(self._max_payload_bytes)
        return await event.write(self._store, tx, self._inbox.doubts)

    async def _once(self, consumer: str, record: Any, function: Callable[..., Any]) -> bool:
        if inspect.iscoroutinefunction(function) and not self._store.is_async:
            raise TypeError("the function is `async def`: use AsyncEvents")
        return await self._inbox.once(consumer, Record(record), lambda tx: function(tx, record))


class Events(_Events, Generic[Tx]):
    """The outbox and the inbox for a blocking store, outside of branches. Any thread may call it.

    `keep_days` is the time for which concordat_inbox_maintain() keeps ids. `metrics()` returns Prometheus text.
    `max_payload_bytes` is 900,000 by default. `strict` has no effect, and False raises ValueError.
    """

    def __init__(
        self,
        store: Store[Tx],
        *,
        keep_days: int = KEEP_DAYS,
        strict: bool = True,
        max_payload_bytes: int | None = None,
    ) -> None:
        super().__init__(Adapter(store, is_async=False), keep_days, strict, max_payload_bytes)

    def publish(
        self,
        tx: Tx,
        topic: str,
        payload: Any,
        *,
        key: object = None,
        type: str = "",
        headers: Mapping[str, str] | None = None,
        id: UUID | str | None = None,
    ) -> str:
        """Writes an event in the open transaction `tx`, and returns its id. Raises the errors of the store.

        A `Payload` says what is sent. Bytes are sent as they are, and other values as JSON. Raises ValueError for an
        invalid event, and in autocommit mode. The event carries the active trace.
        """
        return run(self._publish(tx, Event(topic, payload, key, type, headers, id, call={})))

    def once(self, consumer: str, record: Any, function: Callable[[Tx, Any], object]) -> bool:
        """Calls `function(tx, record)` in a new transaction, unless the consumer has processed the record before.

        Returns False for a duplicate. If the function raises, the transaction rolls back and the error passes. The
        record comes from confluent-kafka, kafka-python or aiokafka. It can also be a mapping with `topic`,
        `partition`, `offset`, `time_ms` and `headers`. Raises UnknownRecord, and ValueError in autocommit mode.
        """
        return run(self._once(consumer, record, function))


class AsyncEvents(_Events, Generic[Tx]):
    """The outbox and the inbox for an asynchronous store. The arguments are those of `Events`."""

    def __init__(
        self,
        store: AsyncStore[Tx],
        *,
        keep_days: int = KEEP_DAYS,
        strict: bool = True,
        max_payload_bytes: int | None = None,
    ) -> None:
        super().__init__(Adapter(store, is_async=True), keep_days, strict, max_payload_bytes)

    async def publish(
        self,
        tx: Tx,
        topic: str,
        payload: Any,
        *,
        key: object = None,
        type: str = "",
        headers: Mapping[str, str] | None = None,
        id: UUID | str | None = None,
    ) -> str:
        """Writes an event in the open transaction `tx`, and returns its id. See `Events.publish`."""
        return await self._publish(tx, Event(topic, payload, key, type, headers, id, call={}))

    async def once(self, consumer: str, record: Any, function: Callable[[Tx, Any], Awaitable[object]]) -> bool:
        """Awaits `function(tx, record)` in a new transaction, unless the record is a duplicate. See `Events.once`."""
        return await self._once(consumer, record, function)
