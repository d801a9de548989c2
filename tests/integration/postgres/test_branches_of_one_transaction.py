"""Two branches of one transaction in one database: the second may need what the first holds until both are decided."""

from __future__ import annotations

import pytest
from branch_process import Database

pytestmark = pytest.mark.both_routes

PREPARATION = "CREATE TABLE seat (id int PRIMARY KEY, who text); INSERT INTO seat VALUES (1), (2)"
TAKE = "UPDATE seat SET who = 'a' WHERE id = 1"

# What the first branch does, and what the second one waits for.
NEEDS = {
    "row": (TAKE, TAKE),
    "key": ("INSERT INTO seat VALUES (3)", "INSERT INTO seat VALUES (3)"),
    "session's own lock": ("SELECT pg_advisory_xact_lock(7)", "SELECT pg_advisory_xact_lock(7)"),
    "table": (TAKE, "LOCK TABLE seat"),
}


@pytest.mark.parametrize("way", ["add", "libpqxx"])
@pytest.mark.parametrize("needs", NEEDS)
def test_the_second_one_says_that_it_waits_in_vain(database: Database, needs: str, way: str) -> None:
    """It may not ask clients to repeat the transaction, nor coordinators to order others: neither helps."""
    database.execute(PREPARATION)
    service = database.service(lock_timeout_ms=1000)
    first, second = NEEDS[needs]
    assert service.prepare("x", first, branch=1).vote == "yes"
    refused = service.prepare("x", second if way == "libpqxx" else {"add": second}, branch=12)
    assert refused.vote == "no"
    assert refused.reason.startswith("another branch of this transaction, concordat:x:1, holds a row or lock that this one needs"), refused
    assert service.prepare("x", second, branch=12).reason == refused.reason


def test_others_that_want_the_row_are_told_to_come_again(database: Database) -> None:
    """They wait behind the same branch, and get the row when it has ended."""
    database.execute(PREPARATION)
    service = database.service(lock_timeout_ms=500)
    assert service.prepare("x", TAKE).vote == "yes"
    assert service.prepare("x2", {"add": TAKE}).reason.startswith("retryable: SQLSTATE 55P03")


def test_a_branch_that_waits_for_another_transaction_may_be_repeated(database: Database) -> None:
    """Though one of its own transaction is prepared there."""
    database.execute(PREPARATION)
    service = database.service(lock_timeout_ms=500)
    assert service.prepare("x", "UPDATE seat SET who = 'a' WHERE id = 2", branch=1).vote == "yes"
    assert service.prepare("other", TAKE).vote == "yes"
    assert service.prepare("x", {"add": TAKE}, branch=2).reason.startswith("retryable: SQLSTATE 55P03")
