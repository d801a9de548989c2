"""A store on Django's connections."""

from __future__ import annotations

import functools
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, nullcontext, suppress
from typing import Any

from django.core.exceptions import ImproperlyConfigured  # type: ignore[import-untyped]
from django.db import InterfaceError, OperationalError, connections, transaction  # type: ignore[import-untyped]

from concordat_sdk._internal.adapters.django_bystanders import OwnRows, database_of, watch_connections
from concordat_sdk._internal.adapters.django_hooks import hook_problem
from concordat_sdk._internal.adapters.django_lending import LENT, Lending, with_tenant
from concordat_sdk._internal.adapters.django_parking import Parked, Session
from concordat_sdk._internal.adapters.django_rollbacks import forbid_silent_rollback
from concordat_sdk._internal.inner.proxies import first_value
from concordat_sdk._internal.mysql.driver import DriverLink
from concordat_sdk._internal.mysql.gate import MysqlGate
from concordat_sdk._internal.participant.branch import Branch
from concordat_sdk._internal.shared.gate import ENDED, Gate, Proxy, is_in_transaction
from concordat_sdk._internal.shared.stores import silence, standby
from concordat_sdk.errors import MYSQL_DRIVERS, WorkEnded
from concordat_sdk.store import Value, is_connection_lost

DEFAULT_POOL_SIZE = 4  # of psycopg_pool


class DjangoStore:
    """Runs the work in `atomic` on the database `using`. Models use the same connection, which the function gets.

    Only queries of the function's own thread and database belong to the branch. `atomic(durable=True)` fails in a
    function. To go on after an IntegrityError, catch it outside a nested block. `on_commit` callbacks, such as
    Celery's `delay_on_commit`, run on a thread of the package after the whole transaction has committed.

    On PostgreSQL the work waits 5 s for a lock, unless OPTIONS has for example `"options": "-c lock_timeout=3s"`.
    """

    def __init__(self, using: str = "default") -> None:
        self._using = using
        self._spares: dict[int, list[Session]] = {}  # by process

    @contextmanager
    def transaction(self) -> Iterator[Any]:
        """Begins `atomic`. Raises ImproperlyConfigured if the end of the block would not commit."""
        connection = self._connection()
        is_outermost = not self.has_outer_transaction()
        with ExitStack() as until_commit, transaction.atomic(using=self._using):
            if is_outermost:
                silence.borrowed(connection.connection)
                until_commit.enter_context(standby.listening(connection.connection))
            connection.rollback_exc = None  # Django would name an earlier transaction's error as a cause
            yield connection

    def query(self, sql: str, values: Sequence[Value], tx: Any) -> Any:
        """Runs SQL in `tx` or on this thread's connection, and returns the first value."""
        if tx is None and not self.has_outer_transaction():
            return _run_alone(self._connection(), sql, values)
        return _run(self._connection() if tx is None else tx, sql, values)

    def is_lost(self, error: BaseException) -> bool:
        """Tells whether the connection broke."""
        return is_connection_lost(error, without_state=isinstance(error, OperationalError | InterfaceError))

    def is_mysql(self) -> bool:
        """Tells whether the database is MySQL or MariaDB."""
        return bool(connections[self._using].vendor == "mysql")

    def _rolls_back_lazily(self) -> bool:
        return bool(connections[self._using].Database.__name__ == "psycopg")

    def hold_connection(self, tx: Any) -> AbstractContextManager[DriverLink]:
        """Yields the link for the package's own statements on MySQL."""
        return nullcontext(_HeldConnection(tx))

    def has_autocommit(self, tx: Any) -> bool:
        """Tells whether a statement on `tx` may commit by itself."""
        return not getattr(tx, "in_atomic_block", False)

    def discard_connection(self, tx: Any) -> None:
        """Closes the connection of a failed transaction."""
        tx.connection.close()

    def sets_savepoints(self) -> bool:
        """Returns True, because `atomic` does."""
        return True

    @contextmanager
    def guard_work(self, _tx: Any, branch: Branch) -> Iterator[Any]:
        """Yields a proxy of the connection that ends with the function. `on_commit` waits for the outcome."""
        connection = connections[self._using]
        gate, inner, driver = _gate_of(connection), branch._state._inner, connection.connection

        async def query(sql: str) -> Any:
            with connection.wrap_database_errors:
                return first_value(driver, sql)

        @contextmanager
        def block(_admits_guests: bool) -> Iterator[Any]:
            with transaction.atomic(using=self._using):
                yield _Handle(connection, gate)

        watch_connections()
        inner.database, inner.alias = database_of(connection), self._using
        inner.lend(gate, block, query)
        with (
            forbid_silent_rollback(connection) if branch.is_joined and inner.has_handle else nullcontext(),
            gate.function(),
            connection.execute_wrapper(functools.partial(_through_gate, gate)),
            Lending(connection, inner, branch).running(),
            closing(gate),
        ):
            yield _Handle(connection, gate)
        if connection.needs_rollback:
            raise WorkEnded(ENDED)
        if len(connection.atomic_blocks) == 1:  # inside a TestCase the callbacks belong to the test
            callbacks, connection.run_on_commit = connection.run_on_commit, []
            for _savepoints, callback, *_ in callbacks:
                branch.after_commit(callback)

    def _keep_open(self, _tx: Any) -> Callable[[], AbstractContextManager[Any]]:
        return Parked(self._using, self._spares.setdefault(os.getpid(), [])).lent

    def bind_hook(self, hook: Callable[[], object]) -> Callable[[], object]:
        """Returns a function that runs the hook in the present tenant of django-tenants."""
        return with_tenant(lambda: connections[self._using], hook)

    def _limit_waits(self, is_prepared: Callable[[], bool]) -> None:
        OwnRows(is_prepared).install(connections[self._using])

    def open_decision_connection(self) -> _DecisionConnection | DriverLink:
        """Opens a connection with the settings of the database, without its pool."""
        model = connections[self._using]
        if self.is_mysql():  # a backend with a pool would lend a connection that has done work
            given = model.get_connection_params() | {"autocommit": True}
            driver = model.Database.connect(**given, **silence.connect_options(given))
            silence.limit(driver)
            return DriverLink(driver)._for_decisions()
        if model.vendor != "postgresql":
            raise ImproperlyConfigured(self.configuration_problem())
        options = {name: value for name, value in model.settings_dict["OPTIONS"].items() if name != "pool"}
        options |= silence.connect_options({"host": model.settings_dict["HOST"], **options})
        connection = type(model)({**model.settings_dict, "OPTIONS": options, "AUTOCOMMIT": True}, self._using)
        connection.inc_thread_sharing()
        # Receivers of connection_created, such as django.contrib.postgres, query by the alias. That would use the pool.
        connections[self._using] = connection
        try:
            connection.ensure_connection()
        finally:
            connections[self._using] = model
        silence.limit(connection.connection)
        return _DecisionConnection(connection)

    def configuration_problem(self) -> str | None:
        """Returns what is wrong with the database's settings or with Django's private hooks, or None."""
        connection = connections[self._using]
        if connection.vendor not in ("postgresql", "mysql"):
            needed = "PostgreSQL, MySQL or MariaDB"
            return f"the database '{self._using}' is {connection.display_name}, but this library needs {needed}"
        if self.is_mysql() and (driver := connection.Database.__name__) not in MYSQL_DRIVERS:
            return f"the database '{self._using}' uses {driver}, but this library needs mysqlclient or PyMySQL"
        if not connection.settings_dict["AUTOCOMMIT"]:
            return f"atomic() does not commit in the database '{self._using}': remove its setting AUTOCOMMIT"
        return self._hook_problem

    def pool_limit(self) -> int | None:
        """Returns the size of the database's pool, or None if it has none."""
        pool = connections[self._using].settings_dict["OPTIONS"].get("pool")
        sizes = pool if isinstance(pool, dict) else {}
        return sizes.get("max_size") or sizes.get("min_size", DEFAULT_POOL_SIZE) if pool else None

    def has_outer_transaction(self) -> bool:
        """Tells whether this thread is inside `atomic`, or does joined work."""
        connection = connections[self._using]
        return bool(connection.in_atomic_block) or hasattr(connection, LENT)

    def release_thread(self) -> None:
        """Closes this thread's old connections, as Django does after a request."""
        for connection in connections.all(initialized_only=True):
            if not (self._hook_problem or connection.in_atomic_block or hasattr(connection, LENT)):
                connection.close_if_unusable_or_obsolete()

    @functools.cached_property
    def _hook_problem(self) -> str | None:
        return hook_problem(self._using)

    def _connection(self) -> Any:
        if problem := self.configuration_problem():
            raise ImproperlyConfigured(problem)
        connection = connections[self._using]
        if connection.errors_occurred and not self.has_outer_transaction():
            connection.close_if_unusable_or_obsolete()
        return connection


class _DecisionConnection:
    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self.close = connection.close

    def query(self, sql: str, values: Sequence[Value]) -> Any:
        return _run_alone(self._connection, sql, values)


class _HeldConnection(DriverLink):
    def __init__(self, connection: Any) -> None:
        super().__init__(connection.connection)
        self._alias = connection.alias

    def close(self) -> None:
        connection = connections[self._alias]  # an open part moves between threads
        if not connection.closed_in_transaction:
            with suppress(Exception):  # a backend with a pool would keep the session
                self.rows("KILL CONNECTION_ID()")
            connection.close()


class _Handle(Proxy):
    __slots__ = ()

    def cursor(self) -> Any:
        """Returns a cursor that ends with the function."""
        self._gate.require_open()
        cursor = self._target.cursor()
        cursor.db = self
        return cursor


def _gate_of(connection: Any) -> Gate:
    if connection.vendor == "mysql":
        return MysqlGate(lambda: not connection.closed_in_transaction)
    driver = connection.connection
    return Gate(
        lambda: not connection.closed_in_transaction and is_in_transaction(driver),
        lambda: not connection.closed_in_transaction and bool(driver.closed),
    )


def _through_gate(gate: Gate, execute: Callable[..., Any], sql: object, *arguments: Any) -> Any:
    gate.check_text(sql)
    with gate.statement():
        return execute(sql, *arguments)


def _run_alone(connection: Any, sql: str, values: Sequence[Value]) -> Any:
    connection.ensure_connection()
    with standby.listening(connection.connection):
        return _run(connection, sql, values)


def _run(connection: Any, sql: str, values: Sequence[Value]) -> Any:
    with connection.cursor() as cursor:
        cursor.execute(sql, list(values) or None)
        return cursor.fetchone()[0] if cursor.description else None
