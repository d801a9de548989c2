"""What the scenes of open parts leave out: the option, TLS, workers, forks, old handles, and a second database."""

import asyncio
import contextlib
import contextvars
import functools
import io
import os
import subprocess
import sys
import uuid

import asyncpg
import concordat_sdk.httpx
import fastapi
import httpx
import psycopg
import pytest
import sqlalchemy as sa
import uvicorn
from certificates import Certificates
from concordat_sdk import (
    Aborted,
    AsyncParticipants,
    Client,
    Participants,
    WorkEnded,
    asgi,
    current_branch,
    outside,
    schema_sql,
    wsgi,
)
from concordat_sdk._internal.joining import forwarding
from concordat_sdk._internal.joining.part import OpenPart
from concordat_sdk._internal.postgres.sql import PostgresAttempt
from concordat_sdk._internal.shared.tickets import Ticket
from concordat_sdk.asyncpg import AsyncpgStore
from concordat_sdk.django import JoiningMiddleware
from concordat_sdk.psycopg import PsycopgStore
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from concordat_sdk.sqlalchemy_async import AsyncSQLAlchemyStore
from concordat_sdk.store import resolved
from concordat_sdk.testing import AsyncJoinedRehearsal, JoinedRehearsal
from django.core.exceptions import ImproperlyConfigured
from django.db import connections
from django.test import AsyncRequestFactory, RequestFactory, override_settings
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import Session, sessionmaker
from stack import call, free_ports, wait_until
from stub import Stub
from support import engine_of, prepared, rows
from test_frameworks import django_store

HERE = "http://127.0.0.1:1"  # no request is sent
TAKE = "INSERT INTO orders VALUES ('a', 1) ON CONFLICT (id) DO UPDATE SET quantity = orders.quantity + 1"
TENANT = "SELECT coalesce(current_setting('app.tenant', true), '')"


@pytest.fixture
def second(empty_url):
    with psycopg.connect(empty_url, autocommit=True) as connection:
        connection.execute(schema_sql())
        connection.execute("CREATE TABLE orders (id text PRIMARY KEY, quantity integer NOT NULL)")
        yield connection
        assert prepared(connection) == []


def orders_on(url, **options):
    return Participants(PsycopgStore(functools.partial(psycopg.connect, url)), **options)


def client_of(service, work, status="200 OK"):
    def app(_environ, start_response):
        work()
        start_response(status, [])
        return []

    transport = httpx.WSGITransport(wsgi.JoiningMiddleware(app, service, joins=["/"]))
    return httpx.Client(transport=transport, base_url="http://127.0.0.1")


def take(service):
    with service.local_transaction() as connection:
        connection.execute(TAKE)
    return connection


def ticket_for(service, owner):
    ticket = service._member._instance.signed("x", Ticket("orders", "a", 1, owner))
    return {"Concordat-Transaction": "x", "Concordat-Open": str(ticket)}


@pytest.mark.parametrize(
    ("option", "cause"),
    [("http://a/orders", "only a scheme"), ("http://a:b", "only a scheme"), ("http://[::]:80", "wildcard")],
)
def test_a_bad_option_names_its_cause(url, secret, option, cause):
    with pytest.raises(ValueError, match=cause):
        orders_on(url, instance_url=option, secret_file=secret)
    with pytest.raises(ValueError, match="needs a secret"):
        orders_on(url, instance_url=f"{HERE}/", secret_file=None)


def test_the_option_excludes_independent_endpoints(url, secret):
    service = orders_on(url, name="orders", instance_url=HERE, secret_file=secret)
    with pytest.raises(ValueError, match="list /log as an ordinary endpoint"):
        wsgi.JoiningMiddleware(None, service, independent=["/log"])


def test_the_option_needs_the_middleware_of_django_first(url, secret):
    """Earlier middleware would put its tenant on the thread's own connection, and not on that of the part."""
    service = Participants(django_store(url), name="orders", instance_url=HERE, secret_file=secret)
    service._defer_start = lambda: True
    listed = override_settings(MIDDLEWARE=["shop.TenantMiddleware", "concordat_sdk.django.JoiningMiddleware"])
    with listed, pytest.raises(ImproperlyConfigured, match="list JoiningMiddleware first"):
        JoiningMiddleware(pytest.fail, service)


@pytest.mark.parametrize("hook", ["connect", "transaction", "checkout"])
def test_no_request_gets_the_tenant_of_an_earlier_one(url, database, secret, caplog, hook):
    tenant, engine = contextvars.ContextVar("tenant"), engine_of(url)
    insert = "INSERT INTO orders SELECT current_setting('app.tenant'), 1 ON CONFLICT (id) DO UPDATE SET quantity = 2"

    def of_tenant(connection):
        connection.execute(f"SET app.tenant = '{tenant.get('none')}'")
        return connection

    class OfTenant(PsycopgStore):
        @contextlib.contextmanager
        def transaction(self):
            with super().transaction() as connection:
                yield of_tenant(connection)

    def work():
        with service.local_transaction() as tx:
            tx.execute(sa.text(insert) if hook == "checkout" else insert)

    sa.event.listen(engine, "checkout", lambda driver, *_: of_tenant(driver).commit())
    store = {
        "connect": PsycopgStore(lambda: of_tenant(psycopg.connect(url, autocommit=True))),
        "transaction": OfTenant(functools.partial(psycopg.connect, url)),
        "checkout": SQLAlchemyStore(engine),
    }[hook]
    service, statuses = Participants(store, name="orders", instance_url=HERE, secret_file=secret), []
    with JoinedRehearsal(service) as rehearsal:
        for name in ("north", "south"):
            tenant.set(name)
            statuses.append(client_of(service, work).post("/", headers=rehearsal.headers).status_code)
        rehearsal.commit()
    engine.dispose()
    assert (rows(database), statuses, hook in caplog.text) == ([("north", 1)], [200, 409], True)


def test_a_part_prepares_if_the_pool_of_asyncpg_has_a_setup(url, database, secret, caplog):
    async def main():
        async with asyncpg.create_pool(url, min_size=1, setup=lambda one: one.execute("SET app.tenant = 'a'")) as pool:
            stock = AsyncParticipants(AsyncpgStore(pool), name="stock", instance_url=HERE, secret_file=secret)
            shop = concordat_sdk.AsyncClient([HERE], name="shop")
            async with AsyncJoinedRehearsal(shop), shop.transaction():
                async with stock.local_transaction() as connection:
                    await connection.execute(TAKE)
                return len(prepared(database))

    assert (asyncio.run(main()), "`setup`" in caplog.text) == (1, True)


def test_a_part_prepares_if_its_engine_has_a_listener_for_connections(url, database, secret, caplog):
    engine = engine_of(url)
    service = Participants(SQLAlchemyStore(engine), name="tenants", instance_url=HERE, secret_file=secret)
    sa.event.listen(engine, "engine_connect", lambda _connection: None)

    def work():
        with engine.begin() as connection:
            connection.exec_driver_sql(TAKE)

    with JoinedRehearsal(service) as rehearsal:
        client_of(service, work).post("/", headers=rehearsal.headers).raise_for_status()
        assert (len(prepared(database)), "`engine_connect`" in caplog.text) == (1, True)
    engine.dispose()


def test_a_begin_listener_counts_as_a_hook_on_mysql():
    engine = sa.create_engine("mysql+pymysql://", isolation_level="READ COMMITTED")  # it never connects
    store = SQLAlchemyStore(engine.execution_options(isolation_level="SERIALIZABLE"))
    assert store._borrowing_hook() is None
    sa.event.listen(engine, "begin", lambda _connection: None)
    assert store._borrowing_hook() == "a listener for `begin`"


def test_handles_and_settings_end_with_their_request(url, database, secret):
    engine, cursors, seen = engine_of(url), [], []
    service = Participants(SQLAlchemyStore(engine), name="orders", instance_url=HERE, secret_file=secret)

    def use_old_cursors():
        for cursor in cursors:
            with pytest.raises(WorkEnded):
                cursor.execute(TAKE)

    def work():
        use_old_cursors()
        with engine.execution_options(isolation_level="AUTOCOMMIT").connect() as connection:
            seen.append(connection.scalar(sa.text(TENANT)))
            connection.exec_driver_sql("SET LOCAL app.tenant = 'north'")
            connection.exec_driver_sql(TAKE)
            cursors.append(connection.connection.cursor())

    with JoinedRehearsal(service) as rehearsal:
        for _ in range(3):
            client_of(service, work).post("/", headers=rehearsal.headers).raise_for_status()
            use_old_cursors()
        rehearsal.commit()
    assert (seen, rows(database), engine.pool.checkedout()) == ([""] * 3, [("a", 3)], 0)
    engine.dispose()


@pytest.mark.parametrize("event", ["begin", "after_begin"])
def test_the_tenant_of_a_begin_listener_ends_with_its_request(url, database, secret, event):
    engine, tenant, seen = engine_of(url), contextvars.ContextVar("tenant"), []
    sessions = sessionmaker(engine)
    service = Participants(SQLAlchemyStore(engine, sessions), name="orders", instance_url=HERE, secret_file=secret)

    @sa.event.listens_for(engine if event == "begin" else sessions, event)
    def restrict(*arguments):
        if name := tenant.get(""):
            arguments[-1].exec_driver_sql(f"SET LOCAL app.tenant = '{name}'")

    def work():
        with sessions.begin() as session:
            session.execute(sa.text(TAKE))
            seen.append(session.scalar(sa.text(TENANT)))

    with JoinedRehearsal(service) as rehearsal:
        for name in ("north", "", "south", ""):
            tenant.set(name)
            client_of(service, work).post("/", headers=rehearsal.headers).raise_for_status()
        rehearsal.commit()
    engine.dispose()
    assert (seen, rows(database)) == (["north", "", "south", ""], [("a", 4)])


def test_a_setting_on_a_handle_after_its_block_ends_with_the_request(url, database, secret):
    service, seen = orders_on(url, name="orders", instance_url=HERE, secret_file=secret), []

    def work():
        connection = take(service)
        seen.append(connection.execute(TENANT).fetchone()[0])
        connection.execute("SET LOCAL app.tenant = 'north'")

    with JoinedRehearsal(service) as rehearsal:
        for _ in range(2):
            client_of(service, work).post("/", headers=rehearsal.headers).raise_for_status()
        rehearsal.commit()
    assert seen == ["", ""]


def test_a_setting_in_a_pipeline_reaches_no_further_request(url, database, secret):
    service = orders_on(url, name="orders", instance_url=HERE, secret_file=secret)

    def work():
        with service.local_transaction() as connection, connection.pipeline():
            connection.execute("SET LOCAL app.tenant = 'north'")
            connection.execute("INSERT INTO orders VALUES ('first', 1)")

    with JoinedRehearsal(service) as rehearsal:
        client_of(service, work).post("/", headers=rehearsal.headers).raise_for_status()
        assert "unclear-setting" in client_of(service, lambda: take(service)).post("/", headers=rehearsal.headers).text


@pytest.mark.parametrize("outcome", ["commit", "abort"])
def test_the_database_chooses_the_hooks_of_a_failed_prepare(url, database, secret, monkeypatch, outcome):
    service, heard = orders_on(url, name="orders", instance_url=HERE, secret_file=secret), []
    prepare = PostgresAttempt.prepare

    async def lose_answer(attempt):
        if outcome == "commit":
            await prepare(attempt)
        raise ConnectionResetError

    def work():
        take(service)
        current_branch().after_commit(lambda: heard.append("commit"))
        current_branch().after_abort(lambda: heard.append("abort"))

    monkeypatch.setattr(PostgresAttempt, "prepare", lose_answer)
    if outcome == "commit":  # another replica has voted before the report comes
        monkeypatch.setattr(OpenPart, "_report", lambda *_: resolved(None))
    with JoinedRehearsal(service) as rehearsal:
        client_of(service, work).post("/", headers=rehearsal.headers).raise_for_status()
        with contextlib.suppress(Aborted):
            rehearsal.commit()
    assert (heard, len(rows(database))) == ([outcome], outcome == "commit")


def test_a_further_redirect_without_a_write_or_a_hook_has_no_receipt(url, database, secret):
    service = orders_on(url, name="orders", instance_url=HERE, secret_file=secret)

    def lock():
        with service.local_transaction() as connection:
            connection.execute("SELECT FROM orders FOR UPDATE")

    with JoinedRehearsal(service) as rehearsal:
        writes, hooks = (lambda: take(service), True), (lambda: current_branch().after_commit(list), True)
        for work, has_receipt in [writes, writes, hooks, (lock, False)]:
            response = client_of(service, work, "302 Found").post("/", headers=rehearsal.headers)
            assert ("Concordat-Steps" in response.headers) is has_receipt
        with pytest.raises(Aborted, match="a request has failed"):
            rehearsal.commit()
    assert rows(database) == []


def test_a_stop_ends_the_parts_that_outlast_its_timeout(url, database, secret):
    service = orders_on(url, name="orders", instance_url=HERE, secret_file=secret, stop_timeout=0)
    with JoinedRehearsal(service) as rehearsal:
        client_of(service, lambda: take(service)).post("/", headers=rehearsal.headers)
        service.stop()
        with pytest.raises(Aborted, match="has stopped"):
            rehearsal.commit()


def test_copied_headers_are_removed(node):
    http = concordat_sdk.httpx.instrument(httpx.Client(trust_env=False))
    with outside():
        http.post(node.url, headers={"concordat-open": "-", "Concordat-Forwarded": "1"})
    assert "concordat" not in str(node.requests[0].headers).lower()


def test_the_owner_must_prove_the_host_of_url(url, secret, tmp_path):
    made = Certificates(tmp_path / "tls", "orders.test")
    with Stub(lambda *_: (201, {}), tls=made.served()) as owner:
        for host, status in (("orders.test", 201), ("other.test", 503)):
            options = {"name": "orders", "url": f"https://{host}", "tls": made.trust(), "secret_file": secret}
            service = Participants(SQLAlchemyStore(engine_of(url)), **options)
            response = client_of(service, pytest.fail).post("/", headers=ticket_for(service, owner.url))
            assert response.status_code == status
    assert "certificate" in response.text


def test_django_forwards_cookies_and_refuses_a_consumed_body(url, secret):
    service = Participants(django_store(url), name="orders", secret_file=secret)
    service._defer_start = lambda: True
    with override_settings(CONCORDAT_JOINS=["/"]), Stub(lambda *_: (201, {}, {"Set-Cookie": "a=1"}), raw=True) as owner:
        middleware = JoiningMiddleware(pytest.fail, service)
        whole, consumed = (RequestFactory().post("/", {"a": 1}, headers=ticket_for(service, owner.url)) for _ in "ab")
        assert (whole.body and whole.POST["a"], consumed.POST["a"]) == ("1", "1")
        of_asgi = AsyncRequestFactory().post("/", {"a": 1}, headers=ticket_for(service, owner.url))
        assert [middleware(one).cookies["a"].value for one in (whole, of_asgi)] == ["1", "1"]
        assert b"wrap all other middleware" in middleware(consumed).content


def test_connection_cannot_remove_the_host():
    headers = [("Host", "north.localhost"), ("X-Hop", "1"), ("Connection", "Host, X-Hop")]
    assert forwarding._end_to_end(headers) == headers[:1]


@pytest.mark.parametrize("rest", [b"", b"b"])
def test_wsgi_refuses_a_consumed_body(url, secret, rest):
    service, started = orders_on(url, name="orders", secret_file=secret), []
    environ = {f"HTTP_{name.upper().replace('-', '_')}": one for name, one in ticket_for(service, HERE).items()}
    environ |= {"REQUEST_METHOD": "POST", "PATH_INFO": "/", "CONTENT_LENGTH": "2", "wsgi.input": io.BytesIO(rest)}
    [body] = wsgi.JoiningMiddleware(None, service, joins=["/"])(environ, lambda *sent: started.append(sent))
    assert b"wrap all other middleware" in body


# A second database.


@pytest.mark.parametrize("stays_open", [True, False])
def test_a_second_database_follows_the_outcome(url, database, empty_url, second, secret, stays_open):
    engines, heard = [engine_of(url), engine_of(empty_url)], []
    options = {"instance_url": HERE, "secret_file": secret} if stays_open else {}
    orders = Participants(SQLAlchemyStore(engines[0]), name="orders")
    stock = Participants(SQLAlchemyStore(engines[1]), name="stock", **options)

    def work(blocks):
        for _ in range(blocks):
            with stock.transaction() as session, Session(engines[0]) as own:
                sa.event.listen(session, "after_commit", lambda _: heard.append(len(rows(second))))
                for one in (session, own):
                    one.execute(sa.text(TAKE))
                own.commit()

    with JoinedRehearsal(orders):
        with pytest.raises(ZeroDivisionError), orders.transaction():
            work(1) or 1 / 0
        assert (rows(database), rows(second), heard) == ([], [], [])
        twice = contextlib.nullcontext() if stays_open else pytest.raises(Aborted, match="instance_url")
        with twice, orders.transaction():
            work(2)
        with orders.transaction():
            work(1)
    total = 3 if stays_open else 1
    assert (rows(database), rows(second), heard) == ([("a", total)], [("a", total)], [1] * total)
    assert [engine.pool.checkedout() for engine in engines] == [0, 0]


def test_a_second_block_may_end_in_another_context(empty_url, second):
    """FastAPI runs the halves of a dependency in two copies of the context."""
    shop, stock = Client([HERE], name="shop"), orders_on(empty_url, name="stock")
    with JoinedRehearsal(shop), shop.transaction():
        block = stock.local_transaction()
        contextvars.copy_context().run(block.__enter__).execute(TAKE)
        contextvars.copy_context().run(block.__exit__, None, None, None)
        assert rows(second) == []
    assert rows(second) == [("a", 1)]


def test_a_second_alias_of_django_keeps_its_persistent_connection(url, database, secret, monkeypatch):
    shop, sessions = Client([HERE], name="shop"), set()
    stock = Participants(django_store(url, "second"), name="stock", instance_url=HERE, secret_file=secret)
    monkeypatch.setitem(connections["second"].settings_dict, "CONN_MAX_AGE", None)
    connections["second"].close()
    with JoinedRehearsal(shop):
        for _ in range(4):
            with shop.transaction():
                for _ in range(2):
                    with stock.local_transaction(), connections["second"].cursor() as cursor:
                        cursor.execute(f"{TAKE} RETURNING pg_backend_pid()")
                        sessions.add(cursor.fetchone())
    assert (rows(database), len(sessions)) == ([("a", 8)], 2)
    connections["second"].close()


def test_a_second_database_with_asyncio(url, database, empty_url, second, secret):
    async def main():
        engines = [create_async_engine(one.replace("postgresql:", "postgresql+asyncpg:")) for one in (url, empty_url)]
        orders, stock = (
            AsyncParticipants(AsyncSQLAlchemyStore(engine), name=name, instance_url=HERE, secret_file=secret)
            for engine, name in zip(engines, ("orders", "stock"), strict=True)
        )
        async with AsyncJoinedRehearsal(orders), orders.transaction():
            for service in (stock, orders, stock):
                async with service.local_transaction() as session:
                    await session.execute(sa.text(TAKE))
        for engine in engines:
            await engine.dispose()

    asyncio.run(main())
    assert (rows(database), rows(second)) == ([("a", 1)], [("a", 2)])


# Processes.

PROGRAM = """
import functools, os, sys, psycopg
from concordat_sdk import Participants, wsgi
from concordat_sdk.psycopg import PsycopgStore

def service(name):
    options = {one: os.environ[one] for one in ("url", "secret_file")}
    store = PsycopgStore(functools.partial(psycopg.connect, os.environ[name]))
    options |= {"coordinators": [os.environ["node"]], "instance_url": options["url"]}
    return Participants(store, name=name + os.environ["suffix"], **options)

orders, stock = service("orders"), service("stock")

def take(environ, start_response):
    with (orders if environ["PATH_INFO"] == "/orders" else stock).local_transaction() as connection:
        connection.execute(os.environ["sql"])
    start_response("200 OK", [("Worker", str(os.getpid()))])
    return []

joining = wsgi.JoiningMiddleware(take, orders, joins=["/orders", "/stock"])

def app(environ, start_response):
    if environ["PATH_INFO"] == "/worker":
        start_response("200 OK", [])
        return [f"{os.getpid()} {orders._member._instance.url}".encode()]
    environ["HTTP_AUTHORIZATION"] = "Bearer 0123456789abcdef"  # the node of these tests has no secret
    if environ["PATH_INFO"].startswith("/stock/v1/"):
        return stock.wsgi(environ, start_response)
    return joining(environ, start_response)
"""
FORK = """
from concordat_sdk.testing import JoinedRehearsal
from program import *

def request():
    environ = {"HTTP_" + name.upper().replace("-", "_"): one for name, one in rehearsal.headers.items()}
    return b"".join(app(environ | {"REQUEST_METHOD": "POST", "PATH_INFO": "/orders"}, lambda *_: None))

rehearsal = JoinedRehearsal(orders).__enter__()
request()
if os.fork() == 0:
    sys.exit(b"must lead to one process" not in request())
assert (os.wait()[1], request()) == (0, b"")
if os.fork() == 0:
    sys.exit()
assert (os.wait()[1], request()) == (0, b"")
rehearsal.commit()
"""


@pytest.fixture
def environment(url, empty_url, second, secret, coordinators, tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM, encoding="utf-8")
    own = {"url": f"http://127.0.0.1:{free_ports(1)[0]}", "node": coordinators[0], "suffix": uuid.uuid4().hex}
    for name, path in (("orders", ""), ("stock", "/stock")):
        registered = call(
            "PUT", f"{own['node']}/v1/participants/{name}{own['suffix']}", {"base_url": own["url"] + path}
        )
        assert registered.status < 300
    return os.environ | own | {"orders": url, "stock": empty_url, "secret_file": secret, "sql": TAKE}


@contextlib.contextmanager
def gunicorn(environment, folder, configuration):
    (folder / "gunicorn.conf.py").write_text(configuration, encoding="utf-8")
    options = [f"--bind={environment['url'][7:]}", "--workers=2", "--threads=8", "--no-control-socket", "--preload"]
    with (folder / "log").open("w") as log:
        command = [sys.executable, "-m", "gunicorn", *options, "program:app"]
        server = subprocess.Popen(command, cwd=folder, env=environment, stderr=log)
    try:
        wait_until(lambda: call("GET", f"{environment['url']}/worker").status == 200, "gunicorn answers")
        yield concordat_sdk.httpx.instrument(httpx.Client(trust_env=False, timeout=60))
    finally:
        server.terminate()
        server.wait(60)


def test_each_worker_of_gunicorn_is_a_replica(environment, database, second, tmp_path):
    """The requests for /stock carry only the ticket of the second database."""
    with gunicorn(environment, tmp_path, "from concordat_sdk.gunicorn import post_fork") as http:
        workers = {}

        def has_met_both():
            workers.update([call("GET", f"{environment['url']}/worker").text.split()])
            return len(workers) == 2

        wait_until(has_met_both, "both workers answer")
        addresses = [*workers.values(), environment["url"]]
        for path in ("/orders", "/stock"):
            with Client([environment["node"]], name="shop").transaction():
                owners = {http.post(one + path).raise_for_status().headers["Worker"] for one in addresses}
            assert owners == {next(iter(workers))}
        wait_until(lambda: rows(database) == rows(second) == [("a", 3)], "both transactions commit")


def test_workers_on_one_port_prepare_and_name_the_remedy(environment, database, tmp_path):
    with gunicorn(environment, tmp_path, "") as http:
        with pytest.raises(Aborted), Client([environment["node"]], name="shop").transaction():
            first, further = (http.post(f"{environment['url']}/orders") for _ in range(2))
        wait_until(lambda: prepared(database) == [], "the abort arrives")
    assert ("Concordat-Open" in first.headers, further.json()["code"]) == (False, "already-joined")
    assert "concordat_sdk.gunicorn import post_fork" in (tmp_path / "log").read_text(encoding="utf-8")


@pytest.mark.parametrize("workers", [1, 2])
def test_the_workers_of_uvicorn_name_the_remedy_at_their_start(url, secret, caplog, workers):
    app = fastapi.FastAPI()
    app.add_middleware(asgi.JoiningMiddleware, orders_on(url, name="orders", instance_url=HERE, secret_file=secret))
    server = uvicorn.Server(uvicorn.Config(app, port=0, workers=workers, log_config=None, limit_max_requests=0))
    server.run()
    assert ("uvicorn --workers" in caplog.text) == (workers > 1)


def test_the_child_of_a_fork_leaves_the_parts_alone(environment, database, tmp_path):
    subprocess.run([sys.executable, "-c", FORK], cwd=tmp_path, env=environment, check=True, timeout=60)
    assert rows(database) == [("a", 3)]


@pytest.mark.parametrize(("overlaps", "kept"), [(False, [("a", 1)]), (True, [])])
def test_a_read_that_finds_nothing_never_commits_what_it_rolled_back(url, database, secret, overlaps, kept):
    """After a 404 a rollback is no failure. But the library cannot roll back around another transaction."""
    engine = engine_of(url, poolclass=sa.NullPool)
    service = Participants(SQLAlchemyStore(engine), name="orders", instance_url=HERE, secret_file=secret)

    def write():
        with engine.begin() as connection:
            connection.exec_driver_sql(TAKE)

    def roll_back():
        with service.transaction() as session:  # other transactions may open inside this block
            session.execute(sa.text("INSERT INTO orders VALUES ('rolled back', 1)"))
            if overlaps:
                write()
            session.rollback()

    with JoinedRehearsal(service) as rehearsal:
        assert client_of(service, write).post("/", headers=rehearsal.headers).status_code == 200
        assert client_of(service, roll_back, "404 Not Found").get("/", headers=rehearsal.headers).status_code == 404
        with contextlib.suppress(Aborted):
            rehearsal.commit()
    assert rows(database) == kept
