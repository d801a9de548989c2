"""Runs the shared vectors of publish() against the C++ test services."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from stack import SOURCE

VECTORS = json.loads((SOURCE / "participant-sdk/contract/event-vectors.json").read_text(encoding="utf-8"))


def _bytes(data: bytes, times: int = 1) -> dict:
    return {"repeat": times, "of": {"bytes": list(data)}}


def check_publish(send: Callable[[str, dict], str], take_rows: Callable[[], list[Any]]) -> list[str]:
    """Returns the ids in the outbox. C++ takes only bytes, so the vectors of JSON do not apply.

    `send` publishes an event under an xid and returns the reason of a no. `take_rows` empties the outbox, and returns
    the id, key and payload of each row.
    """
    ids = []
    for number, case in enumerate(one for one in VECTORS["publish"] if one["form"] != "json"):
        times = case.get("repeat", 1)
        key = bytes.fromhex(case["key"]) if "key" in case else None
        event = {
            "topic": case.get("topic", "order"),
            "event_id": case.get("id", ""),
            "headers": list(case.get("headers", {}).items()),
        }
        if key is not None:
            event["key"] = _bytes(key)
        if case["form"] != "tombstone":
            event["payload"] = _bytes(bytes.fromhex(case["hex"]) if "hex" in case else case["value"].encode(), times)
        reason = send(f"vector-{number}", event)
        rows = [(id, *(None if cell is None else bytes(cell) for cell in cells)) for id, *cells in take_rows()]
        if case.get("refused"):
            assert reason.startswith("invalid: ") and not rows, (case["name"], reason)
            continue
        assert not reason, (case["name"], reason)
        sent = None if case["sent"] is None else bytes.fromhex(case["sent"]) * times
        assert rows == [(case.get("returned", rows[0][0]), key, sent)], case["name"]
        ids.append(rows[0][0])
    return ids
