"""A service keeps working beside a full server, and has PostgreSQL end its sessions if its machine vanishes."""

import psycopg
import pytest
from branch_process import Database
from postgres import UNSYNCED, PostgresCluster
from stack import wait_until

INSERT = "INSERT INTO item VALUES ('a', 1)"
SESSIONS = "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'service'"
LIMITS = "concat_ws(' ', {})".format(
    ", ".join(f"current_setting('tcp_{name}')" for name in ("keepalives_idle", "keepalives_interval", "user_timeout"))
)


def test_a_full_server_costs_a_service_neither_connections_nor_calls(database, pool):
    service = database.service(url=f"{database.url}?application_name=service")
    with psycopg.connect(database.url, autocommit=True) as observer:
        observer.execute("SELECT pg_advisory_lock(7)")
        calls = [pool.submit(service.prepare, f"a-{n}", "SELECT pg_advisory_xact_lock_shared(7)") for n in range(2)]
        wait_until(lambda: len(observer.execute("SELECT FROM pg_locks WHERE NOT granted").fetchall()) == 2, "two work")
        observer.execute("SELECT pg_advisory_unlock(7)")
        assert [call.result().vote for call in calls] == ["yes", "yes"]
        database.cluster.execute("postgres", f"ALTER DATABASE {database.name} ALLOW_CONNECTIONS false")
        try:
            before = set(observer.execute(SESSIONS))
            votes = pool.map(lambda n: service.prepare(f"b-{n}", INSERT).vote, range(64))
            assert list(votes) == ["yes"] * 64
            xids = ["a-0", "a-1", *(f"b-{n}" for n in range(64))]
            assert {answer.status for answer in pool.map(service.commit, xids)} == {200}
            assert set(observer.execute(SESSIONS)) >= before
        finally:
            database.cluster.execute("postgres", f"ALTER DATABASE {database.name} ALLOW_CONNECTIONS true")
    assert database.count() == 64


@pytest.fixture(scope="module")
def distant_cluster():
    """A client that connects to 127.0.0.2 comes from 127.0.0.1, and so from another address than the server's."""
    with PostgresCluster(settings=UNSYNCED | {"listen_addresses": "127.0.0.1,127.0.0.2"}) as cluster:
        yield cluster


@pytest.mark.parametrize(
    ("setting", "limits"), [("work_mem = 4000", "5 2 10000"), ("tcp_keepalives_idle = 99", "99 2 10000")]
)
def test_every_branch_has_tcp_limits_unless_the_user_has_set_others(distant_cluster, setting, limits):
    database = Database(distant_cluster)
    database.execute(f"ALTER DATABASE {database.name} SET {setting}")
    try:
        service = database.service(url=database.url.replace("127.0.0.1", "127.0.0.2"), connections=1)
        record = {"add": f"INSERT INTO item VALUES ({LIMITS}, 1)"}  # transaction() would lift the last limit
        for xid in ("first", "second"):
            assert service.prepare(xid, record).vote == "yes"
            assert service.commit(xid).status == 200
            assert service.operation("commit-one-phase", f"{xid}-step", payload={"steps": [record]}).status == 200
        assert database.count(limits) == 4
    finally:
        database.close()
