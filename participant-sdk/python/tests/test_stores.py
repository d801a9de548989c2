"""What the scenes do not cover: undos, reasons, and the ways out of a transaction that only one library has."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable, Iterator
from typing import Any

import asyncpg
import psycopg
import pytest
import sqlalchemy as sa
from concordat_sdk import AsyncParticipants, Conflict, Participants, Refused, WorkEnded, current_branch
from concordat_sdk.asyncpg import AsyncpgStore
from concordat_sdk.psycopg import PsycopgStore
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from concordat_sdk.sqlalchemy_async import AsyncSQLAlchemyStore
from concordat_sdk.testing import AsyncRehearsal, Rehearsal
from django.db import connections, transaction
from psycopg_pool import ConnectionPool
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import sessionmaker
from support import INSERT, ORDER, SECRET_FILE, engine_of, orders_on, prepared, rows, send
from test_frameworks import django_store


def on_sqlalchemy(url: str) -> tuple[Any, Callable]:
    return SQLAlchemyStore(engine_of(url, poolclass=sa.NullPool)), lambda session, sql: session.execute(sa.text(sql))


def on_psycopg(url: str) -> tuple[Any, Callable]:
    return PsycopgStore(lambda: psycopg.connect(url)), lambda connection, sql: connection.execute(sql)


def on_django(url: str) -> tuple[Any, Callable]:
    return django_store(url), lambda connection, sql: connection.cursor().execute(sql)


@pytest.fixture(params=[on_sqlalchemy, on_psycopg, on_django])
def stored(request: pytest.FixtureRequest, url: str, database: psycopg.Connection) -> tuple[Participants, Callable]:
    """A service with the participant `orders`, and a function that runs SQL in its transactions."""
    store, execute = request.param(url)
    service = Participants(store, secret_file=SECRET_FILE)

    @service.on("orders")
    def place(tx: Any, order: dict) -> dict:
        execute(tx, INSERT.format(**order))
        return {"order": order["order"]}

    @service.undo("orders")
    def cancel(tx: Any, order: dict, placed: dict) -> None:
        assert current_branch().is_undo
        execute(tx, f"DELETE FROM orders WHERE id = '{placed['order']}' AND quantity = {order['quantity']}")

    return service, execute


def test_a_step_is_undone(stored: tuple[Participants, Callable], database: psycopg.Connection) -> None:
    step = Rehearsal(stored[0]).step("orders", ORDER)
    assert (step.result, rows(database)) == ({"order": "A-1"}, [("A-1", 1)])
    step.undo()
    assert rows(database) == []


def test_a_step_without_an_undo_stays(url: str, database: psycopg.Connection) -> None:
    with pytest.raises(Refused, match="this service has no undo orders"):
        Rehearsal(orders_on(url)).step("orders", ORDER).undo()
    assert rows(database) == [("A-1", 1)]


def test_reasons_quote_no_rows_and_keep_a_refusal(stored: tuple[Participants, Callable]) -> None:
    service, execute = stored

    @service.on("polite")
    def polite(tx: Any, order: dict) -> None:
        try:
            execute(tx, INSERT.format(**order))
        except Exception as error:
            raise Refused("the order exists") from error

    orders = Rehearsal(service)
    orders.step("orders", ORDER)
    with pytest.raises(Refused, match=r"^the order exists$"):
        orders.prepare("polite", ORDER)
    with pytest.raises(
        Refused, match=r'^SQLSTATE 23505: duplicate key value violates unique constraint "orders_pkey"$'
    ):
        orders.prepare("orders", ORDER)


def test_work_cannot_commit_a_second_transaction(stored: tuple[Participants, Callable], database) -> None:
    service, execute = stored

    @service.on("careless")
    def careless(tx: Any, order: dict) -> None:
        for statement in ("ROLLBACK", INSERT.format(**order), "COMMIT"):
            execute(tx, statement)

    with pytest.raises(Refused, match="the work has ended its transaction"):
        Rehearsal(service).step("careless", ORDER)
    assert rows(database) == []


def test_no_hook_runs_if_the_connection_breaks_in_the_ending(stored: tuple[Participants, Callable], database) -> None:
    service, execute = stored
    database.execute(
        "CREATE OR REPLACE FUNCTION die() RETURNS trigger LANGUAGE plpgsql AS "
        "$$ BEGIN PERFORM pg_terminate_backend(pg_backend_pid()); RETURN NULL; END $$;"
        "CREATE CONSTRAINT TRIGGER die AFTER INSERT ON orders INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION die()"
    )
    heard = []

    @service.on("mortal")
    def mortal(tx: Any, order: dict) -> None:
        current_branch().after_commit(lambda: heard.append("commit"))
        current_branch().after_abort(lambda: heard.append("abort"))
        execute(tx, INSERT.format(**order))

    assert [send(service, one, participant="mortal").status for one in ("prepare", "commit-one-phase")] == [500, 500]
    service.stop()
    assert heard == []


@pytest.mark.parametrize("kind", [on_psycopg, on_django])
def test_a_cursor_ends_with_the_function(url: str, database: psycopg.Connection, kind: Callable) -> None:
    service, kept = Participants(kind(url)[0]), []
    service.on("orders")(lambda connection, _: kept.extend([connection.__class__, connection.cursor()]))
    Rehearsal(service).step("orders", ORDER)
    assert issubclass(kept[0], psycopg.Connection if kind is on_psycopg else type(connections["default"]))
    with pytest.raises(WorkEnded):
        kept[1].execute(INSERT.format(**ORDER))


def test_a_refused_session_takes_no_other_connection(url: str, database: psycopg.Connection) -> None:
    """The hook runs after the connection has returned to the pool, and before the session rolls back."""
    store, execute = on_sqlalchemy(url)
    service = Participants(store)

    @service.on("orders")
    def place(session: Any, order: dict) -> None:
        current_branch().after_abort(lambda: [execute(session, one) for one in (INSERT.format(**order), "COMMIT")])
        raise Refused("no")

    with pytest.raises(Refused):
        Rehearsal(service).prepare("orders", ORDER)
    assert rows(database) == []


def raise_rollback(_connection: Any, _order: dict) -> None:
    raise psycopg.Rollback


@pytest.mark.parametrize(
    ("kind", "function"),
    [
        (on_psycopg, raise_rollback),
        (on_django, lambda *_: transaction.set_rollback(True)),
        (on_sqlalchemy, lambda session, _: session.close()),
    ],
)
def test_a_silent_rollback_is_no_commit(url: str, kind: Callable, function: Callable) -> None:
    service = Participants(kind(url)[0])
    service.on("orders")(function)
    with pytest.raises(Refused):
        Rehearsal(service).step("orders", ORDER)


def test_savepoints_work_and_drop_their_callbacks(url: str, database: psycopg.Connection) -> None:
    service, heard = Participants(django_store(url)), []

    @service.on("orders")
    def place(connection: Any, order: dict) -> None:
        with contextlib.suppress(ZeroDivisionError), transaction.atomic():
            transaction.on_commit(lambda: heard.append("dropped"))
            current_branch().publish("orders", order)
            raise ZeroDivisionError
        transaction.on_commit(lambda: 1 / 0)
        transaction.on_commit(lambda: heard.append("kept"))
        connection.cursor().execute(INSERT.format(**order))

    Rehearsal(service).prepare("orders", ORDER).commit()
    assert (heard, rows(database)) == (["kept"], [("A-1", 1)])
    assert database.execute("SELECT FROM concordat_outbox").fetchall() == []


def test_a_session_takes_savepoints_and_frees_its_connection(url: str, database: psycopg.Connection) -> None:
    engine = engine_of(url, pool_size=1, max_overflow=0)
    service = Participants(SQLAlchemyStore(engine, sessionmaker(engine, info={"tenant": "north"})))

    @service.on("orders")
    def place(session: Any, order: dict) -> None:
        for _ in range(2):
            with contextlib.suppress(sa.exc.IntegrityError), session.begin_nested():
                session.execute(sa.text(INSERT.format(**order | {"order": session.info["tenant"]})))

    with Rehearsal(service) as orders:
        taken = orders.prepare("orders", ORDER)
        assert engine.pool.checkedout() == 0
        taken.commit()
    assert rows(database) == [("north", 1)]
    engine.dispose()


def test_a_stale_plan_is_a_conflict(url: str, database: psycopg.Connection) -> None:
    with ConnectionPool(url, min_size=1, max_size=1) as pool:
        service = Participants(PsycopgStore(pool.connection))
        service.on("orders")(lambda connection, _: connection.execute("SELECT * FROM orders", prepare=True) and None)
        Rehearsal(service).step("orders", ORDER)
        database.execute("ALTER TABLE orders ADD COLUMN label text")
        with pytest.raises(Conflict, match="0A000"):
            Rehearsal(service).step("orders", ORDER)
        Rehearsal(service).step("orders", ORDER)


@pytest.mark.parametrize("kind", ["hidden pool", "unknown pool", "second store"])
def test_decisions_pass_a_pool_that_the_store_cannot_see(url: str, database: psycopg.Connection, kind: str) -> None:
    with ConnectionPool(url, min_size=1, max_size=1, timeout=60) as pool, psycopg.connect(url) as shared:
        free = [shared]

        @contextlib.contextmanager
        def lend() -> Iterator[psycopg.Connection]:
            try:
                yield free.pop()
            finally:
                free.append(shared)

        connect = lend if kind == "unknown pool" else lambda: pool.connection()
        store, options = PsycopgStore(connect), {}
        if kind == "second store":
            store.open_decision_connection, options = lambda: None, {"decision_store": on_psycopg(url)[0]}
        service = Participants(store, **options)
        service.on("orders")(lambda connection, order: connection.execute(INSERT.format(**order)))
        taken = Rehearsal(service).prepare("orders", ORDER)
        with connect():
            taken.commit()
    assert rows(database) == [("A-1", 1)]


def test_decisions_get_the_settings_of_a_function_around_a_pool(url: str, database: psycopg.Connection) -> None:
    with ConnectionPool(url, min_size=1, max_size=1, timeout=60, kwargs={"options": "-c search_path=nowhere"}) as pool:

        @contextlib.contextmanager
        def lend() -> Iterator[psycopg.Connection]:
            with pool.connection() as connection:
                connection.execute("SET search_path = public")
                connection.commit()
                yield connection

        service = Participants(PsycopgStore(lend))
        service.on("orders")(lambda connection, order: connection.execute(INSERT.format(**order)))
        taken = Rehearsal(service).prepare("orders", ORDER)
        with lend():
            taken.commit()
    assert rows(database) == [("A-1", 1)]


def test_decisions_follow_a_function_to_its_next_pool(url: str, empty_url: str, database: psycopg.Connection) -> None:
    """An application replaces its pool after a fail-over, or when its password changes."""
    with ConnectionPool(empty_url, min_size=1) as first, ConnectionPool(url, min_size=1) as second:
        pools = [first]
        service = Participants(PsycopgStore(lambda: pools[-1].connection()))
        assert "lacks Concordat's functions" in service.problem()
        database.execute(f"ALTER DATABASE {empty_url.rpartition('/')[2]} ALLOW_CONNECTIONS false")
        pools.append(second)
        assert "does not answer" in service.problem()
        assert service.problem() is None


class Wrapper:
    """Passes everything on to its target, as the wrappers of tracing tools do."""

    def __init__(self, target: Any) -> None:
        vars(self)["target"] = target

    def __getattr__(self, name: str) -> Any:
        return getattr(vars(self)["target"], name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self.target, name, value)


def test_a_wrapper_around_a_connection_ends_with_the_function(url: str, database: psycopg.Connection) -> None:
    @contextlib.contextmanager
    def lend() -> Iterator[Any]:
        with psycopg.connect(url, autocommit=True) as connection:
            yield Wrapper(connection)

    service, kept = Participants(PsycopgStore(lend)), []

    @service.on("orders")
    def place(connection: Any, statements: list[str]) -> None:
        kept.append(connection)
        for statement in statements:
            connection.execute(statement)

    with pytest.raises(Refused, match="the work has ended its transaction"):
        Rehearsal(service).step("orders", ["ROLLBACK", INSERT.format(**ORDER)])
    Rehearsal(service).prepare("orders", [INSERT.format(**ORDER)]).commit()
    with pytest.raises(WorkEnded):
        kept[-1].execute("SELECT 1")
    assert rows(database) == [("A-1", 1)]


def test_decisions_get_the_settings_of_a_wrapper_around_a_pool(url: str) -> None:
    class Pool(Wrapper):
        @contextlib.asynccontextmanager
        async def acquire(self) -> Any:
            async with self.target.acquire() as connection:
                await connection.execute("SET search_path = public")
                yield connection

    async def problem() -> str | None:
        async with asyncpg.create_pool(url, min_size=1, server_settings={"search_path": "nowhere"}) as pool:
            return await AsyncParticipants(AsyncpgStore(Pool(pool))).problem()

    assert asyncio.run(problem()) is None


def test_a_connection_may_prepare_every_statement(url: str, database: psycopg.Connection) -> None:
    service = Participants(PsycopgStore(lambda: psycopg.connect(url, prepare_threshold=0)))
    service.on("orders")(lambda connection, order: connection.execute(INSERT.format(**order)))
    Rehearsal(service).prepare("orders", ORDER).commit()
    assert rows(database) == [("A-1", 1)]


def test_work_keeps_the_options_of_its_connection_and_cannot_end_its_transaction(url: str) -> None:
    def connect() -> psycopg.Connection:
        connection = psycopg.connect(url)
        connection.isolation_level = psycopg.IsolationLevel.SERIALIZABLE
        return connection

    service, seen = Participants(PsycopgStore(connect)), []

    @service.on("orders")
    def place(connection: Any, payload: str) -> None:
        for end in (connection.commit, connection.rollback):
            with pytest.raises(psycopg.ProgrammingError, match="forbidden"):
                end()
        seen.append((connection.execute("SHOW transaction_isolation").fetchone()[0], payload))

    Rehearsal(service).prepare("orders", awkward := "'); %s \\ 灯 $$").commit()
    assert seen == [("serializable", awkward)]


def test_a_subclass_begins_the_transactions_of_the_work(url: str) -> None:
    class OfTenant(PsycopgStore):
        @contextlib.contextmanager
        def transaction(self) -> Iterator[psycopg.Connection]:
            with super().transaction() as connection:
                connection.execute("SET LOCAL app.tenant = 'north'")
                yield connection

    service = Participants(OfTenant(lambda: psycopg.connect(url)))
    service.on("orders")(lambda connection, _: connection.execute("SHOW app.tenant").fetchone()[0])
    assert Rehearsal(service).step("orders", None).result == "north"


def test_a_cancelled_request_keeps_the_hooks_of_its_commit(url: str, database: psycopg.Connection) -> None:
    """Some servers and middleware cancel a request when its client leaves."""
    requests, heard = [], []

    class CancelledAtCommit(AsyncpgStore):
        @contextlib.asynccontextmanager
        async def transaction(self) -> Any:
            async with super().transaction() as connection:
                yield connection
                asyncio.get_running_loop().call_soon(requests[0].cancel)

    async def main() -> None:
        async with asyncpg.create_pool(url, min_size=1) as pool:
            service = AsyncParticipants(CancelledAtCommit(pool), secret_file=SECRET_FILE)

            @service.on("orders")
            async def place(connection: Any, order: dict) -> None:
                current_branch().after_commit(lambda: heard.append("commit"))
                await connection.execute(INSERT.format(**order))

            service.start()
            requests.append(asyncio.create_task(send(service, "commit-one-phase")))
            await asyncio.wait(requests)
            await service.stop()

    asyncio.run(main())
    assert (requests[0].cancelled(), heard, rows(database)) == (True, ["commit"], [("A-1", 1)])


def test_a_rehearsal_cleans_up_after_a_failure(url: str, database: psycopg.Connection) -> None:
    service = orders_on(url)
    with Rehearsal(service) as orders:
        taken = orders.prepare("orders", ORDER)
        assert rows(database) == []
        taken.commit()
    with pytest.raises(AssertionError), Rehearsal(service) as orders:
        orders.prepare("orders", ORDER | {"order": "A-2"})
        raise AssertionError
    assert (rows(database), prepared(database)) == ([("A-1", 1)], [])


@pytest.mark.parametrize("driver", ["asyncpg", "postgresql+asyncpg:", "postgresql+psycopg:"])
def test_asynchronous_stores_rehearse_and_publish(url: str, database: psycopg.Connection, driver: str) -> None:
    async def play(store: Any, statement: Callable) -> None:
        service = AsyncParticipants(store)

        async def refuse() -> None:
            raise Refused("quantity must be positive")

        @service.on("orders")
        async def place(tx: Any, order: dict) -> int:
            await tx.execute(statement(INSERT.format(**order)))
            current_branch().publish("orders", order["order"])  # not awaited
            if order["quantity"] < 1:
                async with asyncio.TaskGroup() as tasks:
                    tasks.create_task(refuse())
            return 7

        @service.undo("orders")
        async def cancel(tx: Any, order: dict, quantity: int) -> None:
            await tx.execute(statement(f"UPDATE orders SET quantity = {quantity} WHERE id = '{order['order']}'"))

        async with AsyncRehearsal(service) as orders:
            await orders.commit("orders", ORDER)
            await orders.abort("orders", ORDER | {"order": "A-2"})
            await (await orders.step("orders", ORDER | {"order": "A-3"})).undo()
            await orders.prepare("orders", ORDER | {"order": "A-4"})
            with pytest.raises(Refused, match=r"^quantity must be positive"):
                await orders.commit("orders", {"order": "A-5", "quantity": 0})

    async def main() -> None:
        if driver == "asyncpg":
            async with asyncpg.create_pool(url, min_size=1) as pool:
                return await play(AsyncpgStore(pool), str)
        engine = create_async_engine(url.replace("postgresql:", driver))
        await play(AsyncSQLAlchemyStore(engine), sa.text)
        await engine.dispose()

    asyncio.run(main())
    assert rows(database) == [("A-1", 1), ("A-3", 7)]
    assert database.execute("SELECT payload FROM concordat_outbox ORDER BY id").fetchall() == [(b'"A-1"',), (b'"A-3"',)]


@pytest.mark.parametrize(
    "make",
    [
        lambda url: engine_of(url, isolation_level="AUTOCOMMIT"),
        lambda url: engine_of(url).execution_options(isolation_level="AUTOCOMMIT"),
        lambda url: engine_of(url, connect_args={"autocommit": True}),
    ],
)
def test_autocommit_is_named_and_does_no_work(url: str, database: psycopg.Connection, make: Callable) -> None:
    service = Participants(SQLAlchemyStore(engine := make(url)))
    service.on("orders")(lambda session, order: session.execute(sa.text(INSERT.format(**order))) and None)
    assert "autocommit mode" in service.problem()
    with pytest.raises(Refused, match="autocommit"):
        Rehearsal(service).step("orders", ORDER)
    assert rows(database) == []
    engine.dispose()


def test_another_database_is_named(url: str) -> None:
    assert (
        "sqlite, but this library needs PostgreSQL"
        in Participants(SQLAlchemyStore(sa.create_engine("sqlite://"))).problem()
    )
    assert "SQLite, but this library needs PostgreSQL" in Participants(django_store(url, "sqlite")).problem()
    assert "remove its setting AUTOCOMMIT" in Participants(django_store(url, "manual")).problem()


def test_a_small_pool_gets_a_warning(url: str, caplog: pytest.LogCaptureFixture) -> None:
    with ConnectionPool(url, min_size=1, max_size=2) as pool, caplog.at_level(logging.WARNING):
        service = Participants(PsycopgStore(pool.connection))
        for _ in range(2):
            service.start()
        assert service.problem() is None
        service.stop()
    assert caplog.text.count("all 2 connections") == 1


def test_an_empty_secret_admits_no_call(url: str, tmp_path) -> None:
    (tmp_path / "secret").write_text("\n")
    for file, problem in (("", "is an empty path"), (str(tmp_path / "secret"), "is empty")):
        service = orders_on(url, secret_file=file)
        assert problem in service.problem()
        assert send(service, "abort", headers={"authorization": "Bearer "}).status in (401, 500)


def test_work_of_the_wrong_kind_is_refused_at_the_start(url: str) -> None:
    with pytest.raises(TypeError, match="AsyncParticipants"):

        @Participants(on_psycopg(url)[0]).on("orders")
        async def place(_tx: Any, _order: dict) -> None: ...
