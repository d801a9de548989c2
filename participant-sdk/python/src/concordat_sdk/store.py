"""What the package needs from a service's database library.

A store opens the service's own kind of transaction, so the work gets the session that the service uses everywhere.
`Store` and `AsyncStore` have the three required methods. A store may add the following ones. In an asynchronous
store, the first two are asynchronous.

guard_work(tx, branch)
    Returns a context manager around the function, which yields the handle that the function gets. It ends the handle,
    runs the ORM's work before a commit, and passes the ORM's hooks to the branch. Without it the function gets `tx`.
open_decision_connection()
    Returns a `DecisionConnection` outside the application's pool, or None. Without one, decisions use `query`.
configuration_problem()
    Returns what is wrong with the store's settings and how to correct it, or None.
pool_limit()
    Returns the most connections that the application's pool opens, or None.
has_outer_transaction()
    Tells whether `transaction` would only join a transaction that this thread has open.
sets_savepoints()
    Tells whether `transaction` sets a savepoint in that case. Otherwise `once` sets one.
has_autocommit(tx)
    Tells without a query whether a statement on `tx` may commit by itself. It may be a coroutine.
discard_connection(tx)
    Closes the connection of a failed transaction, so that the pool opens another. It may be a coroutine.
enable_joining()
    Is called once by a service with a name. A store has it if the application's ordinary queries become part of joined
    work without `local_transaction()`.
bind_hook(hook)
    Returns a function that runs `hook()` on another thread with what this thread's connection knows, such as a tenant.
release_thread()
    Returns the connections that this thread holds to their pool.

A store for MySQL or MariaDB needs the first two, and the following ones. Its connections for decisions are a
`mysql.driver.Link`, and must never have done any work.

is_mysql()
    Returns True.
hold_connection(tx)
    Returns a context manager that yields a `Link` on the connection of `tx`. Until its end the library must neither
    commit, nor roll back, nor return the connection to its pool.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, nullcontext
from typing import Any, Protocol, TypeAlias, TypeVar, cast

from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.stores.revisions import revisions_of
from concordat_sdk._internal.shared.stores.shortcuts import shortcut_of
from concordat_sdk.errors import first_line, is_connection_lost, message, sqlstate

__all__ = [
    "Adapter",
    "AsyncStore",
    "DecisionConnection",
    "Store",
    "Tx",
    "Value",
    "first_line",
    "is_connection_lost",
    "message",
    "numbered",
    "resolved",
    "run",
    "sqlstate",
]

Tx = TypeVar("Tx")
Value: TypeAlias = "str | int | bool | None"


class Store(Protocol[Tx]):
    """A database library that blocks. Several threads call it at once."""

    def transaction(self) -> AbstractContextManager[Tx]:
        """Begins a transaction. Commits at the end of the block, or rolls back and lets the exception pass."""

    def query(self, sql: str, values: Sequence[Value], tx: Tx | None) -> Any:
        """Runs SQL with `%s` for each value. Returns the first value of the first row, or None.

        With `tx` the SQL runs in that transaction, after all statements that the library has put off. Otherwise it
        runs with autocommit. SQL without values may have several statements, which must go out as one message.
        """

    def is_lost(self, error: BaseException) -> bool:
        """Tells whether the connection broke, so that the effect of the last statement is unknown."""


class AsyncStore(Protocol[Tx]):
    """A database library for asyncio. The methods mean the same as those of `Store`."""

    def transaction(self) -> AbstractAsyncContextManager[Tx]:
        """Begins a transaction. Commits at the end of the block, or rolls back and lets the exception pass."""

    async def query(self, sql: str, values: Sequence[Value], tx: Tx | None) -> Any:
        """Runs SQL with `%s` for each value. Returns the first value of the first row, or None."""

    def is_lost(self, error: BaseException) -> bool:
        """Tells whether the connection broke, so that the effect of the last statement is unknown."""


class DecisionConnection(Protocol):
    """A connection with autocommit. One caller uses it at a time. Both methods may be coroutines."""

    def query(self, sql: str, values: Sequence[Value]) -> Any:
        """Runs SQL as `Store.query` does."""

    def close(self) -> Any:
        """Closes the connection."""


class Adapter:
    """Gives both kinds of stores one asynchronous interface, with defaults for the optional methods.

    With a blocking store no coroutine ever suspends, so `run` finishes it at once.
    """

    def __init__(self, store: Store[Any] | AsyncStore[Any], is_async: bool) -> None:
        self._store = store
        self._revisions = revisions_of(store)
        self.is_async = is_async
        self.has_guard = hasattr(store, "guard_work")
        self._may_defer_writes = getattr(store, "_may_defer_writes", True)
        self.is_bound_to_thread = hasattr(store, "has_outer_transaction")
        self.is_ambient = self.is_bound_to_thread or hasattr(store, "enable_joining")

    def transaction(self) -> AbstractAsyncContextManager[Any]:
        """Begins a transaction of the store."""
        return self._entered(self._store.transaction())

    def _shortcut(self) -> Callable[..., AbstractAsyncContextManager[Any]] | None:
        begin = shortcut_of(self._store)
        return begin and (lambda *arguments: self._entered(begin(*arguments)))

    def guard(self, tx: Any, branch: Any) -> AbstractAsyncContextManager[Any]:
        """Yields the handle for the function."""
        return self._entered(self.optional("guard_work", tx, branch), tx)

    def hold(self, tx: Any) -> AbstractAsyncContextManager[Any]:
        """Yields the link of a store for MySQL."""
        return self._entered(self.optional("hold_connection", tx))

    async def query(self, sql: str, values: Sequence[Value], tx: Any) -> Any:
        """Runs SQL in `tx`, or with autocommit on the application's pool."""
        return await resolved(self._store.query(sql, values, tx))

    def is_lost(self, error: BaseException) -> bool:
        """Tells whether the connection broke."""
        return is_connection_lost(error, without_state=False) or self._store.is_lost(error)

    async def open_decision_connection(self) -> DecisionConnection | None:
        """Opens a connection outside the application's pool, if the store can."""
        return cast("DecisionConnection | None", await resolved(self.optional("open_decision_connection")))

    def configuration_problem(self) -> str | None:
        """Returns what is wrong with the store's settings or its library, or None."""
        return cast("str | None", self.optional("configuration_problem"))

    def pool_limit(self) -> int | None:
        """Returns the most connections of the application's pool, if that is known."""
        return cast("int | None", self.optional("pool_limit"))

    def has_outer_transaction(self) -> bool:
        """Tells whether `transaction` would only join one that this thread has open."""
        return bool(self.optional("has_outer_transaction"))

    def sets_savepoints(self) -> bool:
        """Tells whether `transaction` sets a savepoint in an outer transaction."""
        return bool(self.optional("sets_savepoints"))

    async def has_autocommit(self, tx: Any) -> bool | None:
        """Tells whether a statement on `tx` may commit by itself. Returns None if the store cannot tell."""
        return cast("bool | None", await resolved(self.optional("has_autocommit", tx)))

    async def discard_connection(self, tx: Any) -> None:
        """Closes the connection of a failed transaction, if the store can."""
        await resolved(self.optional("discard_connection", tx))

    def is_mysql(self) -> bool:
        """Tells whether the database is MySQL or MariaDB."""
        return bool(self.optional("is_mysql"))

    def enable_joining(self) -> None:
        """Makes the application's ordinary queries part of joined work, if the store can."""
        self.optional("enable_joining")

    def _borrowing_hook(self) -> str | None:
        """Names code of the application that runs each time the store borrows a connection."""
        if not getattr(self._store.transaction, "__module__", "").startswith("concordat_sdk."):
            return "the store's own `transaction`"
        return cast("str | None", self.optional("_borrowing_hook"))

    def _bind_hook(self, hook: Callable[[], object]) -> Callable[[], object]:
        return cast("Callable[[], object] | None", self.optional("bind_hook", hook)) or hook

    def release_thread(self) -> None:
        """Returns this thread's connections to their pool."""
        self.optional("release_thread")

    def optional(self, name: str, *arguments: Any) -> Any:
        """Calls an optional method. Returns None if the store lacks it. Other modules use the typed methods."""
        method = getattr(self._store, name, None)
        return None if method is None else method(*arguments)

    def _entered(self, manager: Any, default: Any = None) -> AbstractAsyncContextManager[Any]:
        if manager is None:
            return nullcontext(default)
        return cast("AbstractAsyncContextManager[Any]", manager) if self.is_async else _Entered(manager)


class _Entered:
    """Lets `async with` use a context manager that blocks."""

    def __init__(self, manager: AbstractContextManager[Any]) -> None:
        self._manager = manager

    async def __aenter__(self) -> Any:
        return self._manager.__enter__()

    async def __aexit__(self, *error: Any) -> bool | None:  # noqa: PYI036 - they are only passed on
        return self._manager.__exit__(*error)


async def resolved(value: Any) -> Any:
    """Awaits the value if it is awaitable."""
    return await value if inspect.isawaitable(value) else value


def numbered(sql: str) -> str:
    """Replaces each `%s` with `$1`, `$2` and so on, as asyncpg needs it."""
    parts = sql.split("%s")
    return "".join(f"{part}${number}" for number, part in enumerate(parts[:-1], 1)) + parts[-1]
