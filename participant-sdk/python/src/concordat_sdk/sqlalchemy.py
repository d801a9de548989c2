"""A store on SQLAlchemy 2. The function gets a session as the service has it everywhere else."""

from __future__ import annotations

import contextlib
import contextvars
import functools
import operator
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NoReturn, cast

import sqlalchemy as sa
from sqlalchemy.orm import Session, sessionmaker

from concordat_sdk._internal.adapters import sqlalchemy_lending as lending
from concordat_sdk._internal.adapters.hooks import raise_if
from concordat_sdk._internal.adapters.sqlalchemy_connections import (
    BorrowedConnection,
    _guard_methods,
    _unguard_methods,
    lend_connections,
    pass_through,
)
from concordat_sdk._internal.adapters.sqlalchemy_hooks import hook_problem
from concordat_sdk._internal.adapters.sqlalchemy_sessions import SharedSessions, awaits_outcome, watch_sessions
from concordat_sdk._internal.inner.borrower import Borrower
from concordat_sdk._internal.inner.transactions import InnerTransactions
from concordat_sdk._internal.mysql.gate import MysqlGate
from concordat_sdk._internal.mysql.sqlalchemy import DRIVERS, ConnectionLink, HeldConnection
from concordat_sdk._internal.participant.branch import Branch
from concordat_sdk._internal.shared.coordinators.scope import current_scope
from concordat_sdk._internal.shared.gate import Gate, is_closed, is_in_transaction
from concordat_sdk._internal.shared.stores import silence, standby
from concordat_sdk.errors import WorkEnded
from concordat_sdk.store import Value, is_connection_lost, numbered

AT_ONCE = {"no_parameters": True}  # a % is no placeholder, and several statements go as one message
TRANSACTION = "_concordat_transaction"  # the attribute of a session that has its SessionWork

_CONNECT_TIMEOUTS = {"asyncpg": "timeout"} | dict.fromkeys(("psycopg", "psycopg2", *DRIVERS), "connect_timeout")
_OTHER_SOURCES = {"dsn", "conninfo", "async_creator_fn"}  # arguments that may contain the options, or replace them
_is_for_decisions = contextvars.ContextVar("concordat_is_for_decisions", default=False)


def is_lost(error: BaseException) -> bool:
    """Tells whether the connection broke."""
    if not isinstance(error, sa.exc.DBAPIError):  # several statements go to asyncpg directly
        is_of_asyncpg = type(error).__module__.startswith("asyncpg")
        return is_connection_lost(error, without_state=is_of_asyncpg or isinstance(error, OSError))
    is_of_connection = isinstance(error, sa.exc.OperationalError | sa.exc.InterfaceError)
    return error.connection_invalidated or is_connection_lost(error, without_state=is_of_connection)


def execute(connection: sa.Connection, sql: str, values: Sequence[Value]) -> Any:
    """Runs SQL, and returns the first value. With an asynchronous driver it must run in a greenlet."""
    is_asyncpg = connection.dialect.driver == "asyncpg"
    if values:
        result = connection.exec_driver_sql(numbered(sql) if is_asyncpg else sql, tuple(values))
    elif is_asyncpg and (";" in sql or not (sql.startswith("SELECT") or lending.is_lent(connection))):
        adapted: Any = connection.connection.dbapi_connection  # a prepared statement holds only one
        return adapted.run_async(lambda driver: driver.execute(sql))
    else:
        result = connection.exec_driver_sql(sql, execution_options=AT_ONCE)
    return result.scalar() if result.returns_rows else None


class SessionWork:
    """The transaction of a session. Both SQLAlchemy stores use it.

    For a branch it splits the session's commit in two. The events before the commit and the flush run before the
    branch is prepared. The connection then returns to the pool, and the session waits without it. When the outcome is
    known, the session commits or rolls back, and its listeners hear what really happened.
    """

    def __init__(self, session: Session) -> None:
        self.connection: sa.Connection | None = None  # set for a branch
        self.held: HeldConnection | None = None  # set for a branch on MySQL
        self._session = session
        self._gate: Gate
        self._is_kept_open = False  # further requests use the connection, and the session has ended its work
        self._listening = contextlib.ExitStack()
        # A branch never leaves this block, so the session cannot begin another transaction.
        self._root = session.begin().__enter__()
        setattr(session, TRANSACTION, self)

    def open_gate(self) -> Gate:
        """Makes this the transaction of a branch. Returns the gate that its statements pass."""
        connection = self.connection = self.connection or self._session.connection()
        self._listening.enter_context(standby.listening(_driver_of(connection)))
        gate = self._gate = MysqlGate(self.held.is_in_transaction) if self.held else _postgres_gate(connection)
        (_guard_methods if self._is_kept_open else pass_through)(gate, connection)
        self._session.commit = _refuse_commit  # type: ignore[method-assign]
        return gate

    @contextlib.contextmanager
    def following(self, gate: Gate, branch: Branch, call: Callable[..., Any]) -> Iterator[None]:
        """Surrounds the work and the flush, and then leaves the session to the outcome. `call` runs the listeners.

        Joined work is ordinary code of the application, so it may commit and may open sessions of its own.
        """
        session, scope = self._session, current_scope() if branch.is_joined else None
        if scope:
            session.commit = session.flush  # type: ignore[method-assign]
            session.expire_on_commit = False  # a caller reads its objects after the block
            scope.shared = SharedSessions(session, gate, scope, branch, call)
        try:
            yield
        finally:  # this hook comes last, so the others can still read the session's objects
            is_needed = bool(scope) and (awaits_outcome(session) or bool(self._root._connections))
            if not self._is_kept_open:
                branch.after_outcome(functools.partial(call, self.report), is_needed=is_needed)
            if scope:
                scope.shared.close()

    @contextlib.contextmanager
    def _lending(self, gate: Gate, inner: InnerTransactions, block: Callable[[bool], Any]) -> Iterator[None]:
        """Surrounds the work and the flush, whose statements it reports."""
        connection = cast("sa.Connection", self.connection)
        lending.watch_engines()
        inner.lend(gate, block, lending.query_of(connection.engine, connection.connection))
        inner.root.fails_by_rollback, inner.database = True, lending.database_of(connection.engine)
        self._borrower, self._drive = Borrower(inner, is_root=True), lending.drive_of(connection.engine)
        with lending.reporting(connection, self._borrower):
            yield

    def _block_of_handle(self, branch: Branch) -> contextlib.AbstractContextManager[None]:
        return lending.block_of_handle(self._session, self._borrower, self._drive, may_fail=not branch.is_joined)

    def before_commit(self, gate: Gate) -> None:
        """Runs the listeners for `before_commit`, and flushes. Afterwards the session takes no statements."""
        gate.require_transaction()
        gate.admit_caller()
        if self._is_kept_open:
            return
        self._root._prepare_impl()
        self._take_connection()
        if self._session._flushing:  # that flush will fail at the gate, and roll back
            raise WorkEnded("another thread or task still flushes the session of the work")

    def _keep_open(self, tx: Any) -> Callable[[], contextlib.AbstractContextManager[Any]]:
        """Between requests any thread may send the library's statements, and none passes a gate of the past."""

        def leave_gate() -> None:
            self._gate._admitted = None
            _unguard_methods(cast("sa.Connection", self.connection))

        @contextlib.contextmanager
        def lend() -> Iterator[Any]:
            try:
                yield tx
            finally:
                leave_gate()

        self._is_kept_open = True
        leave_gate()
        return lend

    def end(self, error: BaseException | None) -> None:
        """Commits, or rolls back after an error. For a branch it ends only the connection's transaction."""
        if self.connection is None:
            with self._session:
                self._root.__exit__(error and type(error), error, None)
            return
        self._take_connection()
        with self.connection, self._listening:
            if error is None:
                self.connection.commit()
            elif not self.connection.closed:
                self._roll_back(self.connection)

    def report(self, is_committed: bool) -> None:
        """Ends the session's transaction, which runs its listeners for the outcome."""
        with self._session:
            if is_committed:
                self._root.commit()
            elif self._session.in_transaction():  # the function may have rolled back itself
                self._root.rollback()

    def _take_connection(self) -> None:
        """Afterwards the session can neither end the connection's transaction nor get another connection."""
        self._session.get_bind = _refuse_connection  # type: ignore[method-assign]
        connections = self._root._connections
        for bind in [bind for bind, (connection, *_) in connections.items() if connection is self.connection]:
            del connections[bind]

    @staticmethod
    def _roll_back(connection: sa.Connection) -> None:
        try:
            connection.rollback()
        except Exception:  # noqa: BLE001 - the pool must not get a connection in an unknown state
            connection.invalidate()


class Engine:
    """The connections of an engine outside of sessions. Both SQLAlchemy stores use it."""

    def __init__(self, engine: sa.Engine, session_bind: Any) -> None:
        self._engine = engine
        self._session_bind = session_bind or engine
        self._driver_has_autocommit = False

    def query(self, sql: str, values: Sequence[Value]) -> Any:
        """Runs SQL with autocommit on the application's pool."""
        with self._engine.connect() as connection, standby.listening(_driver_of(connection)):
            return execute(connection.execution_options(isolation_level="AUTOCOMMIT"), sql, values)

    def is_mysql(self) -> bool:
        """Tells whether the database is MySQL or MariaDB."""
        return self._engine.dialect.name in ("mysql", "mariadb")

    def _rolls_back_lazily(self) -> bool:
        return self._engine.dialect.driver == "psycopg"

    def _borrowing_hook(self) -> str | None:
        engine = self._session_bind.engine
        events = {"checkout": engine.pool.dispatch.checkout, "engine_connect": engine.dispatch.engine_connect}
        if self.is_mysql():  # no rollback undoes its settings
            events["begin"] = engine.dispatch.begin
        return next((f"a listener for `{name}`" for name, listeners in events.items() if _has_own(listeners)), None)

    def _has_begin_listener(self, session: Session) -> bool:
        """Tells whether the new transaction may have settings that would end before the connection's next use."""
        engine, pool = self._session_bind.engine, self._session_bind.engine.pool
        is_cleared = not isinstance(pool, sa.QueuePool) or _has_own([*pool.dispatch.reset, *pool.dispatch.checkin])
        if self.is_mysql() and not is_cleared:  # the variables of a session always stay
            return False
        listeners = (*engine.dispatch.begin, *session.dispatch.after_begin)
        return any(getattr(one, "__module__", "") != watch_sessions.__module__ for one in listeners)

    def open_decision_connection(self) -> DecisionConnection | ConnectionLink:
        """Connects through a copy of the pool, which has the same arguments and listeners."""
        if problem := self._dialect_problem():
            raise TypeError(problem)
        if self._engine.dialect.server_version_info is None:  # two pools must not initialise the dialect at once
            with self._engine.connect() as first:
                first.detach()
        pool = self._engine.pool.recreate()
        with _options_for_decisions(self._engine.dialect):
            connection = sa.Connection(self._engine, pool.connect())
        silence.limit(_driver_of(connection))
        self._driver_has_autocommit = _has_autocommit(connection)
        opened = DecisionConnection(connection.execution_options(isolation_level="AUTOCOMMIT"), pool)
        return ConnectionLink(connection, opened.close)._for_decisions() if self.is_mysql() else opened

    def enable_joining(self) -> None:
        """Makes all sessions and connections of the engine part of the joined work in whose context they begin."""
        watch_sessions()
        for engine in (self._engine, self._session_bind.engine):
            lend_connections(engine)

    def problem(self) -> str | None:
        """Returns what is wrong with the engine, or None."""
        if problem := self._dialect_problem() or self._hook_problem:
            return problem
        level = self._session_bind.get_execution_options().get("isolation_level")
        inherits = level is None and getattr(self._session_bind, "pool", None) is self._engine.pool
        if level == "AUTOCOMMIT" or (inherits and self._driver_has_autocommit):
            return "the engine is in autocommit mode, so work cannot be prepared: give the store an engine without it"
        return None

    def pool_limit(self) -> int | None:
        """Returns the most connections of the pool, or None if it has no limit."""
        pool = self._engine.pool
        if not isinstance(pool, sa.QueuePool) or self._hook_problem or pool._max_overflow < 0:
            return None
        return pool.size() + pool._max_overflow

    @functools.cached_property
    def _hook_problem(self) -> str | None:
        return hook_problem(self._engine)

    def _dialect_problem(self) -> str | None:
        dialect = self._engine.dialect
        if self.is_mysql() and dialect.driver not in DRIVERS:
            return f"the engine's driver is {dialect.driver}, but this library needs one of {', '.join(DRIVERS)}"
        if not self.is_mysql() and dialect.name != "postgresql":
            return f"the engine's database is {dialect.name}, but this library needs PostgreSQL, MySQL or MariaDB"
        return None


class DecisionConnection:
    """A connection with autocommit, and the pool that holds only this connection."""

    def __init__(self, connection: sa.Connection, pool: sa.Pool) -> None:
        self._connection = connection
        self._pool = pool

    def query(self, sql: str, values: Sequence[Value]) -> Any:
        """Runs SQL, and returns the first value."""
        with standby.listening(_driver_of(self._connection)):
            return execute(self._connection, sql, values)

    def close(self) -> None:
        """Closes the connection."""
        self._connection.invalidate()  # a reset would fail on a broken connection
        self._connection.close()
        self._pool.dispose()


class SQLAlchemyStore:
    """Runs the work in a session of the engine. `sessions` makes the sessions, if `sessionmaker(engine)` does not.

    Joined work raises Doubt if it writes through a connection from before the transaction.

    On MySQL a listener for `begin` or `after_begin` must not write or send SET TRANSACTION, because the package begins
    the transaction again. A failed flush ends the work, unless it is inside `begin_nested()`.
    """

    def __init__(self, engine: sa.Engine, sessions: sessionmaker[Session] | None = None) -> None:
        self._sessions = sessions or sessionmaker(engine)
        self._engine = Engine(engine, getattr(self._sessions, "kw", {}).get("bind"))
        self.is_lost = is_lost
        self.is_mysql = self._engine.is_mysql
        self._rolls_back_lazily = self._engine._rolls_back_lazily
        self._borrowing_hook = self._engine._borrowing_hook
        self._has_begin_listener = self._engine._has_begin_listener
        self.hold_connection = hold_connection
        self.open_decision_connection = self._engine.open_decision_connection
        self.configuration_problem = self._engine.problem
        self.pool_limit = self._engine.pool_limit
        self.enable_joining = self._engine.enable_joining

    @contextlib.contextmanager
    def transaction(self) -> Iterator[Session]:
        """Makes a session, and begins its transaction."""
        raise_if(self._engine._hook_problem)
        session = self._sessions()
        work = SessionWork(session)
        try:
            yield session
        except BaseException as error:
            work.end(error)
            raise
        work.end(None)

    def query(self, sql: str, values: Sequence[Value], tx: Session | sa.Connection | None) -> Any:
        """Runs SQL in a session or a connection, or with autocommit. Returns the first value."""
        if tx is None:
            return self._engine.query(sql, values)
        if isinstance(tx, sa.Connection):
            return execute(tx, sql, values)
        if connection := branch_connection(tx):
            return execute(connection, sql, values)
        tx.flush()
        return execute(tx.connection(), sql, values)

    def has_autocommit(self, tx: Session | sa.Connection) -> bool:
        """Tells whether a statement on `tx` may commit by itself."""
        return not branch_connection(tx) and _has_autocommit(tx if isinstance(tx, sa.Connection) else tx.connection())

    def discard_connection(self, tx: Session) -> None:
        """Closes the connection of a failed transaction."""
        tx.connection().invalidate()

    def _keep_open(self, tx: Session) -> Any:
        return getattr(tx, TRANSACTION)._keep_open(tx)

    @contextlib.contextmanager
    def guard_work(self, tx: Session, branch: Branch) -> Iterator[Session]:
        """Yields the session. It cannot commit, it ends with the function, and its listeners follow the outcome."""
        work: SessionWork | None = getattr(tx, TRANSACTION, None)
        if work is None:  # a subclass makes the transactions
            yield tx
            return
        gate = work.open_gate()
        inner = branch._state._inner

        @contextlib.contextmanager
        def block(admits_guests: bool) -> Iterator[Session]:
            if inner.has_handle:
                with work._block_of_handle(branch):
                    yield tx
            else:
                with self.transaction() as session:
                    _begin_block(session, admits_guests)
                    yield session

        with work._lending(gate, inner, block), work.following(gate, branch, operator.call), gate.function():
            with contextlib.closing(gate):
                yield tx
            work.before_commit(gate)


def branch_connection(session: Any) -> sa.Connection | None:
    """Returns the connection of a session that does the work of a branch."""
    work: SessionWork | None = getattr(session, TRANSACTION, None)
    return work.connection if work else None


def hold_connection(session: Session) -> contextlib.AbstractContextManager[HeldConnection]:
    """Gets the connection of a session on MySQL, and returns the block in which the package controls it."""
    work: SessionWork | None = getattr(session, TRANSACTION, None)
    if work is None:
        raise TypeError("on MySQL a subclass of the store must get its sessions from super().transaction()")
    work.held = HeldConnection(session.connection())
    return work.held.holding()


def _has_own(listeners: Iterable[object]) -> bool:
    harmless = ("opentelemetry.", "sqlalchemy.engine.default")
    return not all(getattr(one, "__module__", "").startswith(harmless) for one in listeners)


def _begin_block(session: Session, admits_guests: bool) -> None:
    """The session of a block in joined work can call commit(), and keeps its objects, as that of a caller does."""
    session.commit = session.flush  # type: ignore[method-assign]
    session.expire_on_commit = False
    if admits_guests and isinstance(connection := session.connection(), BorrowedConnection):
        connection._borrower.admits_guests = True
        if connection._borrower.tx:
            connection._borrower.tx.admits_guests = True


@contextlib.contextmanager
def _options_for_decisions(dialect: Any) -> Iterator[None]:
    """A copy of a pool shares its arguments. So the dialect adds the options, after the application's listeners."""
    if not hasattr(original := dialect.connect, "adds_options"):

        def connect(*arguments: Any, **options: Any) -> Any:
            timeout = _is_for_decisions.get() and _CONNECT_TIMEOUTS.get(dialect.driver)
            if timeout and not any(arguments) and not options.keys() & _OTHER_SOURCES:
                options |= silence.connect_options(options, timeout)
            return original(*arguments, **options)

        vars(connect)["adds_options"] = True
        dialect.connect = connect
    token = _is_for_decisions.set(True)
    try:
        yield
    finally:
        _is_for_decisions.reset(token)


def _driver_of(connection: sa.Connection) -> Any:
    """A connection that is lent inside the work has no session of its own."""
    return None if lending.is_lent(connection) else connection.connection.driver_connection


def _postgres_gate(connection: sa.Connection) -> Gate:
    driver = connection.connection.driver_connection
    return Gate(
        lambda: not connection.closed and is_in_transaction(driver),
        lambda: connection.invalidated or (not connection.closed and is_closed(driver)),
    )


def _has_autocommit(connection: sa.Connection) -> bool:
    if lending.is_lent(connection):
        return connection.get_execution_options().get("isolation_level") == "AUTOCOMMIT"
    silence.borrowed(_driver_of(connection))  # a consumer asks before its first statement
    if get_autocommit := getattr(connection.connection.driver_connection, "get_autocommit", None):  # MySQL
        return bool(get_autocommit())
    return getattr(connection.connection.dbapi_connection, "autocommit", False) is True


def _refuse_commit() -> NoReturn:
    raise WorkEnded("the work of a branch must not commit: call flush() instead")


def _refuse_connection(*_arguments: Any, **_options: Any) -> NoReturn:
    raise WorkEnded("the function of this branch has ended, so its session takes no more statements")
