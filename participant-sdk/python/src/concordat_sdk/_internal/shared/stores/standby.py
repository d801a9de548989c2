"""Notices when PostgreSQL's wait for the synchronous standby is cancelled.

The commit then succeeds with a warning, but a failover may lose it. Stores listen on each connection that they use.
"""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from concordat_sdk.errors import EffectUnknown

SOURCE = "SyncRepWaitForLSN"  # the server's routine, because the text depends on lc_messages
# It sends the text of an error as a notice, which shows the server's language too.
PROBE = "DO $$ BEGIN PERFORM 1 / 0; EXCEPTION WHEN division_by_zero THEN RAISE INFO USING MESSAGE = SQLERRM; END $$"
PROBE_SOURCE = "exec_stmt_raise"
TEXTS = {"wait for synchronous replication": SOURCE, "division by zero": PROBE_SOURCE}
UNHEARD = (
    "the database has a synchronous standby, but the store or its driver hides the warning of a cancelled wait for it, "
    "so a failover could lose a commit: set decision_store to a store of this package on psycopg or asyncpg. "
    "psycopg2 also works if lc_messages is English"
)

_sources: contextvars.ContextVar[set[str] | None] = contextvars.ContextVar("concordat_notices", default=None)


class _Notices(list[str]):
    """The attribute `notices` of psycopg2, which has only the text of a notice."""

    def append(self, notice: str) -> None:
        super().append(notice)
        if (sources := _sources.get()) is not None:
            sources.update(source for text, source in TEXTS.items() if text in notice)


async def is_heard(query: Callable[[str, tuple[()]], Awaitable[Any]]) -> bool:
    """Tells whether `required` would notice a cancelled wait of a statement that `query` sends."""
    with required() as sources:
        await query(PROBE, ())
    return PROBE_SOURCE in sources


@contextlib.contextmanager
def required() -> Iterator[set[str]]:
    """Raises EffectUnknown at the end of the block if a wait was cancelled in it. Yields the sources of notices."""
    sources: set[str] = set()
    token = _sources.set(sources)
    try:
        yield sources
    finally:
        _sources.reset(token)
    if SOURCE in sources:
        raise EffectUnknown("the wait for the synchronous standby was cancelled, so a failover may lose the write")


@contextlib.contextmanager
def listening(driver: Any) -> Iterator[None]:
    """Passes the notices of a connection to `required`."""
    sources = _sources.get()
    with contextlib.ExitStack() as stack:
        if sources is not None and hasattr(driver, "add_notice_handler"):
            driver.add_notice_handler(handler := lambda notice: sources.add(notice.source_function))
            stack.callback(driver.remove_notice_handler, handler)
        elif sources is not None and hasattr(driver, "add_log_listener") and not driver.is_closed():
            driver.add_log_listener(listener := lambda _, notice: sources.add(notice.server_source_function))
            stack.callback(_remove_log_listener, driver, listener)
        elif sources is not None and type(getattr(driver, "notices", None)) is list:
            driver.notices = _Notices(driver.notices)
        yield


def _remove_log_listener(driver: Any, listener: object) -> None:
    with contextlib.suppress(Exception):  # asyncpg's pool has taken the broken connection back
        driver.remove_log_listener(listener)
