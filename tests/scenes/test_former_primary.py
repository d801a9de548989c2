"""MySQL runs XA PREPARE on a read-only server, whose successor may never get it. So no yes may rest on that."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import manual
import needs
import pymysql
import pytest
from mysql_server import PASSWORD, USER
from stack import wait_until
from stage import new_id, players, repeat

pytestmark = pytest.mark.timeout(func_only=True)


@pytest.fixture
def on_mysql(stores):
    """The scenes change the whole server, so its stores play them together."""
    needs.mysql()
    found = [store for store in players(stores) if store.kind == "mysql"]
    return found or pytest.skip("CONCORDAT_STORES names no store on MySQL")


def wait_for_statements(session, pattern, count):
    query = f"SELECT 1 FROM information_schema.processlist WHERE info LIKE '%{pattern}%' AND id <> CONNECTION_ID()"
    wait_until(lambda: session.query(query) >= count, f"{count} sessions wait in {pattern}")


@pytest.mark.parametrize("moment", ["before", "during"])
def test_a_prepare_that_a_switchover_overtakes_gives_no_vote(on_mysql, moment):
    xid, server = new_id(), on_mysql[0].dialect.server

    def actions(store):
        """Only the operator's lock is a gate. The work cannot release its own, which would be `early-unlock`."""
        gate = f"'{moment}-{store.database}'"
        wait = f"SELECT GET_LOCK({gate}, IF(IS_USED_LOCK({gate}) = {operator_id}, 120, 0))"
        return [["sql", f"INSERT INTO note VALUES ('{xid}')"], ["sql", wait]]

    def vote(store):
        return store.send("prepare", xid, payload={"do": actions(store)})

    def first_vote(store):
        """On a busy machine a call can find no connection in time."""
        return repeat(lambda: vote(store), lambda _: are_at_work.is_set())

    are_at_work = threading.Event()
    with ThreadPoolExecutor(len(on_mysql)) as pool, contextlib.ExitStack() as stack:
        stack.callback(server.execute, None, "SET GLOBAL read_only = OFF")
        with server.connect(None) as operator:
            operator_id = operator.thread_id()
            for store in on_mysql:
                operator.query(f"DO GET_LOCK('{moment}-{store.database}', 0)")
            votes = [pool.submit(first_vote, store) for store in on_mysql]
            wait_for_statements(operator, "SELECT GET_LOCK", len(on_mysql))
            are_at_work.set()
            if moment == "during":
                operator.query("FLUSH TABLES WITH READ LOCK")
                operator.query("DO RELEASE_ALL_LOCKS()")
                wait_for_statements(operator, "XA PREPARE", len(on_mysql))
            operator.query("SET GLOBAL super_read_only = ON")
        for store, first in zip(on_mysql, votes, strict=True):
            assert first.result().status in (500, 503), (store.name, first.result().text)
            assert vote(store).status in (500, 503), f"{store.name} repeats a yes"
            assert moment == "during" or not store.prepared(), store.name
    for store in on_mysql:
        store.prepare(xid, *actions(store))
        store.end("commit", xid)
        assert store.notes(xid) == [""], store.name


def test_an_abort_passes_a_dump_that_waits_for_its_branch(on_mysql):
    """A dump with default options begins with this LOCK TABLES."""
    server = on_mysql[0].dialect.server
    waiting = manual.block("docs/operating/mysql-failover.md", "Waiting for table metadata lock")
    for store in on_mysql:
        xid = new_id()
        store.prepare(xid, ["sql", f"INSERT INTO note VALUES ('{xid}')"])
        tables = ", ".join(f"{table} READ LOCAL" for (table,) in store.sql("SHOW TABLES"))
        with ThreadPoolExecutor(1) as pool:
            dump = pool.submit(server.execute, store.database, "SET lock_wait_timeout = 120", f"LOCK TABLES {tables}")
            wait_until(lambda: "LOCK TABLES" in str(server.execute(None, waiting)), "the manual's query finds the dump")
            store.end("abort", xid)
            dump.result()
        assert store.notes(xid) == [], store.name


def test_a_user_at_its_limit_of_connections_refuses_no_work(on_mysql):
    xid, server = new_id(), on_mysql[0].dialect.server
    work = ["sql", f"INSERT INTO note VALUES ('{xid}')"]
    server.execute(None, f"ALTER USER {USER} WITH MAX_USER_CONNECTIONS 1000")
    try:
        with pymysql.connect(host="127.0.0.1", port=server.port, user=USER, password=PASSWORD):
            server.execute(None, f"ALTER USER {USER} WITH MAX_USER_CONNECTIONS 1")
            for store in on_mysql:
                store.dialect.end_sessions()
            with ThreadPoolExecutor(len(on_mysql)) as pool:
                for _ in range(2):  # The first call may only find its connection closed.
                    for answer in pool.map(lambda store: store.send("prepare", xid, payload={"do": [work]}), on_mysql):
                        assert answer.status in (500, 503), answer.text
    finally:
        server.execute(None, f"ALTER USER {USER} WITH MAX_USER_CONNECTIONS 0")
    for store in on_mysql:
        store.prepare(xid, work)
        store.end("commit", xid)
