"""The xids of the runs that follow a conflict: XID.2, XID.3 and so on."""

from __future__ import annotations

import re

from concordat_sdk.results import NotBegun, Status

NUMBER = re.compile(r"\.([2-9]|[1-9][0-9]{1,8})\Z")
LONGEST_XID = 64
BLOCKER = '{"protocol": "2pc", "mode": "interactive", "timeout": "1ms"}'  # takes an xid, and aborts at once


def is_reason_forgotten(status: Status) -> bool:
    """Tells whether the group remembers only that a participant has refused."""
    return status.answer.get("reason") == "participant_refused" and not status.answer.get("branches")


def next_xid(status: Status | None) -> str | None:
    """Returns the xid of the run that may follow this one, or None."""
    if status is None or not (status.is_conflict or is_reason_forgotten(status)):
        return None
    found = NUMBER.search(status.xid)
    xid = f"{status.xid[: found.start()]}.{int(found[1]) + 1}" if found else f"{status.xid}.2"
    return xid if len(xid) <= LONGEST_XID else None


def refuse_reserved(xid: str) -> None:
    """Raises NotBegun if a run could have this xid."""
    if NUMBER.search(xid):
        raise NotBegun._invalid(
            xid, "an xid that ends like .2 is reserved for retries by reserve_retry_xids or strict: choose another xid"
        )
