"""Tokens of locks that a database compares: who has lost the lock writes nothing more."""

from __future__ import annotations

import psycopg
import pytest
from branch_process import Answer, BranchService, Database
from stack import wait_until
from test_sessions import STYLES


def write(service: BranchService, xid: str, token: int, branch: int = 0, lock: str = "invoices") -> Answer:
    return service.prepare(xid, {"fence": lock, "token": token}, "INSERT INTO item VALUES ('a', 1)", branch=branch)


def is_waiting(database: Database) -> bool:
    return database.execute("SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query LIKE '%concordat_fence%'")[0][0]


@pytest.mark.parametrize("style", STYLES)
def test_an_older_holder_is_refused(database: Database, style: str) -> None:
    service = database.service(style=style, connections=2)
    assert write(service, "x", 1_767_168_000_000_007).vote == "yes"
    assert service.commit("x").status == 200
    late = write(service, "y", 1_767_168_000_000_006)
    assert late.vote == "no"
    assert late.reason == ("SQLSTATE LK409: the lock invoices has been lost: its token is 1767168000000007 now, and yours 1767168000000006")
    assert write(service, "z", 1, lock="reports").vote == "yes"
    assert database.count() == (1 if style == "prepared" else 2)


def test_branches_of_one_holder_pass_side_by_side(database: Database) -> None:
    """Also those of one transaction, which end together: a wait would last until its time-out."""
    service = database.service(lock_timeout_ms=60_000)
    for branch in range(3):
        assert write(service, "x", 7, branch).vote == "yes"
    assert len(database.prepared()) == 3
    for branch in range(3):
        assert service.commit("x", branch).status == 200
    assert database.count() == 3


def test_a_newer_holder_waits_for_what_the_older_one_has_prepared(database: Database, pool) -> None:
    """From its first write on the older one gets nothing more, whatever becomes of that write."""
    service = database.service(lock_timeout_ms=60_000)
    assert write(service, "older", 7).vote == "yes"
    newer = pool.submit(write, service, "newer", 8)
    wait_until(lambda: is_waiting(database), "a holder that waits")
    assert not newer.done()
    assert service.commit("older").status == 200
    assert newer.result().vote == "yes"
    assert service.abort("newer").status == 200
    assert write(service, "late", 7).reason.startswith("SQLSTATE LK409")
    assert database.count() == 1


def test_a_wait_ends_with_a_no_that_may_be_repeated(database: Database) -> None:
    service = database.service(lock_timeout_ms=50)
    assert write(service, "older", 7).vote == "yes"
    assert write(service, "newer", 8).reason.startswith("retryable: SQLSTATE 55P03")


def test_a_stricter_isolation_refuses_the_first_branch_at_most(database: Database) -> None:
    """It sees the database as it was before its holder was known there."""
    service = database.service(isolation="serializable")
    first = write(service, "x", 7)
    assert first.reason.startswith("retryable: SQLSTATE 40001"), first
    assert write(service, "y", 7).vote == "yes"
    assert write(service, "z", 6).reason.startswith("SQLSTATE LK409")


def test_in_plain_sql(database: Database) -> None:
    """Two calls, for services without the SDK, and a word to those who forget the first."""
    with psycopg.connect(database.url, autocommit=True) as session:
        with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="no transaction has raised the token of the lock invoices to 7"):
            session.execute("SELECT concordat_fenced('invoices', 7)")
        session.execute("SELECT concordat_fence('invoices', 7)")
        with session.transaction():
            session.execute("SELECT concordat_fenced('invoices', 7)")
        for call in ("concordat_fence", "concordat_fenced"):
            with pytest.raises(psycopg.DatabaseError) as refused:
                session.execute(f"SELECT {call}('invoices', 6)")
            assert refused.value.sqlstate == "LK409"
