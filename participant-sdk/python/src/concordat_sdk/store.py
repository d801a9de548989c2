"""What the package needs of a service's database library.

A store is all that knows the library: 10 to 25 lines. It opens the service's own kind of transaction, so that the work
runs in the session that the service has everywhere else.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, asynccontextmanager
from typing import Any, ParamSpec, Protocol, TypeAlias, TypeVar

Tx = TypeVar("Tx")
T = TypeVar("T")
P = ParamSpec("P")
Value: TypeAlias = "str | int | bool | None"


class Store(Protocol[Tx]):
    """A database library that blocks. Several threads call it at once."""

    def transaction(self) -> AbstractContextManager[Tx]:
        """Commits at the end of the block, rolls back after an exception, and lets the exception pass."""

    def query(self, sql: str, values: Sequence[Value], tx: Tx | None) -> Any:
        """Runs SQL with `%s` for each value. The first value of the first row, or None.

        With `tx` it is a part of that transaction, behind everything that the library has put off. Without, it runs by
        itself: autocommit. Where there are no values it may be several statements, which go to the server in one
        message.
        """

    def is_lost(self, error: BaseException) -> bool:
        """The connection broke: nobody knows whether the last statement has had an effect."""


class AsyncStore(Protocol[Tx]):
    """The same for a library that is awaited."""

    def transaction(self) -> AbstractAsyncContextManager[Tx]: ...

    async def query(self, sql: str, values: Sequence[Value], tx: Tx | None) -> Any: ...

    def is_lost(self, error: BaseException) -> bool: ...


class Blocking:
    """Makes the same coroutines serve a store that blocks.

    Nothing in it ever waits, so that run() finishes them at once.
    """

    def __init__(self, store: Store[Any]) -> None:
        self._store = store
        self.query_now = store.query
        self.is_lost = store.is_lost

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[Any]:
        with self._store.transaction() as tx:
            yield tx

    async def query(self, sql: str, values: Sequence[Value], tx: Any) -> Any:
        return self._store.query(sql, values, tx)


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    """Finishes a coroutine that waits for nothing but a Blocking store."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value  # type: ignore[no-any-return]
    coroutine.close()
    raise TypeError("the store is not asynchronous, but the work is: write `def`, or use AsyncParticipants")


async def at_once(function: Callable[P, T], *arguments: P.args, **named: P.kwargs) -> T:
    """In the place of asyncio.to_thread() where a thread may block."""
    return function(*arguments, **named)


def numbered(sql: str) -> str:
    """With $1 for the first %s, as asyncpg wants it."""
    parts = sql.split("%s")
    return "".join(f"{part}${number}" for number, part in enumerate(parts[:-1], 1)) + parts[-1]


def sqlstate(error: BaseException | None) -> str:
    """PostgreSQL's code for an error, which libraries wrap in their own. Empty: it is no error of the server."""
    while error is not None:
        for one in (error, getattr(error, "orig", None)):
            for name in ("sqlstate", "pgcode"):
                if isinstance(state := getattr(one, name, None), str):
                    return state
        error = error.__cause__
    return ""


def message(error: BaseException) -> str:
    """The first line, without the rows that the server quotes behind it."""
    while error.__cause__ is not None and not getattr(error, "orig", None) and sqlstate(error.__cause__):
        error = error.__cause__
    text = str(getattr(error, "orig", None) or error)
    if text.startswith("<class "):  # as SQLAlchemy shows asyncpg's errors
        text = text.partition(">: ")[2]
    return first_line(text)


def first_line(text: str) -> str:
    return text.replace("\0", "").partition("\n")[0]


def is_connection_lost(error: BaseException, *, without_state: bool) -> bool:
    """For stores: the server ends a session with classes 08 and 57, and refuses writes with 25006 after a fail-over.

    `without_state` is the answer for errors that have none.
    """
    state = sqlstate(error)
    return (
        state == "25006"
        or state[:2] == "08"
        or (state[:2] == "57" and state != "57014")
        or (not state and without_state)
    )
