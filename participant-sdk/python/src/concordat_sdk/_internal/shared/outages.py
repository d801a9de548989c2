"""Marks the errors of a client for which a consumer's record waits. contract/event-vectors.json has the table."""

from typing import TypeVar

E = TypeVar("E", bound=BaseException)

# The content of a request can cause these answers, and a repetition would get them again.
REQUEST_STATUSES = (400, 403, 413, 414, 422, 431)
REQUEST_CODES = (
    "transaction-not-found",
    "participant-not-found",
    "already-decided",
    "registration-closed",
    "nothing-to-settle",
    "steps-differ",
    "lock-deadlock",
    "xid-closed",
    "already-exists",
)


def marked(error: E, *, waits: bool) -> E:
    """Returns the error with its mark, which survives pickling."""
    vars(error)["_is_outage"] = waits
    return error


def after(status: int, code: str | None, error: E) -> E:
    """Marks the error by the coordinators' last answer. The status is 0 if there was none."""
    counts = 200 <= status < 300 or status in REQUEST_STATUSES or code in REQUEST_CODES
    return marked(error, waits=code == "forbidden" or not counts)
