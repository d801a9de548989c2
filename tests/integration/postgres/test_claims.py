"""Claims of branches that run at the same time, and the question which prepared branches block others."""

import json
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from sql_service import Calls
from stack import wait_until


def test_serializable_branches_do_not_conflict_with_each_other(calls, database):
    for in_one_phase in (False, True):
        other = Calls(database.url)
        pair = {f"a-{in_one_phase}": calls, f"b-{in_one_phase}": other}
        with other.connection:
            for one in pair.values():
                one.connection.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
            endings = {xid: one.call("claim", xid, 0, in_one_phase) for xid, one in pair.items()}
            try:
                for xid, one in pair.items():
                    one.connection.execute(endings[xid])
                    if in_one_phase:
                        one.call("leave", xid, 0)
                for xid, one in pair.items():
                    one.connection.execute("COMMIT")
                    assert json.loads(one.finish("commit", xid, 0))["outcome"] == "committed"
            except psycopg.errors.SerializationFailure as error:
                raise AssertionError(in_one_phase) from error


def test_a_step_claims_only_a_new_branch_at_each_level(calls):
    calls.call("serve", "seal", "ended", 0)
    calls.connection.execute("INSERT INTO concordat_branch (xid, branch, reserved) VALUES ('reserved', 0, true)")
    for level in ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"):
        for xid in ("ended", "reserved", "new"):
            with calls.connection.transaction(force_rollback=True):
                calls.connection.execute(f"SET TRANSACTION ISOLATION LEVEL {level}")
                assert bool(calls.call("claim", xid, 0, True)) == (xid == "new"), (level, xid)


def test_without_a_claim_the_server_skips_the_work_of_its_pipeline(calls, database):
    calls.call("serve", "seal", "ended", 0)
    with pytest.raises(psycopg.errors.ObjectInUse):
        calls.connection.execute(
            "SELECT coalesce(concordat_claim('ended', 0), concordat_refuse_claim()); INSERT INTO item VALUES ('a', 1)"
        )
    assert database.count() == 0


@pytest.mark.parametrize(
    ("hold", "wait"),
    [
        ("UPDATE item SET name = name", "UPDATE item SET name = name"),
        ("SAVEPOINT inner_one; UPDATE item SET name = name", "SELECT FROM item FOR SHARE"),
        ("SELECT pg_advisory_xact_lock(7)", "SELECT pg_advisory_xact_lock_shared(7)"),
        ("LOCK item IN SHARE MODE", "DELETE FROM item"),
    ],
    ids=["row", "savepoint", "advisory", "table"],
)
def test_blockers_are_the_prepared_transactions_that_others_wait_for(calls, database, hold, wait):
    database.execute("INSERT INTO item VALUES ('a', 1)")
    for xid, step in (("holder", hold), ("bystander", "SELECT pg_advisory_xact_lock(8)")):
        calls.work("prepare", xid, 3, {"steps": [step], "vote": "yes"})
    assert calls.call("blockers") == "[]"
    with ThreadPoolExecutor() as threads, psycopg.connect(database.url, autocommit=True) as waiter:
        waiting = threads.submit(waiter.execute, wait)
        try:
            wait_until(lambda: calls.call("blockers") == '["holder"]', "the holder is the only blocker")
        finally:
            calls.finish("abort", "holder", 3)
        waiting.result()
    assert calls.call("blockers") == "[]"
    calls.finish("abort", "bystander", 3)
