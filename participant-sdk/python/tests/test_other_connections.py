"""Connections that commit by themselves, during joined work and after its prepare."""

import asyncio
import contextlib

import asyncpg
import flask
import httpx
import pytest
import sqlalchemy as sa
from concordat_sdk import AsyncParticipants, Doubt, Participants, Refused, asgi, current_branch, outside, wsgi
from concordat_sdk.asyncpg import AsyncpgStore
from concordat_sdk.flask import init_app
from concordat_sdk.psycopg import PsycopgStore
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from concordat_sdk.testing import AsyncJoinedRehearsal, JoinedRehearsal, Rehearsal
from psycopg_pool import ConnectionPool
from support import engine_of, rows
from test_inner_transactions import ADD, commit_joined

COUNT = "SELECT count(*) FROM orders"
PLACE = "SELECT place_order()"
TOUCH = "UPDATE orders SET quantity = 3"


@pytest.fixture(autouse=True)
def stored_function(database):
    database.execute(f"CREATE FUNCTION place_order() RETURNS int LANGUAGE sql AS $$ {ADD} RETURNING 1 $$")
    yield
    database.execute("DROP FUNCTION place_order")


class Library:
    """`other` opens a connection that does not join, and yields the function that runs SQL on it."""

    def __init__(self, name, url, stack):
        if name == "psycopg":
            self.pool = stack.enter_context(ConnectionPool(url, min_size=2))
            self.store, self.other = PsycopgStore(self.pool.connection), self.other_of_pool
            self.execute = lambda tx, sql: tx.execute(sql)
        else:
            self.store = SQLAlchemyStore(engine := engine_of(url, poolclass=sa.NullPool))
            self.engine = engine if name == "same engine" else engine_of(url, poolclass=sa.NullPool)
            self.execute = lambda tx, sql: tx.execute(sa.text(sql))

    @contextlib.contextmanager
    def other(self):
        with self.engine.begin() as connection:
            yield connection.exec_driver_sql

    @contextlib.contextmanager
    def other_of_pool(self):
        with self.pool.connection() as connection:
            yield connection.cursor().execute

    def write(self, service, sql):
        with service.local_transaction() as tx:
            self.execute(tx, sql)


@pytest.fixture(params=["same engine", "other engine", "psycopg"])
def library(request, url):
    with contextlib.ExitStack() as stack:
        yield Library(request.param, url, stack)


@pytest.mark.parametrize("sql", [ADD, PLACE])
def test_an_older_connection_cannot_write(library, database, sql):
    service = Participants(library.store, name="orders")
    with JoinedRehearsal(service), library.other() as execute:
        with pytest.raises(Doubt, match="bypass"), service.transaction():
            execute(COUNT)
            execute(sql)
        assert execute(COUNT).fetchone()[0] == 0
    assert rows(database) == []


@pytest.mark.parametrize("write", [ADD, PLACE])
@pytest.mark.parametrize(("sql", "kind"), [(COUNT, "unseen-write"), ("SELECT pg_advisory_unlock(1)", "early-unlock")])
def test_another_connection_cannot_act_on_a_commit(library, write, sql, kind):
    service, steps = Participants(library.store, name="orders"), []

    def handler():
        for own in (COUNT, write):
            library.write(service, own)
            steps.append(own)
            execute(sql)

    with library.other() as execute:
        assert (commit_joined(service, handler).json()["detail"].partition(":")[0], len(steps)) == (kind, 2)


@pytest.mark.parametrize(
    ("way", "status", "kept"), [("pool", 409, []), ("joined", 200, []), ("outside", 200, [("a", 1)])]
)
def test_the_ways_out_work_in_before_request(url, database, way, status, kept):
    app = flask.Flask(__name__)

    @app.before_request
    def count_use():
        with (
            outside() if way == "outside" else contextlib.nullcontext(),
            service.local_transaction() if way == "joined" else pool.connection() as connection,
        ):
            connection.execute(ADD)

    @app.post("/")
    def count():
        with service.local_transaction() as connection:
            return str(connection.execute(COUNT).fetchone()[0])

    with ConnectionPool(url, min_size=2) as pool:
        init_app(app, service := Participants(PsycopgStore(pool.connection), name="orders"), required=["/"])
        with JoinedRehearsal(service) as rehearsal:
            response = app.test_client().post("/", headers=rehearsal.headers)
    assert (response.status_code, rows(database)) == (status, kept)
    for text in ("service.local_transaction()", "concordat_sdk.outside()") if way == "pool" else ("1",):
        assert text in response.text


def test_a_session_lock_ends_after_the_write_of_a_stored_function(url):
    engine = engine_of(url, poolclass=sa.NullPool)

    def handler():
        with engine.execution_options(isolation_level="AUTOCOMMIT").connect() as connection:
            for sql in ("SELECT pg_advisory_lock(1)", work, "SELECT pg_advisory_unlock(1)"):
                connection.exec_driver_sql(sql)

    service = Participants(SQLAlchemyStore(engine), name="orders")
    for work, is_early in ((COUNT, False), (PLACE, True)):
        assert ("early-unlock" in commit_joined(service, handler).text) == is_early


def test_the_row_of_a_claim_is_no_write_of_the_function(library):
    service = Participants(library.store)

    @service.on("orders")
    def place(tx, sql):
        with current_branch().transaction() as inner:
            library.execute(inner, sql)
        library.execute(tx, "SELECT pg_advisory_unlock(1)")

    with Rehearsal(service) as orders:
        orders.prepare("orders", COUNT)
        with pytest.raises(Refused, match="early-unlock"):
            orders.prepare("orders", PLACE)


@pytest.mark.parametrize(
    "write",
    [lambda raw: raw.execute(ADD), lambda raw: raw.cursor("named").execute(PLACE).fetchall()],
    ids=["execute", "named cursor"],
)
def test_a_raw_connection_cannot_write(url, database, write):
    engine = engine_of(url, poolclass=sa.NullPool)

    def handler():
        with contextlib.closing(engine.raw_connection()) as raw:
            write(raw)
            raw.commit()

    response = commit_joined(Participants(SQLAlchemyStore(engine), name="orders"), handler)
    assert ("bypass: " in response.text, rows(database)) == (True, [])


async def by_statement(connection):
    await (await connection.prepare(PLACE)).fetchval()


async def by_cursor(connection):
    async with connection.transaction():
        await (await connection.cursor(PLACE)).fetchrow()


@pytest.mark.parametrize("write", [lambda connection: connection.execute(PLACE), by_statement, by_cursor])
def test_an_older_connection_of_asyncpg_cannot_write(url, database, write):
    async def main():
        async with asyncpg.create_pool(url, min_size=2) as pool:
            service = AsyncParticipants(AsyncpgStore(pool), name="orders")
            async with AsyncJoinedRehearsal(service), pool.acquire() as other:
                with pytest.raises(Doubt, match="bypass"):
                    async with service.transaction():
                        await write(other)

    asyncio.run(main())
    assert rows(database) == []


@pytest.fixture
def short_wait(database, monkeypatch):
    monkeypatch.setattr("concordat_sdk._internal.inner.own_rows.SECONDS", 0.05)
    database.execute(ADD)


@pytest.mark.timeout(60)
def test_outer_wsgi_middleware_does_not_wait_for_its_own_request(library, database, short_wait, caplog):
    service = Participants(library.store, name="orders")

    def app(_environ, start_response):
        library.write(service, "UPDATE orders SET quantity = 2")
        start_response("200 OK", [])
        return []

    def outer(environ, start_response):
        body = wsgi.JoiningMiddleware(app, service, joins=["/"])(environ, start_response)
        with pytest.raises(Exception, match="lock timeout"), library.other() as execute:
            execute(TOUCH)
        return body

    with JoinedRehearsal(service) as rehearsal:
        httpx.Client(transport=httpx.WSGITransport(outer)).post("http://127.0.0.1/", headers=rehearsal.headers)
        rehearsal.commit()
    assert (rows(database), "after the request's joined work was prepared" in caplog.text) == ([("a", 2)], True)


@pytest.mark.timeout(60)
def test_outer_asgi_middleware_does_not_wait_for_its_own_request(url, database, short_wait):
    async def main():
        async def app(_scope, _receive, send):
            async with service.local_transaction() as tx:
                await tx.execute("UPDATE orders SET quantity = 2")
            await send({"type": "http.response.start", "status": 200})
            await send({"type": "http.response.body"})

        async def outer(*request):
            await asgi.JoiningMiddleware(app, service, joins=["/"])(*request)
            with pytest.raises(asyncpg.LockNotAvailableError):
                await pool.execute(TOUCH)

        async with asyncpg.create_pool(url, min_size=1) as pool:
            service = AsyncParticipants(AsyncpgStore(pool), name="orders")
            async with AsyncJoinedRehearsal(service) as rehearsal:
                client = httpx.AsyncClient(transport=httpx.ASGITransport(outer))
                await client.post("http://127.0.0.1/", headers=rehearsal.headers)
                await rehearsal.commit()

    asyncio.run(main())
    assert rows(database) == [("a", 2)]
