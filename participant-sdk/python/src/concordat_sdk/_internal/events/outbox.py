"""Checks an event, and writes it to the outbox."""

from __future__ import annotations

import json
import re
import uuid
from collections.abc import Mapping
from typing import Any

from concordat_sdk._internal.events.checks import BYTES, has_transaction, require_stable_text
from concordat_sdk._internal.events.payloads import Payload
from concordat_sdk._internal.mysql.events import TOPIC
from concordat_sdk._internal.shared import codec, tracing
from concordat_sdk._internal.shared.doubts import Doubts
from concordat_sdk._internal.shared.stores.database import Database
from concordat_sdk.store import Adapter

MAX_PAYLOAD = 900_000
RESERVED = ("id", "ce_id", "outbox-created-at")
UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
AUTOCOMMIT = "publish() got a connection in autocommit mode, so the event would commit alone: begin a transaction"
INSERT = (
    "INSERT INTO {}concordat_outbox (event_id, topic, payload, key, type, headers) VALUES ",
    "(%s::text::uuid, %s, decode(%s, 'hex'), decode(%s, 'hex'), %s, %s::text::jsonb)",
)
MYSQL_INSERT = (
    "INSERT INTO concordat_outbox (event_id, topic, payload, event_key, type, headers) VALUES ",
    "(%s, %s, UNHEX(%s), UNHEX(%s), %s, %s)",
)
MAX_INSERT_ROWS = 64  # a longer text would exceed LONGEST_CACHED, and be read again for each statement
MAX_INSERT_BYTES = 1_000_000  # of payloads: MySQL limits the size of a statement

type Row = tuple[str, str, str | None, str | None, str, str | None]


class Event:
    """The arguments of publish(). `call` has the trace context for work without an active span."""

    def __init__(
        self,
        topic: str,
        payload: Any,
        key: object = None,
        type: str = "",
        headers: Mapping[str, str] | None = None,
        id: uuid.UUID | str | None = None,
        *,
        call: Mapping[str, str],
    ) -> None:
        if not isinstance(payload, Payload):
            payload = Payload.bytes(payload) if isinstance(payload, BYTES) else Payload.text(codec.encode(payload))
        if key is not None and not isinstance(key, BYTES):
            require_stable_text(key, "the key of an event")
            key = str(key).encode()
        given = dict(headers or {})
        sent = given if "traceparent" in given else tracing.trace_headers(call) | given
        self._topic = topic
        self._payload: bytes | None = payload.value
        self._key = bytes(key) if isinstance(key, BYTES) else None
        self._type = type or ""
        self._headers = json.dumps(sent) if sent else None
        self._reserved = [name for name in RESERVED if name in given]
        self._id = None if id is None else str(id).lower()

    def check(self, max_payload_bytes: int | None) -> None:
        """Raises ValueError for an event that cannot arrive as it is."""
        limit = MAX_PAYLOAD if max_payload_bytes is None else max_payload_bytes
        if len(self._payload or b"") > limit:
            raise ValueError(
                f"a payload has more than {limit} bytes: if relay and topic allow that, raise max_payload_bytes"
            )
        if self._reserved:
            raise ValueError(
                f"the relay drops the reserved header {self._reserved[0]}: rename it, or pass the argument `id`"
            )
        if not TOPIC.fullmatch(self._topic):
            raise ValueError(f"the topic {self._topic!r} does not match {TOPIC.pattern}")
        if self._id is not None and not UUID.fullmatch(self._id):
            raise ValueError("the id of an event must be a UUID")
        if len(self._key or b"") > 4096 or len(self._type.encode()) > 255 or len(self._headers or "") > 8192:
            raise ValueError("the key of an event may have 4096 bytes, its type 255, and its headers 8192")

    async def write(self, store: Adapter, tx: Any, doubts: Doubts) -> str:
        """Writes the event in a transaction of the application, and returns its id."""
        if tx is None:
            raise TypeError("publish() needs the connection or the session of the open transaction")
        if await store.has_autocommit(tx) and not await has_transaction(store, tx):
            raise ValueError(doubts.note("autocommit", AUTOCOMMIT))
        return (await _insert([self], store, tx, ""))[0]

    async def write_in_branch(self, database: Database, tx: Any) -> str:
        """Writes the event in the transaction of a branch, and returns its id."""
        return (await write_all([self], database, tx))[0]

    def row(self) -> Row:
        """Returns the parameters of the INSERT."""
        payload, key = (None if one is None else one.hex() for one in (self._payload, self._key))
        return self._id or str(uuid.uuid4()), self._topic, payload, key, self._type, self._headers


async def write_all(events: list[Event], database: Database, tx: Any) -> list[str]:
    """Writes the events in the transaction of a branch, and returns their ids."""
    return await _insert(events, database.store, tx, f"{(await database.schema_info()).schema}.")


async def _insert(events: list[Event], store: Adapter, tx: Any, schema: str) -> list[str]:
    start, marks = MYSQL_INSERT if store.is_mysql() else INSERT
    rows, written = [event.row() for event in events], 0
    while some := rows[written : written + MAX_INSERT_ROWS]:
        count = 1 << len(some).bit_length() - 1  # a power of two leaves few statements to prepare
        while count > 1 and sum(len(row[2] or "") for row in some[:count]) > 2 * MAX_INSERT_BYTES:
            count //= 2
        statement = start.format(schema) + ", ".join([marks] * count)
        await store.query(statement, [value for row in some[:count] for value in row], tx)
        written += count
    return [row[0] for row in rows]
