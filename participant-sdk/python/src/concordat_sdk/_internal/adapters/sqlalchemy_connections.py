"""Lends the connection of a part to the application's own SQLAlchemy code.

Inside a part, `connect()` of the store's engine and of those derived from it returns an ordinary Connection whose
driver reports to the part's inner transactions. All other connections commit by themselves, and are watched.
"""

from __future__ import annotations

import functools
import itertools
from typing import Any

import sqlalchemy as sa

from concordat_sdk._internal.adapters import sqlalchemy_lending as lending
from concordat_sdk._internal.inner import work_state
from concordat_sdk._internal.inner.borrower import Borrower
from concordat_sdk._internal.inner.statements import LEVELS
from concordat_sdk._internal.shared.coordinators.scope import Scope, current_scope
from concordat_sdk._internal.shared.gate import Gate

_SENDING = ("execute", "scalar", "exec_driver_sql")
_CHARACTERISTICS = ("isolation_level", "postgresql_readonly", "postgresql_deferrable")


class SharedConnection:
    """The connection of one part, and its borrowers. Any thread may call it."""

    def __init__(self, connection: sa.Connection, gate: Gate, scope: Scope) -> None:
        self.connection = connection
        self.gate = gate
        self.scope = scope
        self.borrowers: set[BorrowedConnection] = set()
        self.numbers = itertools.count(1)
        self._inner: Any = scope._work.inner
        self._driver = lending.unlent(connection)

    def watch(self, connection: sa.Connection) -> None:
        """Makes the end of the part take the driver's connection from a borrower."""
        if isinstance(connection, BorrowedConnection):
            self.borrowers.add(connection)

    def close(self) -> None:
        """Takes the connection from all borrowers."""
        for borrower in list(self.borrowers):
            borrower.give_back()


class BorrowedConnection(sa.Connection):
    """A Connection whose transactions are inner ones of the part."""

    def __init__(self, engine: sa.Engine, shared: SharedConnection) -> None:
        shared.gate.require_open()
        self._shared = shared
        self._borrower = Borrower(shared._inner, fails_by_rollback=True)
        driver = lending.lent(engine, shared._driver, self._borrower)
        super().__init__(engine, driver, _has_events=False, _allow_revalidate=False)
        self.dispatch = self.dispatch._join(engine.dispatch)
        shared.watch(self)
        for listener in self.dispatch.engine_connect:
            if getattr(listener, "__module__", "") != "sqlalchemy.engine.default":  # it sets the driver's level
                listener(self)

    @property
    def has_written(self) -> bool:
        """Whether its open transaction has written."""
        return self._borrower.tx is not None and self._borrower.tx.has_written

    def begin(self) -> sa.RootTransaction:
        """Begins an inner transaction with the level that the options name."""
        borrower, options = self._borrower, self.get_execution_options()
        level = options.get("isolation_level")
        is_usual = level == self._shared.connection.get_execution_options().get("isolation_level")
        level = str(level).lower().replace("_", " ")
        borrower.level = level if level in LEVELS and not is_usual else None
        borrower.has_autocommit = level == "autocommit"
        borrower.is_read_only = bool(options.get("postgresql_readonly")) and not borrower.has_autocommit
        return super().begin()

    def execution_options(self, **options: Any) -> sa.Connection:
        """Sets options. Those for transactions do not reach the driver, whose real transaction is open."""
        if kept := {name: options.pop(name) for name in _CHARACTERISTICS if name in options}:
            if self.in_transaction():
                raise sa.exc.InvalidRequestError(f"{', '.join(kept)} may not be altered inside a transaction")
            if str(kept.get("isolation_level", "autocommit")).lower().replace("_", " ") not in (*LEVELS, "autocommit"):
                raise sa.exc.ArgumentError(f"Invalid value {kept['isolation_level']!r} for isolation_level")
            self._execution_options = self._execution_options.union(kept)
        return super().execution_options(**options)

    def close(self) -> None:
        """Rolls back what is not committed."""
        super().close()
        self.give_back()

    def give_back(self) -> None:
        """Ends the use of the driver's connection."""
        self._dbapi_connection = None
        self._shared.borrowers.discard(self)

    def _savepoint_impl(self, name: str | None = None) -> str:
        """Each Connection would count from 1, and on MySQL a savepoint replaces an older one with its name."""
        return super()._savepoint_impl(name or f"concordat_{next(self._shared.numbers)}")


def pass_through(gate: Gate, connection: sa.Connection) -> None:
    """Makes each statement of the connection pass the gate."""
    _guard_methods(gate, connection)
    sa.event.listen(connection, "before_cursor_execute", lambda _connection, _cursor, sql, *_: gate.check_text(sql))


def _guard_methods(gate: Gate, connection: sa.Connection) -> None:
    for name in _SENDING:
        setattr(connection, name, Gate.statement(gate)(getattr(connection, name)))


def _unguard_methods(connection: sa.Connection) -> None:
    for name in _SENDING:
        vars(connection).pop(name, None)


def lend_connections(engine: sa.Engine) -> None:
    """Makes the engine lend the connection of the running part, and hold back late tasks on its older connections."""
    _lend_by_all_engines()
    # A listener of the engine would send every request down SQLAlchemy's slower path. One of the dialect does not.
    for name in ("do_execute", "do_executemany", "do_execute_no_params"):
        if not sa.event.contains(engine, name, _delay_late_task):
            sa.event.listen(engine, name, _delay_late_task)


@functools.cache
def _lend_by_all_engines() -> None:
    """An engine that `execution_options()` derives shares the pool, but no attribute of the store's engine."""
    connect = sa.Engine.connect

    @functools.wraps(connect)
    def borrow(engine: sa.Engine) -> sa.Connection:
        shared = _shared_by(engine)
        return BorrowedConnection(engine, shared) if shared and not _has_awaited_commit(shared) else connect(engine)

    sa.Engine.connect = borrow  # type: ignore[method-assign,assignment]


def _shared_by(engine: sa.Engine) -> SharedConnection | None:
    scope = current_scope()
    found: list[SharedConnection] = [one.shared for one in scope._with_seconds() if one.shared] if scope else []
    return next((one for one in found if one.connection.engine.pool is engine.pool), None)


def _has_awaited_commit(shared: SharedConnection) -> bool:
    """Returns False during the work. A task that has outlived it waits here, and gets an error after an abort."""
    if is_late := shared.scope is current_scope() and shared.scope._is_outlived():
        lending.drive_of(shared.connection.engine)(shared.scope._await_commit())
    return is_late


def _delay_late_task(*arguments: Any) -> None:
    """The last argument is the execution context. During the work, a Bystander watches such a connection."""
    if work_state.current.get() is None or arguments[-1] is None:  # the library's own statements have no work
        return
    connection = arguments[-1].root_connection
    shared = _shared_by(connection.engine)
    if shared and connection is not shared.connection and connection not in shared.borrowers:
        _has_awaited_commit(shared)
