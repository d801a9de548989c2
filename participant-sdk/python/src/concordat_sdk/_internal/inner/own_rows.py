"""Limits the lock waits of a request whose part is prepared. The decision cannot come before its response."""

from __future__ import annotations

import contextlib
import contextvars
import logging
from collections.abc import AsyncIterator, Callable, Iterator

from concordat_sdk._internal.inner.server import Query
from concordat_sdk.errors import error_code

SECONDS = 5
LOCK_TIMEOUTS = ("55P03", 1205)
WAITED = (
    "this statement has waited for a lock after the request's joined work was prepared, and that work keeps its rows "
    "until the response has left"
)

# Tells whether the last joined request of this context still waits for its decision.
request_waits: contextvars.ContextVar[Callable[[], bool] | None]
request_waits = contextvars.ContextVar("concordat_request_waits", default=None)


def is_limited() -> bool:
    """Tells whether a statement of this context could wait for its own request."""
    waits = request_waits.get()
    return waits is not None and waits()


@contextlib.contextmanager
def unlimited() -> Iterator[None]:
    """Surrounds statements that limit their own waits."""
    token = request_waits.set(None)
    try:
        yield
    finally:
        request_waits.reset(token)


@contextlib.asynccontextmanager
async def limited(vendor: str, query: Query, is_bare: bool) -> AsyncIterator[None]:
    """Surrounds one statement, and explains its lock time-out in the log and in a note of the error."""
    try:
        async with on_mysql(query) if vendor == "mysql" else on_postgres(query, is_bare):
            yield
    except Exception as error:
        if error_code(error) in LOCK_TIMEOUTS:
            error.add_note(text := f"{WAITED}: let JoiningMiddleware wrap all other middleware")
            logging.getLogger("concordat").error("%s", text)
        raise


@contextlib.asynccontextmanager
async def on_postgres(query: Query, is_bare: bool) -> AsyncIterator[None]:
    """A local setting also works behind a pooler."""
    limit = (
        f"SELECT set_config('lock_timeout', '{SECONDS}s', true) "
        f"WHERE current_setting('lock_timeout')::interval NOT BETWEEN '1 ms' AND '{SECONDS} s'"
    )
    try:
        for statement in ("BEGIN", limit) if is_bare else (limit,):
            await query(statement)
        yield
    finally:
        if is_bare:
            await query("COMMIT")


@contextlib.asynccontextmanager
async def on_mysql(query: Query) -> AsyncIterator[None]:
    """The session gets its own limit back."""
    name = "@@innodb_lock_wait_timeout"
    await query(f"SET @concordat_wait = {name}, {name} = CAST(LEAST({name}, {SECONDS}) AS UNSIGNED)")
    try:
        yield
    finally:
        await query(f"SET {name} = @concordat_wait")
