"""The limits that notice a vanished machine cut off neither a slow reader nor a slow server."""

import manual
import psycopg
import pytest
import slow_reader
from branch_process import Database
from postgres import UNSYNCED, PostgresCluster

WRITE = "INSERT INTO item VALUES ('a', 1)"
QUEUE = [{"add": "INSERT INTO item VALUES ('a', length($1))", "values": [{"size": 2000}]}] * 1000


@pytest.fixture(scope="module")
def server():
    with PostgresCluster(settings={**UNSYNCED, "listen_addresses": "127.0.0.1,127.0.0.2"}) as started:
        yield started


@pytest.fixture
def database(server):
    """At the address `remote`, the SDK takes the server for another machine."""
    database = Database(server)
    database.remote = database.url.replace("127.0.0.1", "127.0.0.2")
    yield database
    database.close()


def has(value, setting="tcp_user_timeout"):
    return {"run": f"SELECT current_setting('{setting}') = '{value}'"}


def test_a_steady_reader_keeps_its_session(database, pool):
    """A C++ handler needs no help. Under the limit of a hosted server's role, a reader needs the manual's statement."""

    def read_after(statement):
        with psycopg.connect(database.remote, options="-c tcp_user_timeout=10000") as connection:
            connection.execute(statement)
            slow_reader.read_slowly(connection)

    database.execute(f"CREATE TABLE report AS {slow_reader.QUERY}")
    service = database.service(url=database.remote)
    advised = pool.submit(read_after, manual.block("docs/operating/silent-machines.md", "SET LOCAL"))
    answer = service.prepare("x", {"stream": "report", "pause_ms": slow_reader.PAUSE_MS}, WRITE)
    assert answer.vote == "yes", answer
    assert (service.commit("x").outcome, database.count()) == ("committed", 1)
    advised.result()


@pytest.mark.parametrize(
    "steps",
    [
        ["SELECT 1"],
        [{"add": "SAVEPOINT a"}, "ROLLBACK TO a", "SELECT 1"],
        [{"add": "SAVEPOINT a"}, {"stubborn": "SELECT 1 / 0"}, "ROLLBACK TO a", "SELECT 1"],
        [{"add": "SAVEPOINT a"}, {"stubborn": "SELECT 1 / 0"}, {"add": "ROLLBACK TO a"}, "SELECT 1"],
    ],
    ids=["at_once", "after_a_rollback", "after_an_error", "after_a_queued_rollback"],
)
def test_only_a_transaction_that_can_stream_loses_the_limit(database, steps):
    service = database.service(url=database.remote)
    for xid in ("first", "second"):
        answer = service.prepare(xid, has(10000), *steps, has(0), has(3, "tcp_keepalives_count"))
        assert answer.vote == "yes", answer
        service.commit(xid)


def test_the_limit_of_an_operator_stays(database):
    database.execute(f"ALTER DATABASE {database.name} SET tcp_user_timeout = 10000")
    answer = database.service(url=database.remote).prepare("x", "SELECT 1", has(10000), vote="read_only")
    assert answer.vote == "read_only", answer


@pytest.mark.parametrize("queue", [QUEUE, [QUEUE[0] | {"values": [{"size": 2_000_000}]}]], ids=["long", "large"])
def test_a_queue_waits_behind_a_slow_statement(database, queue):
    """The server reads nothing for longer than the client's limit."""
    service = database.service(url=database.remote + "?tcp_user_timeout=2000")
    answer = service.prepare("x", {"add": "SELECT pg_sleep(4)"}, *queue)
    assert answer.vote == "yes", answer
    service.commit("x")
    assert database.execute("SELECT sum(value) FROM item") == [(2_000_000,)]


@pytest.mark.parametrize("at", [0, 500, 1000])
def test_an_error_ends_a_long_queue(database, at):
    service = database.service(url=database.remote)
    refused = {"require": "DELETE FROM item WHERE false", "reason": "none left"}
    steps = [*QUEUE[:at], refused, *QUEUE[at:]]
    answer = service.operation("commit-one-phase", "x", payload={"steps": steps})
    assert (answer.reason, database.count()) == ("none left", 0)
    assert service.operation("commit-one-phase", "y", payload={"steps": QUEUE}).outcome == "committed"
    assert database.count() == len(QUEUE)
