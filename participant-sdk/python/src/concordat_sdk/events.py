"""Publishes events through the outbox, and processes each Kafka record once."""

from __future__ import annotations

import inspect
import json
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Generic

from concordat_sdk import codec, metrics, sql, tracing
from concordat_sdk.concurrency import run
from concordat_sdk.database import PING
from concordat_sdk.mysql import events as mysql
from concordat_sdk.store import Adapter, AsyncStore, Store, Tx, Value, resolved

KEEP_DAYS = 8


def event_values(
    topic: str, payload: Any, key: object, type: str, headers: Mapping[str, str] | None, call: Mapping[str, str]
) -> list[Value]:
    """Returns the arguments of concordat_publish(). `call` has the trace context for work without an active span."""
    given = dict(headers or {})
    sent = given if "traceparent" in given else tracing.trace_headers(call) | given
    text = payload.decode() if isinstance(payload, bytes) else codec.encode(payload)
    key = key.decode() if isinstance(key, bytes) else key
    return [topic, text, None if key is None else str(key), type, json.dumps(sent) if sent else None]


def _field(record: Any, name: str) -> Any:
    value = record.get(name) if isinstance(record, Mapping) else getattr(record, name, None)
    return value() if callable(value) else value


def _headers(record: Any) -> dict[str, str]:
    return {
        name: value.decode(errors="backslashreplace").replace("\0", "\\x00") if isinstance(value, bytes) else str(value)
        for name, value in dict(_field(record, "headers") or {}).items()
        if value is not None
    }


def _record_values(record: Any, headers: Mapping[str, str]) -> list[Value]:
    """Returns the arguments of concordat_seen() from `topic` to `created_ms`."""
    time = _field(record, "timestamp")
    if isinstance(time, tuple):  # confluent-kafka
        is_append_time, time = time[0] == 2, time[1]
    else:
        is_append_time, time = (
            _field(record, "timestamp_type") == 1,
            _field(record, "time_ms") if time is None else time,
        )
    position = [_field(record, "topic"), _field(record, "partition"), _field(record, "offset"), time]
    if None in position:
        raise TypeError("a record needs a topic, a partition, an offset and a timestamp")
    created = headers.get("outbox-created-at", "")
    created_ms = int(created) if created.isdecimal() and len(created) < 16 else 0 if is_append_time else None
    return [*position, headers.get("id") or headers.get("ce_id"), headers.get("ce_source"), created_ms]


class _Events:
    def __init__(self, store: Adapter, keep_days: int) -> None:
        self.metrics = metrics.Metrics()
        self._store = store
        self._keep_days = keep_days

    async def _publish(self, tx: Any, values: list[Value]) -> str:
        if tx is None:
            raise TypeError("publish() needs the connection or the session of the open transaction")
        if self._store.is_mysql():
            return await mysql.publish(self._store, tx, values)
        return str(await self._store.query(sql.PUBLISH.format(""), values, tx))

    async def _read_revisions(self) -> None:
        """The query fixes the snapshot of its transaction, so it must come last in the caller's."""
        if self._store.is_mysql() and self._store._revisions.is_stale:
            async with self._store.transaction() as tx:
                await self._store._revisions.read(lambda text, values: self._store.query(text, values, tx))

    async def _is_seen(self, tx: Any, values: list[Value]) -> bool:
        if self._store.is_mysql():
            return await mysql.is_seen(self._store, tx, values)
        return bool(await self._store.query(sql.SEEN, values, tx))

    async def _require_transaction(self, tx: Any) -> None:
        """Fails if the function has swallowed an error that has ended the transaction."""
        if self._store.is_mysql():
            await mysql.require_transaction(self._store, tx)
        else:
            await self._store.query(PING, (), tx)

    async def _once(self, consumer: str, record: Any, function: Callable[..., Any]) -> bool:
        if inspect.iscoroutinefunction(function) and not self._store.is_async:
            raise TypeError("the function is `async def`: use AsyncEvents")
        headers, result = _headers(record), "failed"
        values = [consumer, *_record_values(record, headers), self._keep_days]
        try:
            with tracing.span(f"process {values[1]}", {"messaging.consumer.group.name": consumer}, headers):
                if not (is_nested := self._store.has_outer_transaction()):
                    await self._read_revisions()
                async with self._store.transaction() as tx:
                    is_new = not await self._is_seen(tx, values)
                    if is_new:
                        await resolved(function(tx, record))
                        await self._require_transaction(tx)
                if is_nested:
                    await self._read_revisions()
            result = "handled" if is_new else "duplicate"
            self.metrics.record(metrics.BATCHES, consumer)
            return is_new
        finally:
            self.metrics.record(metrics.RECORDS, consumer, result)
            self._store.release_thread()


class Events(_Events, Generic[Tx]):
    """The outbox and the inbox for a blocking store, outside of branches. Any thread may call it.

    `keep_days` is the time for which concordat_inbox_maintain() keeps ids. `metrics()` returns Prometheus text.
    """

    def __init__(self, store: Store[Tx], *, keep_days: int = KEEP_DAYS) -> None:
        super().__init__(Adapter(store, is_async=False), keep_days)

    def publish(
        self,
        tx: Tx,
        topic: str,
        payload: Any,
        *,
        key: object = None,
        type: str = "",
        headers: Mapping[str, str] | None = None,
    ) -> str:
        """Writes an event in the open transaction `tx`, and returns its id. Raises the errors of the store.

        The payload is sent as JSON. Bytes are sent as they are, and must be UTF-8. The event carries the active trace.
        """
        return run(self._publish(tx, event_values(topic, payload, key, type, headers, {})))

    def once(self, consumer: str, record: Any, function: Callable[[Tx, Any], object]) -> bool:
        """Calls `function(tx, record)` in a new transaction, unless the consumer has processed the record before.

        Returns False for a duplicate. If the function raises, the transaction rolls back and the error passes. The
        record comes from confluent-kafka, kafka-python or aiokafka. It can also be a mapping with `topic`,
        `partition`, `offset`, `time_ms` and `headers`.
        """
        return run(self._once(consumer, record, function))


class AsyncEvents(_Events, Generic[Tx]):
    """The outbox and the inbox for an asynchronous store. The arguments are those of `Events`."""

    def __init__(self, store: AsyncStore[Tx], *, keep_days: int = KEEP_DAYS) -> None:
        super().__init__(Adapter(store, is_async=True), keep_days)

    async def publish(
        self,
        tx: Tx,
        topic: str,
        payload: Any,
        *,
        key: object = None,
        type: str = "",
        headers: Mapping[str, str] | None = None,
    ) -> str:
        """Writes an event in the open transaction `tx`, and returns its id. See `Events.publish`."""
        return await self._publish(tx, event_values(topic, payload, key, type, headers, {}))

    async def once(self, consumer: str, record: Any, function: Callable[[Tx, Any], Awaitable[object]]) -> bool:
        """Awaits `function(tx, record)` in a new transaction, unless the record is a duplicate. See `Events.once`."""
        return await self._once(consumer, record, function)
