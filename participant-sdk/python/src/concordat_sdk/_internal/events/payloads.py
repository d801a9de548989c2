"""The forms of an event's payload."""

from __future__ import annotations

import builtins
import json
from dataclasses import dataclass

from concordat_sdk._internal.shared import codec


@dataclass(frozen=True)
class Payload:
    """The exact value of a Kafka record. The libraries of all languages have these four forms."""

    value: builtins.bytes | None

    @classmethod
    def bytes(cls, data: builtins.bytes | bytearray | memoryview) -> Payload:
        """Sends the bytes unchanged."""
        return cls(memoryview(data).tobytes())

    @classmethod
    def text(cls, text: str) -> Payload:
        """Sends the text as UTF-8, without quotes."""
        return cls(text.encode())

    @classmethod
    def json(cls, value: object) -> Payload:
        """Sends the value as compact JSON. None becomes `null`."""
        text = json.dumps(value, allow_nan=False, ensure_ascii=False, separators=(",", ":"), default=codec._plain)
        return cls(text.encode(errors="backslashreplace"))

    @classmethod
    def tombstone(cls) -> Payload:
        """Sends no value, which deletes the key from a compacted topic."""
        return cls(None)
