"""Notices when PostgreSQL's wait for the synchronous standby is cancelled.

The commit then succeeds with a warning, but a failover may lose it. Stores listen on each connection that they use.
"""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Iterator
from typing import Any

from concordat_sdk.errors import EffectUnknown

SOURCE = "SyncRepWaitForLSN"  # the server's routine, because the text depends on lc_messages

_sources: contextvars.ContextVar[set[str] | None] = contextvars.ContextVar("concordat_notices", default=None)


@contextlib.contextmanager
def required() -> Iterator[None]:
    """Raises EffectUnknown at the end of the block if a wait was cancelled in it."""
    sources: set[str] = set()
    token = _sources.set(sources)
    try:
        yield
    finally:
        _sources.reset(token)
    if SOURCE in sources:
        raise EffectUnknown("the wait for the synchronous standby was cancelled, so a failover may lose the write")


@contextlib.contextmanager
def listening(driver: Any) -> Iterator[None]:
    """Passes the notices of a connection to `required`. Only psycopg 3 and asyncpg tell the source of a notice."""
    sources = _sources.get()
    with contextlib.ExitStack() as stack:
        if sources is not None and hasattr(driver, "add_notice_handler"):
            driver.add_notice_handler(handler := lambda notice: sources.add(notice.source_function))
            stack.callback(driver.remove_notice_handler, handler)
        elif sources is not None and hasattr(driver, "add_log_listener") and not driver.is_closed():
            driver.add_log_listener(listener := lambda _, notice: sources.add(notice.server_source_function))
            stack.callback(_remove_log_listener, driver, listener)
        yield


def _remove_log_listener(driver: Any, listener: object) -> None:
    with contextlib.suppress(Exception):  # asyncpg's pool has taken the broken connection back
        driver.remove_log_listener(listener)
