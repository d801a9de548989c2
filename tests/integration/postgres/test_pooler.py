"""PgBouncer in each of its modes between a service and its database."""

from __future__ import annotations

import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from branch_process import Database
from pgbouncer import PgBouncer
from stack import program

STYLES = ("prepared", "reservation")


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


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("pool_mode", ["transaction", "statement"])
def test_shared_sessions_are_refused_at_start(database: Database, pool_mode: str, style: str) -> None:
    """Some branches would have no time-outs, and some commits might not be durable when they are acknowledged."""
    database.service().stop()
    with PgBouncer(database.cluster, pool_mode) as pooler:
        ended = subprocess.run([program("branch_service"), "--database", pooler.url(database.name), "--schema", "there", "--style", style],
                               capture_output=True, text=True, timeout=60, check=False)
    assert ended.returncode == 1
    assert "it must pool whole sessions (PgBouncer: pool_mode = session)" in ended.stderr


def test_tables_are_not_made_in_shared_sessions(database: Database) -> None:
    """The lock of whoever makes them would stay there, and nobody could make them for as long as the pooler runs."""
    with PgBouncer(database.cluster, "transaction") as pooler:
        for url, answer in ((pooler.url(database.name), "it must pool whole sessions"), (database.url, "")):
            done = subprocess.run([program("concordat"), "schema", "apply", "--database", url], capture_output=True, text=True,
                                  timeout=60, check=False)
            assert (done.returncode != 0, answer in done.stderr) == (bool(answer), True)
    assert database.execute("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'") == [(0,)]


def test_a_name_means_the_same_statement_in_every_session(database: Database) -> None:
    """A pooler may be switched to shared sessions under running services, which then use each other's names."""
    database.execute("CREATE TABLE seen (name text, statement text)")
    for xid in "ab":
        service = database.service()
        look = {"add": "INSERT INTO seen SELECT name, statement FROM pg_prepared_statements"}
        assert service.prepare(xid, {"add": f"SELECT '{xid}'"}, look).vote == "yes"
        service.commit(xid)
    assert database.execute("SELECT DISTINCT count(DISTINCT statement) FROM seen GROUP BY name") == [(1,)]
