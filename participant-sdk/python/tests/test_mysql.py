"""What the scenes do not cover on MySQL: rights, migrations, cancellation, and work without XA."""

import asyncio
import contextlib
import functools
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import flask
import MySQLdb
import needs
import pymysql
import pytest
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations
from concordat_sdk import (
    Aborted,
    AsyncParticipants,
    Client,
    Conflict,
    Events,
    Participants,
    Refused,
    TryLater,
    WorkEnded,
)
from concordat_sdk._internal.inner import own_rows
from concordat_sdk._internal.inner.proxies import Driven
from concordat_sdk._internal.mysql.commits import commit_at_once
from concordat_sdk._internal.mysql.driver import DriverLink
from concordat_sdk.alembic import upgrade
from concordat_sdk.flask import init_app
from concordat_sdk.mysql import MySQLStore
from concordat_sdk.sqlalchemy import SQLAlchemyStore
from concordat_sdk.sqlalchemy_async import AsyncSQLAlchemyStore
from concordat_sdk.store import resolved
from concordat_sdk.testing import AsyncJoinedRehearsal, AsyncRehearsal, JoinedRehearsal, Rehearsal
from mysql_server import PASSWORD, MysqlServer
from postgres import UNSYNCED, PostgresCluster
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import sessionmaker
from stack import call, free_ports, wait_until
from support import ORDER, SECRET_FILE, SOURCE, orders_on, send
from test_further_requests import HERE, client_of
from test_migrations import manage, migrate_with_alembic

TAKE = "UPDATE stock SET quantity = quantity - 1 WHERE sku = 'lamp'"
ONE_CONNECTION = {"pool_size": 1, "max_overflow": 0, "pool_reset_on_return": None}


@pytest.fixture(scope="module")
def server(url, concordatd):
    needs.mysql()
    with MysqlServer("mysql", "--skip-log-bin") as server:
        server.create_database("stock")
        server.apply_schema("stock")
        server.execute("stock", "CREATE TABLE stock (sku varchar(100) PRIMARY KEY, quantity int NOT NULL)")
        server.create_user("limited", "USAGE")
        server.execute(None, "GRANT ALL ON stock.* TO limited")
        yield server


@pytest.fixture
def lamps(server):
    """Returns how many of 10 lamps are left."""
    server.execute("stock", "REPLACE INTO stock VALUES ('lamp', 10), ('desk', 10)")
    yield lambda: server.execute("stock", "SELECT quantity FROM stock WHERE sku = 'lamp'")[0][0]
    assert server.undecided("stock") == []


def connector(server, driver=MySQLdb.connect, **options):
    place = {"host": "127.0.0.1", "port": server.port, "user": "shop", "password": PASSWORD, "database": "stock"}
    return functools.partial(driver, **place | options)


def url_of(server, driver, database="stock"):
    return server.url(database).replace("mysql:", f"mysql+{driver}:")


def execute(tx, sql):
    if not hasattr(tx, "cursor"):
        return tx.execute(sa.text(sql))
    with tx.cursor() as cursor:
        return cursor.execute(sql)


def service_on(store, **options):
    service = Participants(store, secret_file=SECRET_FILE, **options)
    service.on("orders")(lambda tx, _: execute(tx, TAKE) and None)
    return service


@pytest.fixture(params=["plain", "sqlalchemy"])
def store(request, server):
    if request.param == "plain":
        return MySQLStore(connector(server, autocommit=True), pool_size=1)
    return SQLAlchemyStore(sa.create_engine(url_of(server, "mysqldb"), **ONE_CONNECTION))


def test_the_previous_schema_keeps_neither_results_nor_details(server):
    def refuse(_tx, _order):
        raise Refused("no", code="no_stock", details="personal")

    server.create_database("previous")
    for path in sorted((SOURCE / "migrations/participant-mysql").glob("*.up.sql"))[:25]:
        server.execute("previous", *path.read_text(encoding="utf-8").split("-- statement-breakpoint\n"))
    service = Participants(MySQLStore(connector(server, database="previous")), secret_file=SECRET_FILE)
    service.reservation("orders", reserve=refuse, confirm=refuse, release=refuse)
    assert "concordat schema apply" in send(service, "prepare", wants_result=True).body
    assert '"vote": "no"' in send(service, "prepare").body
    assert "personal" not in str(server.execute("previous", "SELECT context FROM concordat_branch"))


def test_sagas_need_no_global_right(server, lamps):
    store = MySQLStore(connector(server, user="limited"))
    assert "XA_RECOVER_ADMIN" in Participants(store).problem()
    service = Participants(store, prepared_transactions=False, secret_file=SECRET_FILE)
    service.on("orders")(lambda tx, _: execute(tx, TAKE))
    assert_only_sagas(service)
    assert lamps() == 9


def test_sagas_need_no_prepared_transactions_on_postgresql():
    with PostgresCluster(max_prepared_transactions=0, settings=UNSYNCED) as cluster:
        schema = (SOURCE / "migrations/participant.sql").read_text()
        cluster.execute("postgres", schema + "CREATE TABLE orders (id text, quantity int)")
        assert "max_prepared_transactions" in orders_on(cluster.url("postgres")).problem()
        assert_only_sagas(orders_on(cluster.url("postgres"), prepared_transactions=False))


def assert_only_sagas(service):
    assert service.problem() is None
    Rehearsal(service).step("orders", ORDER)
    with pytest.raises(Refused, match="switched prepared transactions off: use a saga or a reservation"):
        Rehearsal(service).prepare("orders", ORDER)


def test_readiness_names_the_remedy(server):
    def problem(**options):
        return Participants(MySQLStore(connector(server, **options))).problem()

    server.create_database("bare")
    server.create_user("reader", "SELECT")
    assert "concordat schema apply" in problem(database="bare")
    assert "GRANT EXECUTE" in problem(user="reader")
    assert "has no database" in problem(database="")
    server.execute("stock", "CREATE TABLE words (id int) ENGINE = MyISAM")
    ignoring = Participants(MySQLStore(connector(server)), ignored_tables=["words"])
    assert ("MyISAM" in problem(), ignoring.problem()) == (True, None)
    server.execute("stock", "DROP TABLE words")
    engine = sa.create_engine(url_of(server, "pymysql"), isolation_level="AUTOCOMMIT")
    assert "autocommit" in Participants(SQLAlchemyStore(engine)).problem()


def test_decisions_never_get_a_connection_of_the_work(server):
    shared = connector(server)()
    for connect in (sa.QueuePool(connector(server)).connect, lambda: shared):
        store = MySQLStore(connect)
        with contextlib.suppress(TypeError):
            store.query("SELECT 1", (), None)
        assert "must open a new connection" in Participants(store).problem()


def test_work_without_xa_cannot_commit(store, lamps):
    service = Participants(store, prepared_transactions=False, secret_file=SECRET_FILE)
    service.on("orders")(lambda tx, texts: [execute(tx, one) for one in texts] and None)
    for text in ("/* now */ commit", "ROLLBACK", "BEGIN", "SET @@autocommit = 1", "-- x\nDROP TABLE IF EXISTS other"):
        with pytest.raises(Refused, match="would end the transaction"):
            Rehearsal(service).step("orders", [TAKE, text])
    harmless = ["SAVEPOINT a", TAKE, "ROLLBACK TO a", "DROP TEMPORARY TABLE IF EXISTS other", "SELECT 'COMMIT'"]
    Rehearsal(service).step("orders", [TAKE, *harmless])
    assert lamps() == 9


def lose_a_deadlock(server, tx):
    """`tx` has locked the lamp. The rival has written more, so the server rolls `tx` back."""
    with server.connect("stock") as rival, ThreadPoolExecutor(1) as thread:
        rival.begin()
        execute(rival, "REPLACE INTO stock VALUES ('desk', 0)" + "".join(f", ('{one}', 0)" for one in range(100)))
        thread.submit(execute, rival, TAKE)
        execute(tx, "UPDATE stock SET quantity = 1 WHERE sku = 'desk'")


def ignore_a_deadlock(server, tx, _payload):
    execute(tx, TAKE)
    with contextlib.suppress(Exception):
        lose_a_deadlock(server, tx)
    with contextlib.suppress(Exception):
        execute(tx, TAKE)


@pytest.mark.parametrize("has_xa", [True, False])
def test_an_ignored_deadlock_is_a_conflict(server, store, lamps, has_xa):
    service = service_on(store, prepared_transactions=has_xa)
    service.on("careless")(functools.partial(ignore_a_deadlock, server))
    with pytest.raises(Conflict, match="1213"):
        Rehearsal(service).step("careless", None)
    Rehearsal(service).step("orders", None)
    assert lamps() == 9


def test_a_record_is_not_done_after_an_ignored_deadlock(server, store, lamps):
    record = {"topic": "t", "partition": 0, "offset": 0, "time_ms": 1}
    with pytest.raises(WorkEnded):
        Events(store).once("careless", record, functools.partial(ignore_a_deadlock, server))
    assert lamps() == 10


def test_an_event_needs_a_valid_topic(server, store):
    with store.transaction() as tx:
        event = Events(store).publish(tx, "orders", "灯🙂".encode())
        with pytest.raises(ValueError, match="topic"):
            Events(store).publish(tx, "two words", 1)
    found = server.execute("stock", f"SELECT payload FROM concordat_outbox WHERE event_id = '{event}'")
    assert found == [("灯🙂".encode(),)]


def test_an_ignored_loss_of_the_connection_means_later(store, lamps):
    service = service_on(store)

    @service.on("careless")
    def _(tx, _payload):
        execute(tx, TAKE)
        with contextlib.suppress(Exception):
            execute(tx, "KILL CONNECTION_ID()")

    for attempt in (Rehearsal(service).prepare, Rehearsal(service).step):
        with pytest.raises(TryLater):
            attempt("careless", None)
    Rehearsal(service).step("orders", None)
    assert lamps() == 9


def test_a_prepare_without_an_answer_stays_prepared(server, lamps):
    class Deaf(pymysql.Connection):
        def query(self, sql):
            result = super().query(sql)
            if sql.startswith("XA PREPARE"):
                raise pymysql.OperationalError(2013, "Lost connection")
            return result

    service = service_on(MySQLStore(connector(server, Deaf)))
    assert send(service, "prepare", "unanswered").status == 500
    wait_until(lambda: "yes" in send(service, "prepare", "unanswered").body, "the service votes yes")
    assert (send(service, "commit", "unanswered").status, lamps()) == (200, 9)


@pytest.mark.parametrize("driver", ["pymysql", "mysqldb", "aiomysql", "asyncmy"])
def test_a_commit_in_one_message_reports_only_what_has_happened(server, lamps, driver):
    is_async = driver.startswith("a")
    engine = (create_async_engine if is_async else sa.create_engine)(url_of(server, driver), poolclass=sa.NullPool)
    xa_id = f"'{Rehearsal(service_on(MySQLStore(connector(server)))).prepare('orders', None).xid}','stock:0',1"

    async def main():
        link = await resolved(
            (AsyncSQLAlchemyStore if is_async else SQLAlchemyStore)(engine).open_decision_connection()
        )
        results = [await commit_at_once(link, "'unknown','stock:0',1")]
        server.execute(None, "SET GLOBAL read_only = ON")
        try:
            results.append(await commit_at_once(link, xa_id))
        finally:
            server.execute(None, "SET GLOBAL read_only = OFF")
        results += [lamps(), await commit_at_once(link, xa_id), await resolved(link.query("SELECT 2", ()))]
        await resolved(link.close())
        return results

    assert (asyncio.run(main()), lamps()) == ([False, False, 10, True, 2], 9)


def test_a_connection_with_single_statements_commits_through_the_procedure(server, lamps):
    service = service_on(MySQLStore(connector(server, multi_statements=False)))
    Rehearsal(service).prepare("orders", None).commit()
    store = MySQLStore(connector(server, pymysql.connect))
    store.open_decision_connection().close()
    with pytest.raises(pymysql.ProgrammingError):
        store.query("DO 1; DO 2", (), None)
    assert lamps() == 9


def test_work_replaces_an_idle_connection_that_is_broken(server, lamps):
    service = service_on(store := MySQLStore(connector(server), pool_size=1))
    session = store.query("SELECT CONNECTION_ID()", (), None)
    server.execute(None, f"KILL {session}")
    Rehearsal(service).prepare("orders", None).commit()
    assert lamps() == 9


def test_work_begins_after_the_query_of_a_listener(server, lamps):
    engine = sa.create_engine(url_of(server, "pymysql"), **ONE_CONNECTION)
    sa.event.listen(engine, "begin", lambda connection: execute(connection.connection, "SELECT * FROM stock"))
    for _ in range(2):
        Rehearsal(service_on(SQLAlchemyStore(engine))).prepare("orders", None).commit()
    assert lamps() == 8


@pytest.mark.parametrize("driver", ["aiomysql", "asyncmy"])
@pytest.mark.parametrize("in_query", [True, False])
def test_interrupted_work_leaves_no_xa_in_the_pool(server, lamps, driver, in_query):
    engine = create_async_engine(url_of(server, driver), **ONE_CONNECTION)
    service = AsyncParticipants(AsyncSQLAlchemyStore(engine), name="shop")

    async def wait(session):
        await (execute(session, "SELECT 1") if in_query else asyncio.Event().wait())

    @service.on("slow")
    async def slow(session, _payload):
        await execute(session, TAKE)
        async with asyncio.timeout(0):
            await wait(session)

    async def cancelled():
        async with service.transaction() as session:
            await execute(session, TAKE)
            asyncio.current_task().cancel()
            await wait(session)

    async def main():
        async with AsyncJoinedRehearsal(service):
            for work in (AsyncRehearsal(service).prepare("slow", None), cancelled()):
                with pytest.raises((Refused, TryLater, asyncio.CancelledError)):
                    await asyncio.create_task(work)
                async with engine.begin() as connection:
                    await execute(connection, TAKE)
        await engine.dispose()

    asyncio.run(main())
    assert lamps() == 8


def endpoint_of(service):
    """Returns the client of an endpoint that takes a lamp, and answers with the status in its path."""
    app = flask.Flask(__name__)
    init_app(app, service, joins=["/{status}"])

    @app.post("/<int:status>")
    def take(status):
        with service.local_transaction() as tx:
            execute(tx, TAKE)
        return "", status

    return app.test_client()


def test_a_redirect_after_a_write_has_a_receipt(store, lamps):
    service = Participants(store, name="shop")
    client = endpoint_of(service)
    with JoinedRehearsal(service) as caller:
        answer = client.post("/302", headers=caller.headers)
        caller.commit()
    assert (answer.status_code, "Concordat-Steps" in answer.headers, lamps()) == (302, True, 9)


def test_endpoints_without_xa_work_but_do_not_join(store, lamps, caplog):
    service = Participants(store, name="shop", prepared_transactions=False, secret_file=SECRET_FILE)
    client, reason = endpoint_of(service), "endpoints need prepared transactions to join: this service has switched"
    with JoinedRehearsal(service) as caller:
        for _ in range(2):
            answer = client.post("/200", headers=caller.headers)
            assert (answer.status_code, reason in answer.json["detail"]) == (503, True)
        with pytest.raises(Aborted, match=reason), service.transaction():
            pytest.fail("the work has run")
        assert (service.problem(), client.post("/200").status_code) == (None, 200)
    assert (lamps(), caplog.text.count(reason)) == (9, 1)


def test_sql_after_the_prepare_has_a_short_wait_for_one_statement(server):
    with connector(server)() as driver:

        async def query(sql):
            return execute(driver, sql)

        read = functools.partial(DriverLink(driver).query, "SELECT @@innodb_lock_wait_timeout", ())
        execute(driver, "SET innodb_lock_wait_timeout = 50")
        with Driven(own_rows.on_mysql(query)):
            assert read() == 5
        assert read() == 50


def test_an_older_transaction_cannot_write_in_a_stored_function(server, lamps):
    server.execute("stock", f"CREATE FUNCTION take() RETURNS int BEGIN {TAKE}; RETURN 1; END")
    engine, other = (sa.create_engine(url_of(server, "mysqldb"), poolclass=sa.NullPool) for _ in range(2))
    service = Participants(SQLAlchemyStore(engine), name="shop")
    with JoinedRehearsal(service), engine.begin() as older:
        execute(older, "SELECT * FROM stock")
        with service.transaction(), other.connect() as newer:
            for _ in range(2):
                execute(newer, "SELECT * FROM stock")
        with pytest.raises(WorkEnded, match="bypass"), service.transaction():
            execute(older, "SELECT take()")
    assert lamps() == 10


def test_the_first_transaction_of_a_part_can_be_repeated_after_a_deadlock(server, lamps):
    engine = sa.create_engine(url_of(server, "mysqldb"))
    service, app = Participants(SQLAlchemyStore(engine), name="shop"), flask.Flask(__name__)
    init_app(app, service, joins=["/"])

    @app.post("/")
    def take():
        with engine.connect() as connection:
            execute(connection, "SELECT * FROM stock WHERE sku = 'lamp' FOR UPDATE")
            with pytest.raises(sa.exc.OperationalError, match="1213"):
                lose_a_deadlock(server, connection)
        with engine.begin() as connection:
            execute(connection, TAKE)
        return ""

    with JoinedRehearsal(service) as caller:
        assert app.test_client().post("/", headers=caller.headers).status_code == 200
        caller.commit()
    assert lamps() == 9


@pytest.mark.parametrize(("level", "warnings"), [("REPEATABLE READ", 1), ("READ COMMITTED", 0)])
def test_a_service_with_endpoints_warns_of_its_level(server, node, caplog, level, warnings):
    engine = sa.create_engine(url_of(server, "pymysql"), isolation_level=level, poolclass=sa.NullPool)
    options = {"name": "shop", "coordinators": [node.url], "secret_file": SECRET_FILE}
    init_app(flask.Flask(__name__), service := Participants(SQLAlchemyStore(engine), **options), joins=["/"])
    service.start()
    service.stop()
    assert caplog.text.count("configure READ COMMITTED") == warnings


def test_joined_sessions_keep_their_savepoints_apart(server, lamps):
    engine = sa.create_engine(url_of(server, "pymysql"))
    service = Participants(SQLAlchemyStore(engine), name="shop")
    with JoinedRehearsal(service), service.transaction() as session, session.begin_nested():
        execute(session, TAKE)
        with engine.begin() as connection, connection.begin_nested():
            execute(connection, TAKE)
    assert lamps() == 8


def test_alembic_installs_the_procedures(server, tmp_path):
    server.create_database("online")
    url = url_of(server, "pymysql", "online")
    engine = sa.create_engine(
        url, pool_size=16, pool_pre_ping=True, connect_args={"init_command": "SET innodb_lock_wait_timeout = 5"}
    )
    script = migrate_with_alembic(engine, tmp_path)
    server.create_database("offline")
    command = ["mariadb", "--no-defaults", "--skip-ssl", f"--socket={server.socket}", "--user=root", "offline"]
    subprocess.run(command, input=script, text=True, check=True, timeout=300)
    assert Participants(MySQLStore(connector(server, database="offline"))).problem() is None


def test_an_installation_does_not_wait_for_a_prepared_branch(server, lamps):
    engine, sent = sa.create_engine(url_of(server, "pymysql"), poolclass=sa.NullPool), []
    service = service_on(MySQLStore(connector(server)))
    branch = Rehearsal(service).prepare("orders", ORDER)
    server.execute("stock", "DROP PROCEDURE concordat_ready_1")

    @sa.event.listens_for(engine, "before_cursor_execute")
    def note(_connection, _cursor, sql, *_):
        sent.extend(line for line in sql.splitlines() if line.startswith("CREATE"))
        assert all("concordat_ready_1" in line for line in sent)

    with engine.begin() as connection, Operations.context(MigrationContext.configure(connection)):
        upgrade()
    branch.commit()
    assert (len(sent), service.problem(), lamps()) == (1, None, 9)


def test_a_consumer_and_a_service_without_probes_find_the_highest_revision(server, monkeypatch):
    events, service = Events(MySQLStore(connector(server))), service_on(MySQLStore(connector(server)))
    record = {"topic": "corrected", "partition": 0, "offset": 0, "time_ms": int(time.time() * 1000)}
    assert events.once("shop", record, lambda *_: None)
    service.start()
    with contextlib.ExitStack() as stack:
        stack.callback(service.stop)
        inputs = ", ".join(f"{name} text" for name in "abcdefghijklmno")
        for revision in (99, 100):
            server.execute("stock", f"CREATE PROCEDURE concordat_receive_{revision}({inputs}) SELECT {revision} = 100")
            stack.callback(server.execute, "stock", f"DROP PROCEDURE concordat_receive_{revision}")
        monkeypatch.setattr("concordat_sdk._internal.shared.stores.revisions.LONGEST_AGE", 0)
        assert not events.once("shop", record | {"offset": 1}, lambda *_: None)
        wait_until(
            lambda: "receive_100" in service._store._revisions.call("receive", ()), "recovery reads the revisions"
        )


def test_reading_the_revisions_takes_no_snapshot_in_the_callers_transaction(server, lamps):
    store = MySQLStore(connector(server))

    def effect(tx, _):
        server.execute("stock", TAKE)
        assert store.query("SELECT quantity FROM stock WHERE sku = 'lamp'", (), tx) == 9

    with store.transaction() as outer:  # as Django's atomic
        store.transaction, store.has_outer_transaction = lambda: contextlib.nullcontext(outer), lambda: True
        events = Events(store)
        assert events.once("shop", {"topic": "nested", "partition": 0, "offset": 0, "time_ms": 1}, effect)
    assert not events._store._revisions.is_stale


def environment_of(server, coordinator):
    login = {"MYSQL_HOST": "127.0.0.1", "MYSQL_TCP_PORT": str(server.port), "MYSQL_PWD": PASSWORD}
    return os.environ | login | {"CONCORDAT_COORDINATORS": coordinator, "PGDATABASE": ""}


def test_a_django_project_migrates_and_passes_its_tests(server, node):
    """The migration installs the procedures, and the end of `migrate` repeats that."""
    node.answers = [(200, {"state": "committed", "outcome": "committed"})]
    tests = [f"bank.tests.{name}Test" for name in ("Book", "Careless", "Atomic")]
    output = manage(environment_of(server, node.url), "test", "--noinput", "--settings=mysql_settings", *tests)
    assert "Ran 6 tests" in output and "no issues" in output


def test_the_example_commits_its_first_transaction(server, lamps, coordinators):
    environment = environment_of(server, coordinators[0]) | {"PORT": str(free_ports(1)[0])}
    command = [sys.executable, SOURCE / "participant-sdk/python/examples/stock_on_mysql.py"]
    with subprocess.Popen(command, env=environment) as example, contextlib.ExitStack() as stack:
        stack.callback(example.kill)
        for name in ("stock", "reserved-stock"):
            wait_until(
                lambda name=name: call("GET", f"{coordinators[0]}/v1/participants/{name}").status == 200,
                "the service has registered",
            )
        branches = [
            {"participant": "stock", "payload": {"sku": "lamp", "quantity": 1}},
            {"participant": "reserved-stock", "payload": {"sku": "desk", "quantity": 1}},
        ]
        print(Client(coordinators).submit("first-order", branches=branches).outcome)
        wait_until(lambda: (lamps(), server.undecided("stock")) == (9, []), "the branch is committed")


def test_mysql_is_the_second_database_of_a_service_on_postgresql(store, lamps, url, secret):
    """The pool's one connection serves both blocks, and then the next transaction."""
    orders = orders_on(url, name="orders")
    stock = Participants(store, name="stock", instance_url="http://127.0.0.1:1", secret_file=secret)

    @orders.transaction()
    def take_two(divisor):
        for _ in range(2):
            with stock.local_transaction() as tx:
                execute(tx, TAKE)
        return lamps() / divisor

    with JoinedRehearsal(orders):
        with pytest.raises(ZeroDivisionError):
            take_two(0)
        assert (take_two(1), lamps()) == (10, 8)


@pytest.mark.parametrize(("pool", "status"), [(sa.NullPool, 409), (sa.QueuePool, 200)])
def test_a_further_request_gets_no_variables_that_its_pool_would_clear(server, lamps, secret, pool, status):
    sessions = sessionmaker(engine := sa.create_engine(url_of(server, "mysqldb"), poolclass=pool))
    sa.event.listen(sessions, "after_begin", lambda *arguments: arguments[-1].exec_driver_sql("SET @tenant = 'a'"))
    service = Participants(SQLAlchemyStore(engine, sessions), name="tenants", instance_url=HERE, secret_file=secret)

    def take():
        with sessions.begin() as session:
            execute(session, TAKE)

    with JoinedRehearsal(service) as rehearsal:
        first, further = (client_of(service, take).post("/", headers=rehearsal.headers) for _ in range(2))
    assert (first.status_code, further.status_code) == (200, status)
    assert ("unclear-setting" in further.text) == (status == 409)
    engine.dispose()
