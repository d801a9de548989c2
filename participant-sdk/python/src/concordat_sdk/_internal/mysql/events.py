"""The statements of the outbox and the inbox."""

from __future__ import annotations

import re
import uuid
from collections.abc import Sequence
from typing import Any

from concordat_sdk._internal.gate import ENDED
from concordat_sdk.errors import WorkEnded, error_number
from concordat_sdk.store import Adapter, Value

TOPIC = re.compile(r"[A-Za-z0-9._-]{1,249}")
NO_SAVEPOINT = 1305
PUBLISH = (
    "INSERT INTO concordat_outbox (event_id, topic, payload, event_key, type, headers) VALUES (%s, %s, %s, %s, %s, %s)"
)


async def publish(store: Adapter, tx: Any, values: Sequence[Value]) -> str:
    """Writes an event, and returns its id. Raises ValueError for a topic that Kafka would reject."""
    if not TOPIC.fullmatch(str(values[0])):
        raise ValueError(f"the topic {values[0]!r} does not match {TOPIC.pattern}")
    event_id = str(uuid.uuid4())
    await store.query(PUBLISH, (event_id, *values), tx)
    return event_id


async def require_transaction(store: Adapter, tx: Any, savepoint: str = "concordat_inbox") -> None:
    """Raises WorkEnded if the transaction of the savepoint is gone, as after an ignored deadlock."""
    try:
        await store.query(f"RELEASE SAVEPOINT {savepoint}", (), tx)
    except Exception as error:
        if error_number(error) == NO_SAVEPOINT:
            raise WorkEnded(ENDED) from None
        raise
