"""Reads the records of confluent-kafka, kafka-python and aiokafka."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from concordat_sdk._internal.events.checks import require_stable_text
from concordat_sdk._internal.mysql.events import TOPIC
from concordat_sdk.store import Value


class Record:
    """What the inbox needs of a record. `headers` has each header's last value, as the text that 0.5.0 made of it."""

    def __init__(self, record: Any, chosen_id: bytes | str | None = None) -> None:
        time = _field(record, "timestamp")
        if isinstance(time, tuple):  # confluent-kafka
            is_append_time, time = time[0] == 2, time[1]
        else:
            is_append_time = _field(record, "timestamp_type") == 1
            time = _field(record, "time_ms") if time is None else time
        self.topic, self.partition, self.offset = (_field(record, name) for name in ("topic", "partition", "offset"))
        self.time_ms = time
        self._place: list[Value] = [self.topic, self.partition, self.offset, time]
        if None in self._place:
            raise TypeError("a record needs a topic, a partition, an offset and a timestamp")
        given = _field(record, "headers") or {}
        pairs = list(given.items() if hasattr(given, "items") else given)
        self._first, self._last = dict(reversed(pairs)), dict(pairs)
        if chosen_id is not None:
            require_stable_text(chosen_id, "the result of id_of")
            self._last |= {"id": _bytes(chosen_id), "ce_id": None}
        self.headers = {name: _text(value) for name, value in self._last.items() if value is not None}
        self._identity = ("id" if self.headers.get("id") else "ce_id", "ce_source")
        self.id = _bytes(self._last.get(self._identity[0]))
        created = self.headers.get("outbox-created-at", "")
        self._created_ms = int(created) if created.isdecimal() and len(created) < 16 else 0 if is_append_time else None

    def for_receive(self, consumer: str, keep_days: int) -> list[Value | bytes]:
        """Returns the arguments of concordat_receive()."""
        exact = [_bytes(self._last.get(name)) for name in self._identity]
        as_text = [_bytes(self.headers.get(name)) for name in self._identity]
        legacy = [None if old == new else old for old, new in zip(as_text, exact, strict=True)]
        topic = self._origin("topic").decode("latin-1")
        numbers = [
            _number(self._origin(name), size) for name, size in (("partition", 4), ("offset", 8), ("timestamp", 8))
        ]
        origin = [topic if TOPIC.fullmatch(topic) else None, *numbers]
        return [consumer, *self._place, *exact, self._created_ms, keep_days, *origin, *legacy]

    def _origin(self, name: str) -> bytes:
        """Each retry topic adds its headers, so the first ones name the original record."""
        return _bytes(self._first.get(f"kafka_original-{name}", self._first.get(f"kafka_dlt-original-{name}"))) or b""


def _field(record: Any, name: str) -> Any:
    value = record.get(name) if isinstance(record, Mapping) else getattr(record, name, None)
    return value() if callable(value) else value


def _text(value: object) -> str:
    return value.decode(errors="backslashreplace").replace("\0", "\\x00") if isinstance(value, bytes) else str(value)


def _bytes(value: object) -> bytes | None:
    if value is None:
        return None
    return (
        bytes(value) if isinstance(value, (bytes, bytearray, memoryview)) else str(value).encode(errors="surrogatepass")
    )


def _number(data: bytes, size: int) -> int | None:
    return int.from_bytes(data) if len(data) == size and data[0] < 0x80 else None
