"""Counts and logs doubts. docs/internals/inner-transactions.md lists their kinds."""

from __future__ import annotations

import logging
import sys
import threading
from types import FrameType

from concordat_sdk._internal.shared import metrics

MAX_PLACES = 1000
FRAMEWORKS = frozenset(
    ("concordat_sdk", "asgiref", "asyncpg", "django", "flask_sqlalchemy", "httpx", "psycopg", "psycopg_pool")
    + ("pymysql", "MySQLdb", "requests", "sqlalchemy", "sqlmodel", "asyncio", "concurrent", "contextlib", "threading")
)

logged: dict[tuple[str, str], object] = {}  # the kinds and places of this process


def check_switch(value: bool | None, name: str = "strict") -> None:
    """Raises ValueError if a program tries to turn the checks off, and TypeError for a value of another type."""
    if value is False:
        raise ValueError(
            f"{name} cannot be turned off: put work that must survive an abort into concordat_sdk.outside()"
        )
    if value is not True and value is not None:
        raise TypeError(f"{name} must be True, not {value!r}")


class Doubts:
    """The violations of a service, a client or the events. Any thread may call it."""

    def __init__(self, counts: metrics.Metrics | None = None) -> None:
        self.counts = counts or metrics.Metrics()

    def note(self, kind: str, text: str, place: str | None = None) -> str:
        """Counts a doubt, logs the first of its kind and place, and returns its message."""
        self.counts.record(metrics.DOUBTS, kind)
        message, place, mine = f"{kind}: {text}", place or place_in_application(), object()
        if len(logged) < MAX_PLACES and logged.setdefault((kind, place), mine) is mine:
            logging.getLogger("concordat").warning("%s (%s)", message, place)
        return message


def place_in_application() -> str:
    """Returns the innermost line of the stack that belongs to no framework."""
    frame: FrameType | None = sys._getframe()
    greenlet = sys.modules["greenlet"].getcurrent().parent if "greenlet" in sys.modules else None
    while frame is not None:
        if frame.f_globals.get("__name__", "").partition(".")[0] not in FRAMEWORKS:
            return f"{frame.f_code.co_filename}:{frame.f_lineno}"
        frame = frame.f_back
        if frame is None and greenlet is not None:  # SQLAlchemy runs the statements of a coroutine in a greenlet
            frame, greenlet = greenlet.gr_frame, greenlet.parent
    return threading.current_thread().name.partition("-")[0]
