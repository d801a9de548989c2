"""Lends the connection of a branch to Django, at the driver's connection."""

from __future__ import annotations

import contextlib
import functools
import sys
from collections.abc import Callable, Iterator
from typing import Any

from django.db import transaction  # type: ignore[import-untyped]

from concordat_sdk._internal.inner.borrower import Borrower
from concordat_sdk._internal.inner.proxies import Driven, LentConnection, ObservedCursor
from concordat_sdk._internal.inner.transactions import InnerTransactions
from concordat_sdk._internal.participant.branch import Branch
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk.errors import WorkEnded

DISCARDED = (
    "atomic() has rolled the work back, after set_rollback() or a caught database error: "
    "to go on after an error, catch it outside a nested atomic()"
)
LENT = "_concordat_inner"  # the attribute of a connection that has its InnerTransactions


class Lending:
    """Replaces members of one thread's connection during the work.

    An endpoint finds it in autocommit mode, as it does alone. A function or a caller's block is inside `atomic`, and
    its outermost blocks are the inner transactions.
    """

    def __init__(self, connection: Any, inner: InnerTransactions, branch: Branch) -> None:
        self._connection = connection
        self._driver = connection.connection
        self._inner = inner
        self._branch = branch
        self._borrower = Borrower(inner, is_root=inner.has_handle)
        self._borrower.has_autocommit = True
        self._lent = LentConnection(self._driver, self._borrower)
        self._depth = len(connection.atomic_blocks)
        self._savepoint: str | None = None  # of the outermost block inside the work's own
        self._error_before: BaseException | None = None  # a block may run in an `except` clause

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Surrounds the work."""
        connection = self._connection
        members = self._inside_atomic() if self._inner.has_handle else self._in_autocommit()
        members |= {LENT: self._inner, "create_cursor": functools.partial(self._cursor, connection.create_cursor)}
        with _replaced(connection, members), connection.execute_wrapper(self._observe_older_cursor):
            connection.connection = self._lent
            try:
                yield
            finally:
                self._give_back()

    def _give_back(self) -> None:
        if self._connection.connection is self._lent:
            self._connection.connection = self._driver

    def _cursor(self, create: Callable[..., Any], name: str | None = None) -> ObservedCursor:
        self._give_back()
        try:
            return ObservedCursor(create(name), self._borrower, owner=self._lent)
        finally:
            self._connection.connection = self._lent

    def _observe_older_cursor(self, execute: Callable[..., Any], sql: object, values: Any, *more: Any) -> Any:
        if type(more[-1]["cursor"].cursor) is ObservedCursor:
            return execute(sql, values, *more)
        with Driven(self._borrower.sending(sql, values)) as is_sent:
            return execute(sql, values, *more) if is_sent else None

    def _in_autocommit(self) -> dict[str, Any]:
        state = {"in_atomic_block": False, "autocommit": True, "needs_rollback": False, "commit_on_exit": True}
        return state | {
            "atomic_blocks": [],
            "savepoint_ids": [],
            "run_on_commit": [],
            "run_commit_hooks_on_set_autocommit_on": False,
            "_set_autocommit": self._set_autocommit,
            "_rollback": functools.partial(self._roll_back, self._connection._rollback),
            "close": self._close,
            "on_commit": functools.partial(self._on_commit, self._connection.on_commit),
            "run_and_clear_commit_hooks": self._keep_hooks,
        }

    def _set_autocommit(self, has_autocommit: bool) -> None:
        self._borrower.has_autocommit, self._error_before = has_autocommit, sys.exception()
        if has_autocommit:
            with self._connection.wrap_database_errors:
                run(self._borrower.end(commits=True))

    def _roll_back(self, roll_back: Callable[[], None]) -> None:
        if sys.exception() is self._error_before:  # the other services would commit without these writes
            self._inner.work.fail(WorkEnded(DISCARDED), is_rollback=True)
        roll_back()

    def _close(self) -> None:
        self._connection.run_on_commit = []
        self._connection.needs_rollback = self._connection.in_atomic_block
        if self._borrower.tx:
            self._borrower.tx.fails_by_rollback = True
        run(self._borrower.end(commits=False))

    def _on_commit(self, register: Callable[..., None], func: Callable[[], object], robust: bool = False) -> None:
        if self._connection.autocommit and not self._connection.in_atomic_block:
            self._branch.after_commit(func)
        else:
            register(func, robust)

    def _keep_hooks(self) -> None:
        callbacks, self._connection.run_on_commit = self._connection.run_on_commit, []
        for _savepoints, callback, *_ in callbacks:
            self._branch.after_commit(callback)

    def _inside_atomic(self) -> dict[str, Any]:
        connection = self._connection
        savepoint, close = connection.savepoint, connection._close

        def begin() -> Any:
            name = savepoint()
            is_block = sys._getframe(1).f_code is transaction.Atomic.__enter__.__code__
            if is_block and self._savepoint is None and len(connection.atomic_blocks) == self._depth:
                self._savepoint = name
                self._borrower.begin(has_outer_savepoint=True)
            return name

        def give_back_and_close() -> None:
            self._give_back()
            close()

        def end(commits: bool, send: Callable[[str], None], name: str) -> None:
            if name == self._savepoint:
                self._savepoint = None
                with connection.wrap_database_errors:
                    run(self._borrower.end(commits=commits))
            send(name)

        return {
            "savepoint": begin,
            "_savepoint_commit": functools.partial(end, True, connection._savepoint_commit),
            "_savepoint_rollback": functools.partial(end, False, connection._savepoint_rollback),
            "_close": give_back_and_close,
        }


def with_tenant(connection_of: Callable[[], Any], hook: Callable[[], object]) -> Callable[[], object]:
    """Binds a hook to the tenant that django-tenants keeps on this thread's connection."""
    connection = connection_of()
    if not hasattr(connection, "set_tenant"):
        return hook
    tenant = connection.tenant, connection.include_public_schema

    def call() -> object:
        own = connection_of()
        before = own.tenant, own.include_public_schema
        own.set_tenant(*tenant)
        try:
            return hook()
        finally:
            own.set_tenant(*before)

    return call


@contextlib.contextmanager
def _replaced(owner: object, members: dict[str, Any]) -> Iterator[None]:
    before = {name: vars(owner)[name] for name in members if name in vars(owner)}
    vars(owner).update(members)
    try:
        yield
    finally:
        for name in members:
            vars(owner).pop(name, None)
        vars(owner).update(before)
