"""What the comparing suite cannot express: listeners, derived engines, routers, tenants, and the drivers' own calls."""

import asyncio
import contextlib
import contextvars
import threading

import asyncpg
import psycopg
import pytest
import sqlalchemy as sa
from concordat_sdk import AsyncParticipants, Participants, Refused, current_branch
from concordat_sdk.asyncpg import AsyncpgStore
from concordat_sdk.django import JoiningMiddleware
from concordat_sdk.psycopg import PsycopgStore
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from concordat_sdk.testing import AsyncJoinedRehearsal, JoinedRehearsal, Rehearsal
from django.core import mail
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import request_finished
from django.db import OperationalError, connections, models, router, transaction
from django.http import HttpResponse
from django.test import RequestFactory, override_settings
from psycopg.copy import QueuedLibpqWriter
from sqlalchemy.orm import Session
from support import ORDER, engine_of, orders_on, rows
from test_frameworks import django_store
from test_joining import post_through
from test_joining_sqlalchemy import Order

pytestmark = pytest.mark.filterwarnings("ignore:Model .* was already registered")

ADD = "INSERT INTO orders VALUES ('a', 1)"
TENANT = "SELECT current_setting('app.tenant', true)"


def commit_joined(service, handler):
    """Runs the handler as a joined endpoint, commits, and returns the response."""

    def app(_environ, start_response):
        handler()
        start_response("200 OK", [])
        return []

    with JoinedRehearsal(service) as rehearsal:
        response = post_through(app, service, rehearsal.headers)
        rehearsal.commit()
    return response


@pytest.fixture
def engine(url, database):
    return engine_of(url, poolclass=sa.NullPool)


def test_the_begin_listener_runs_for_each_inner_transaction(engine):
    tenants, seen = [], []

    @sa.event.listens_for(engine, "begin")
    def restrict(connection):
        if tenants:
            connection.execute(sa.text("SELECT set_config('app.tenant', :name, true)"), {"name": tenants.pop()})

    def handler():
        for number, tenant in enumerate((["north"], [], ["south"])):
            tenants[:] = tenant
            with Session(engine) as session, session.begin():
                session.add(Order(id=str(number)))
                seen.append(session.scalar(sa.text(TENANT)))

    commit_joined(Participants(SQLAlchemyStore(engine), name="orders"), handler)
    assert seen == ["north", "", "south"]


def test_a_derived_engine_joins_and_an_object_is_refreshed_after_its_commit(engine, database):
    def handler():
        with Session(engine.execution_options(schema_translate_map={None: "public"})) as session:
            session.add(order := Order(id="a"))
            session.commit()
            assert (order.quantity, rows(database)) == (1, [])

    assert commit_joined(Participants(SQLAlchemyStore(engine), name="orders"), handler).status_code == 200
    assert rows(database) == [("a", 1)]


def test_a_write_on_the_drivers_own_connection_waits_for_the_outcome(engine, database):
    def handler():
        with engine.begin() as connection:
            connection.connection.driver_connection.execute(ADD)
        with engine.connect() as connection:
            assert (connection.scalar(sa.text("SELECT count(*) FROM orders")), rows(database)) == (1, [])

    commit_joined(Participants(SQLAlchemyStore(engine), name="orders"), handler)
    assert rows(database) == [("a", 1)]


def test_another_connection_of_a_function_cannot_write(engine, database):
    def place(_session, _order):
        with engine.begin() as connection:
            connection.exec_driver_sql(ADD)
        raise Refused("no")

    service = Participants(SQLAlchemyStore(engine), name="shop")
    service.on("orders")(place)
    with pytest.raises(Refused, match="bypass: "):
        Rehearsal(service).step("orders", ORDER)
    assert (rows(database), 'concordat_doubts_total{kind="bypass"} 1' in service.metrics()) == ([], True)


def test_a_notification_is_not_lost_in_silence(url, database):
    def handler():
        with service.local_transaction() as connection:
            connection.execute("NOTIFY orders")

    response = commit_joined(service := orders_on(url, name="orders"), handler)
    assert (response.status_code, "send NOTIFY in a commit hook" in response.text) == (409, True), response.text


def test_the_size_of_a_result_counts_utf8(url):
    service = orders_on(url)
    service.on("echo")(lambda _connection, text: text)
    assert Rehearsal(service).step("echo", "灯" * 5000).result == "灯" * 5000
    with pytest.raises(Refused, match="18002 bytes"):
        Rehearsal(service).step("echo", "灯" * 6000)


def test_psycopg_copies_streams_and_pipelines(url, database):
    service, seen = Participants(PsycopgStore(lambda: psycopg.connect(url)), name="orders"), []

    def handler():
        with service.local_transaction() as connection, connection.cursor() as cursor:
            with cursor.copy("COPY orders FROM STDIN", writer=QueuedLibpqWriter(cursor)) as copy:
                copy.write_row(("a", 1))
            with connection.pipeline(), connection.transaction():
                cursor.executemany(psycopg.sql.SQL("INSERT INTO orders VALUES (%s, 2)"), [["b"]])
            with connection.transaction():
                cursor.execute("DELETE FROM orders")
                raise psycopg.Rollback
        with service.local_transaction() as connection, connection.cursor("named") as named:
            seen.extend(named.execute("SELECT id FROM orders"))
            seen.extend(connection.cursor().stream("SELECT quantity FROM orders"))

    commit_joined(service, handler)
    assert (seen, rows(database)) == ([("a",), ("b",), (1,), (2,)], [("a", 1), ("b", 2)])


def test_asyncpg_copies_prepares_and_iterates(url, database):
    async def main():
        async with asyncpg.create_pool(url, min_size=1) as pool:
            service = AsyncParticipants(AsyncpgStore(pool), name="orders")
            async with AsyncJoinedRehearsal(service), service.transaction(isolation="serializable") as connection:
                await connection.copy_records_to_table("orders", records=[("a", 1), ("b", 2)])
                async with connection.transaction():
                    await (await connection.prepare("SELECT set_config($1, 'north', true)")).fetchval("app.tenant")
                names = [row["id"] async for row in connection.cursor("SELECT id FROM orders")]
                return names, await connection.fetchval(TENANT), await pool.fetchval("SHOW transaction_read_only")

    assert (asyncio.run(main()), len(rows(database))) == ((["a", "b"], "", "off"), 2)


def test_a_read_only_transaction_cannot_write(engine, database):
    def handler():
        with engine.execution_options(postgresql_readonly=True).begin() as connection:
            connection.exec_driver_sql(ADD)

    response = commit_joined(Participants(SQLAlchemyStore(engine), name="orders"), handler)
    assert (response.status_code, response.json()["detail"][:10], rows(database)) == (409, "read-only:", [])


@pytest.mark.parametrize(
    ("setting", "name"),
    [
        ("SELECT set_config('app.tenant', 'north', 1 = 1)", "app.tenant"),
        ("DO $$ BEGIN EXECUTE format('SET LOCAL app.%s = 1', 'tenant'); END $$", "with a computed name"),
        ("DO $$ BEGIN EXECUTE 'SET LOCAL ' || 'app.tenant = 1'; END $$", "with a computed name"),
    ],
)
def test_a_setting_that_may_be_local_is_a_doubt(url, database, setting, name):
    def handler():
        for statement in (f"{ADD}; {setting}", TENANT):
            with service.local_transaction() as connection:
                connection.execute(statement)

    service = orders_on(url, name="orders")
    assert commit_joined(service, handler).json()["detail"].startswith(f"unclear-setting: the setting {name}")


@pytest.mark.parametrize("last", ["SELECT 1", "SELECT 1 / 0"])
def test_a_setting_of_the_session_does_not_return_to_the_pool(url, last):
    engine = engine_of(url, pool_size=1, max_overflow=0)

    def handler():
        with engine.connect() as connection, contextlib.suppress(sa.exc.DataError):
            for statement in ("SET app.tenant = 'north'", TENANT, "RESET app.tenant", last):
                connection.exec_driver_sql(statement)
                if statement == TENANT:
                    connection.commit()

    commit_joined(Participants(SQLAlchemyStore(engine), name="orders"), handler)
    with engine.connect() as connection:
        assert connection.scalar(sa.text(TENANT)) == ""
    engine.dispose()


@pytest.mark.parametrize(
    "choice",
    [
        "SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE",
        "SET default_transaction_isolation TO serializable",
    ],
)
def test_the_level_of_the_session_holds_for_later_transactions(engine, choice):
    levels = []

    def handler():
        with engine.connect() as connection:
            connection.exec_driver_sql(choice)
            connection.commit()
            levels.append(connection.scalar(sa.text("SELECT current_setting('transaction_isolation')")))

    commit_joined(Participants(SQLAlchemyStore(engine), name="orders"), handler)
    assert levels == ["serializable"]


@pytest.mark.parametrize(("end", "status", "kept"), [("rollback", 200, [("a", 1)]), ("commit", 409, [])])
def test_a_failed_transaction_cannot_commit_after_another_one_has_run(engine, database, end, status, kept):
    """The library has already rolled the failed one back, so the database cannot refuse its commit."""

    def handler():
        with engine.connect() as failed:
            with pytest.raises(sa.exc.IntegrityError):
                failed.exec_driver_sql("INSERT INTO orders VALUES ('b', NULL)")
            with engine.begin() as other:
                other.exec_driver_sql(ADD)
            getattr(failed, end)()

    response = commit_joined(Participants(SQLAlchemyStore(engine), name="orders"), handler)
    assert (response.status_code, rows(database)) == (status, kept)
    assert ("committed after an error" in response.text) == (status == 409)


@pytest.mark.parametrize(
    ("error", "status", "kept"), [("unique_violation", 200, [("a", 1)]), ("serialization_failure", 409, [])]
)
def test_a_caught_conflict_fails_work_that_has_written(engine, database, error, status, kept):
    """A retry by the application would run in the same real transaction, and so with the same snapshot."""

    def handler():
        with engine.begin() as connection:
            connection.exec_driver_sql(ADD)
        with pytest.raises(sa.exc.DBAPIError, match=error), engine.begin() as connection:
            connection.exec_driver_sql(f"DO $$ BEGIN RAISE {error}; END $$")

    response = commit_joined(Participants(SQLAlchemyStore(engine), name="orders"), handler)
    assert (response.status_code, rows(database)) == (status, kept)
    assert (error in response.text) == (status == 409)


def test_an_error_that_would_undo_another_transaction_fails_the_work(engine, database):
    """The outer transaction only locks, because a rollback of its writes would fail the work by itself."""

    def handler():
        with service.transaction() as outer:  # only such a block admits other transactions
            outer.execute(sa.text("SELECT * FROM orders FOR UPDATE"))
            with engine.begin() as other:
                other.exec_driver_sql(ADD)
            with pytest.raises(sa.exc.DataError):
                outer.execute(sa.text("SELECT 1 / 0"))
            outer.rollback()

    response = commit_joined(service := Participants(SQLAlchemyStore(engine), name="orders"), handler)
    assert (response.status_code, rows(database)) == (409, [])
    assert "division by zero" in response.text


class Site:
    """A Django project with one view that joins."""

    def __init__(self, url):
        self.store = django_store(url)
        meta = type("Meta", (), {"app_label": "site", "db_table": "orders"})
        fields = {"id": models.TextField(primary_key=True), "quantity": models.IntegerField(default=1)}
        self.orders = type("Order", (models.Model,), fields | {"Meta": meta, "__module__": __name__}).objects

    def post(self, view, after=lambda: None, **options):
        """`after` stands for outer middleware."""
        service = Participants(self.store, name="orders", **options)
        with override_settings(CONCORDAT_JOINS=["/"]), JoinedRehearsal(service) as rehearsal:
            middleware = JoiningMiddleware(lambda request: serve(request), service)

            def serve(request):
                middleware.process_view(request)
                view()
                return HttpResponse()

            response = middleware(RequestFactory().post("/", headers=rehearsal.headers))
            after()
            request_finished.send(None)
            rehearsal.commit()
        self.metrics = service.metrics()
        return response


@pytest.fixture
def site(url, database, monkeypatch):
    site = Site(url)
    monkeypatch.setattr(mail, "outbox", [], raising=False)  # so the middleware does not start the service
    yield site
    connections.close_all()


def test_a_view_iterates_while_it_commits(site, database):
    database.execute("INSERT INTO orders SELECT n, 1 FROM generate_series(1, 3) AS n")

    def view():
        for order in site.orders.iterator(chunk_size=1):
            with transaction.atomic(durable=True):
                site.orders.filter(id=order.id).update(quantity=2)

    site.post(view)
    assert [quantity for _, quantity in rows(database)] == [2, 2, 2]


def test_a_view_that_leaves_a_write_uncommitted_fails(site, database):
    """Django may roll writes back, so nothing else would keep this view from reporting success without its row."""

    def view():
        with connections["default"].cursor() as cursor:
            cursor.execute("BEGIN")
            cursor.execute(ADD)

    response = site.post(view)
    assert (response.status_code, rows(database)) == (409, [])
    assert b"changes that are not committed" in response.content


def test_select_for_update_needs_atomic_as_it_does_alone(site):
    with pytest.raises(transaction.TransactionManagementError):
        site.post(lambda: list(site.orders.select_for_update()))


def test_commit_hooks_have_the_tenant(site, monkeypatch):
    """The connection has the members of django-tenants."""
    language, heard = contextvars.ContextVar("language", default="en"), []

    def set_tenant(connection, tenant, include_public=True):
        connection.tenant, connection.include_public_schema = tenant, include_public

    for name, value in {"set_tenant": set_tenant, "tenant": "public", "include_public_schema": True}.items():
        monkeypatch.setattr(type(connections["default"]), name, value, raising=False)

    def hook():
        heard.append((connections["default"].tenant, language.get()))
        with contextlib.suppress(LookupError):
            heard.append(current_branch())

    def view():
        for tenant in ("north", "south"):
            connections["default"].set_tenant(tenant)
            language.set(tenant[0])
            with transaction.atomic():
                transaction.on_commit(hook)

    contextvars.copy_context().run(site.post, view)
    assert heard == [("north", "n"), ("south", "s")]


def test_a_write_on_another_thread_is_a_bypass(site, database):
    def write():
        with contextlib.closing(connections["default"]), contextlib.suppress(RuntimeError):
            site.orders.create(id="a")

    def view():
        (thread := threading.Thread(target=contextvars.copy_context().run, args=(write,))).start()
        thread.join()

    assert (b"bypass: " in site.post(view).content, rows(database)) == (True, [])


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"], ids=["same server", "other server"])
def test_a_replica_that_misses_the_requests_writes_is_a_doubt(site, monkeypatch, host):
    monkeypatch.setitem(connections["second"].settings_dict, "HOST", host)
    monkeypatch.setattr(router, "routers", [type("Router", (), {"db_for_read": lambda *_, **__: "second"})()])
    site.post(lambda: (site.orders.count(), site.orders.create(id="a")))
    assert "unseen-write" not in site.metrics
    refusal = site.post(lambda: (site.orders.create(id="b"), site.orders.count())).content
    assert b"list 'second' in CONCORDAT_OUTSIDE_DATABASES" in refusal
    assert 'concordat_doubts_total{kind="unseen-write"} 1' in site.metrics
    with override_settings(CONCORDAT_OUTSIDE_DATABASES=["second"]):
        assert site.post(lambda: (site.orders.create(id="b"), site.orders.count())).status_code == 200


def test_a_listed_database_is_outside_the_transaction(site, database):
    def view():
        site.orders.create(id="a")
        site.orders.using("second").create(id="audit")
        assert rows(database) == [("audit", 1)]

    refusal = site.post(view).content
    assert (b"list 'second' in CONCORDAT_OUTSIDE_DATABASES" in refusal, rows(database)) == (True, [])
    with override_settings(CONCORDAT_OUTSIDE_DATABASES=["second"]):
        assert (site.post(view).status_code, rows(database)) == (200, [("a", 1), ("audit", 1)])
    with override_settings(CONCORDAT_OUTSIDE_DATABASES=["default"]), pytest.raises(ImproperlyConfigured, match="joins"):
        site.post(view)


@pytest.mark.timeout(60)
def test_outer_middleware_does_not_wait_for_its_own_request(site, database, monkeypatch):
    monkeypatch.setattr("concordat_sdk._internal.inner.own_rows.SECONDS", 0.05)
    database.execute(ADD)

    def last_seen():
        site.orders.create(id="b")
        with pytest.raises(OperationalError, match="after the request's joined work was prepared"):
            site.orders.filter(id="a").update(quantity=3)

    site.post(lambda: site.orders.update(quantity=2), last_seen)
    assert rows(database) == [("a", 2), ("b", 1)]
