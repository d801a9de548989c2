"""Stands in for concordat_inbox_locate() while the schema or the grants are those of 0.6.0."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

from concordat_sdk import errors
from concordat_sdk._internal.events.inbox import MISSING_NUMBERS

RECHECK_INTERVAL = 60  # seconds
WARNING = (
    "the inbox has the schema or the grants of version 0.6.0, so it stores no errors and retries parked records from "
    "Kafka: run `concordat schema apply --database URL --grant service=ROLE`"
)
REASONS = {
    "lost": "the database has lost commits",
    "skipped": "another program has moved the group's offset past unprocessed records",
    "retry": "an operator retries parked records",
}


def explains(error: Exception) -> bool:
    """Tells whether a function or a privilege is missing."""
    return errors.error_code(error) in ("42883", "42501", *MISSING_NUMBERS)


async def locate(
    call: Callable[..., Awaitable[Any]],
    offset: int | None,
    checkpoint: str | None,
    bounds: tuple[int, int] | tuple[None, None],
    latest_partitions: int | None,
) -> dict[str, Any]:
    """Returns the answer of concordat_inbox_locate(). `call` runs a function for the partition."""
    first, end = bounds
    answer = await call("inbox_resume", first if offset is None and not latest_partitions else offset, checkpoint)
    reason, start, checkpoint = (answer or await call("inbox_resume", end, None)).split(" ")
    message = f"reads from offset {start}, because {REASONS[reason]}" if reason in REASONS else None
    if first is not None and int(start) < first:
        reason, message = "deleted", f"cannot read offsets {start} to {first - 1}: Kafka has deleted them"
        _, start, checkpoint = (await call("inbox_resume", first, None)).split(" ")
    return {"offset": int(start), "checkpoint": checkpoint, "reason": reason, "message": message, "has_retries": False}
