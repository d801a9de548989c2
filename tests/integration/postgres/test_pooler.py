"""PgBouncer in each of its modes between a service and its database."""

from __future__ import annotations

import subprocess
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from branch_process import Database, exchange
from pgbouncer import STATE_OF_SESSION, PgBouncer
from stack import program, wait_until

STYLES = ("prepared", "reservation")
INSERT = "INSERT INTO item VALUES ('a', 1)"
pytestmark = pytest.mark.direct("each test has its own pooler")


@pytest.mark.parametrize("style", STYLES)
def test_sessions_that_are_pooled_whole_are_as_good_as_direct_ones(
    database: Database, pool: ThreadPoolExecutor, style: str
) -> None:
    """With the service's settings in every branch, and nothing of them in the sessions of others."""
    told = " || ' ' || ".join(f"current_setting('{name}')" for name in ("lock_timeout", "application_name", "TimeZone"))
    with PgBouncer(database.cluster, "session") as pooler:
        service = database.service(url=f"{pooler.url(database.name)}?application_name=a%5Cb", style=style)

        def branch(number: int) -> tuple[str, int]:
            xid = f"x{number}"
            vote = service.until_done(lambda: service.prepare(xid, f"INSERT INTO item SELECT {told}, 1")).vote
            return vote, service.until_done(lambda: service.commit(xid)).status

        assert set(pool.map(branch, range(50))) == {("yes", 200)}
        (name, count), = database.execute("SELECT name, count(*) FROM item GROUP BY name")
        assert (name.split()[:2], count) == (["5s", "a\\b"], 50)
        service.stop()


def refusal_at_the_start(url: str, *options: str) -> str:
    command = [program("branch_service"), "--database", url, *options]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert ended.returncode == 1
    return ended.stderr


def test_a_pool_of_statements_is_refused(database: Database) -> None:
    with PgBouncer(database.cluster, "statement") as pooler:
        assert "pool_mode must be transaction or session" in refusal_at_the_start(pooler.url(database.name))


@pytest.mark.parametrize(
    ("name", "bad", "good"), [("synchronous_commit", "local", "on"), ("client_min_messages", "error", "warning")]
)
def test_a_role_without_durable_commits_is_refused(database: Database, name: str, bad: str, good: str) -> None:
    """A commit would be acknowledged before a synchronous standby has it."""
    database.execute(f"ALTER DATABASE {database.name} SET {name} = {bad}")
    with PgBouncer(database.cluster, "transaction") as pooler:
        assert f"SET {name} = {good}" in refusal_at_the_start(pooler.url(database.name))


def test_tables_are_not_made_in_shared_sessions(empty_database: Database) -> None:
    """The lock of whoever makes them would stay there, and nobody could make them for as long as the pooler runs."""
    with PgBouncer(empty_database.cluster, "transaction") as pooler:
        pooled = pooler.url(empty_database.name)
        assert "run `concordat schema apply --database URL` on a direct connection" in refusal_at_the_start(pooled)
        assert empty_database.service(url=pooled, decision_database=empty_database.url).why_not_ready() == ""
        locks = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"
        wait_until(lambda: empty_database.execute(locks) == [(0,)], "no lock stays")  # services take some for a moment


def test_prepared_branches_need_a_route_for_decisions(database: Database) -> None:
    with PgBouncer(database.cluster, "transaction") as pooler:
        url = pooler.url(database.name)
        without = database.service(url=url, interval_ms=50)
        assert "--decision-database" in without.why_not_ready()
        wait_until(lambda: exchange(without.port, "GET", "/v1/branches/facts").body.get("shares_pooler"), "its fact")
        assert "--decision-database" in database.service(url=url, decision_database=f"{url}?application_name=b").why_not_ready()
        assert database.service(url=url, style="reservation").why_not_ready() == ""
        with PgBouncer(database.cluster, "transaction") as second:
            service = database.service(url=url, decision_database=second.url(database.name))
            assert (service.why_not_ready(), service.prepare("x", INSERT).vote) == ("", "yes")
            assert (service.commit("x").status, database.count()) == (200, 1)


def test_an_unanswered_probe_refuses_nothing(database: Database) -> None:
    """A pool of two whole sessions has no room for the probe."""
    with PgBouncer(database.cluster, "session", size=2) as pooler:
        service = database.service(url=pooler.url(database.name), connections=1)
        assert (service.why_not_ready(), service.prepare("x", INSERT).vote) == ("", "yes")


def test_a_route_to_another_database_gets_no_call(databases: list[Database]) -> None:
    """There an abort would be acknowledged, although the branch stays prepared."""
    own, copy, _ = databases
    assert own.service().prepare("x", INSERT).vote == "yes"
    service = own.service(decision_database=copy.url)
    assert (service.abort("x").status, service.prepare("y", INSERT).status) == (503, 503)
    assert "it must have the same database as the other URL" in service.why_not_ready()
    assert copy.execute("SELECT count(*) FROM concordat_outcome") == [(0,)]


def test_a_commit_passes_the_work_that_waits_for_its_row(database: Database, pool: ThreadPoolExecutor) -> None:
    database.execute(INSERT)
    update, waits = {"add": "UPDATE item SET value = value + 1"}, "SELECT 1 FROM pg_locks WHERE NOT granted"
    with PgBouncer(database.cluster, "transaction", size=1) as pooler:
        service = database.service(url=pooler.url(database.name), decision_database=database.url, lock_timeout_ms=60_000)
        assert service.prepare("first", update).vote == "yes"
        second = pool.submit(service.prepare, "second", update)
        wait_until(lambda: database.execute(waits), "the second branch has the only session, and waits")
        assert (service.commit("first").status, second.result().vote) == (200, "yes")


def test_a_handler_does_not_see_the_number_of_another_client(database: Database) -> None:
    database.execute("CREATE SEQUENCE numbers")
    with PgBouncer(database.cluster, "transaction", size=1) as pooler:
        service = database.service(url=pooler.url(database.name), decision_database=database.url)
        assert service.prepare("first", INSERT).vote == "yes"
        with psycopg.connect(pooler.url(database.name), autocommit=True) as other:
            other.execute("SELECT nextval('numbers')")
        assert "is not yet defined" in service.prepare("x", {"add": "SELECT lastval()"}).reason


@pytest.mark.parametrize("style", STYLES)
def test_another_client_finds_a_clean_session(database: Database, style: str) -> None:
    """However a branch ends, and although the service's own transactions have its time-outs."""
    database.execute("CREATE TABLE late (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
    limits = {"run": "SELECT current_setting('lock_timeout') = '5s' AND current_setting('statement_timeout') = '30s'"}
    mess = [limits, {"add": "SET work_mem = '77MB'"}, {"add": "SELECT pg_advisory_lock(7)"}]
    # The first is refused only by PREPARE TRANSACTION, which gives the session up at once.
    endings = [["CREATE TEMPORARY TABLE mine ()"], [], [{"add": "INSERT INTO late VALUES (1), (1)"}], [{"throw": "no"}]]
    with PgBouncer(database.cluster, "transaction", size=1) as pooler:
        url = pooler.url(database.name)
        with psycopg.connect(url, autocommit=True, prepare_threshold=None) as other:
            before = other.execute(STATE_OF_SESSION).fetchall()
            service = database.service(url=url, decision_database=database.url, style=style)
            for number, ending in enumerate([*endings, [{"add": "ROLLBACK"}, {"add": INSERT}]]):
                vote = service.prepare(f"x{number}", *mess, *ending).vote
                assert vote == ("yes" if number == 1 or (number, style) == (0, "reservation") else "no")
                assert other.execute(STATE_OF_SESSION).fetchall() == before, ending
                service.abort(f"x{number}")
    assert database.count() == 0


def test_a_name_means_the_same_statement_in_every_session(database: Database) -> None:
    """A pooler may be switched to shared sessions under running services, which then use each other's names."""
    database.execute("CREATE TABLE seen (name text, statement text)")
    for xid in "ab":
        service = database.service()
        look = {"add": "INSERT INTO seen SELECT name, statement FROM pg_prepared_statements"}
        assert service.prepare(xid, {"add": f"SELECT '{xid}'"}, look).vote == "yes"
        service.commit(xid)
    assert database.execute("SELECT DISTINCT count(DISTINCT statement) FROM seen GROUP BY name") == [(1,)]
