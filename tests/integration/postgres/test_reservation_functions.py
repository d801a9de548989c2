"""The SQL functions for reservations: try, confirm and cancel without the C++ SDK."""

import json

import psycopg
import pytest
from sql_service import Calls

PAYLOAD = '{"seats": 2}'


def enter(calls, release_when_begun=False, payload=PAYLOAD):
    call = '{"operation": "prepare", "epoch": 1, "participant": "seats"}'
    return calls.call("enter_reservation", "x", 0, call, payload, release_when_begun)


def run(calls, operation):
    """The payload with which the function ran, or None."""
    with calls.connection.transaction():
        claim = json.loads(calls.call("claim_reservation", operation, "x", 0) or "null")
        if claim is None:
            return None
        calls.connection.execute(claim["ending"])
        calls.call("leave_reservation", operation, "x", 0, PAYLOAD if operation == "prepare" else None)
        return claim["payload"]


def answer(calls, operation, *why):
    body = json.loads(calls.call("answer", operation, "x", 0, *why))
    return body["status"], body.get("vote", body.get("outcome"))


def in_doubt(calls, name="seats"):
    return [one["outcome"] for one in json.loads(calls.call("reservations_in_doubt", json.dumps([name]), 0))]


@pytest.mark.parametrize(("decision", "outcome"), [("commit", "committed"), ("abort", "aborted")])
def test_each_function_runs_once(calls, decision, outcome):
    assert enter(calls) is None
    assert [run(calls, "prepare"), run(calls, "prepare")] == [PAYLOAD, None]
    assert json.loads(enter(calls, payload='{ "seats":2 }'))["vote"] == "yes"
    assert json.loads(enter(calls, payload='{"seats": 3}'))["status"] == 409
    assert (in_doubt(calls), in_doubt(calls, "another")) == ([None], [])
    assert [run(calls, one) for one in (decision, "commit", "abort", "prepare")] == [PAYLOAD, None, None, None]
    assert (answer(calls, decision), in_doubt(calls)) == ((200, outcome), [])


def test_no_other_call_refuses_a_reserved_branch(calls):
    enter(calls)
    run(calls, "prepare")
    assert answer(calls, "prepare", "a second delivery has failed") == (200, "yes")
    assert answer(calls, "abort", "the transaction was aborted") == (503, None)
    assert answer(calls, "commit-one-phase") == (500, None)
    assert json.loads(calls.call("serve", "status", "x", 0))["state"] == "prepared"


@pytest.mark.parametrize("release_when_begun", [False, True])
def test_a_refused_reservation_is_released_only_on_request(calls, release_when_begun):
    assert enter(calls, release_when_begun) is None
    assert run(calls, "commit") is None
    assert answer(calls, "prepare", "sold out") == (200, "no")
    assert in_doubt(calls) == ["aborted"] * release_when_begun
    assert [run(calls, "abort"), run(calls, "abort")] == [PAYLOAD if release_when_begun else None, None]
    assert json.loads(enter(calls, release_when_begun))["reason"] == "sold out"
    assert in_doubt(calls) == []


def test_an_old_snapshot_does_not_reserve_a_sealed_branch(calls, database):
    enter(calls)
    other = Calls(database.url)
    with other.connection, pytest.raises(psycopg.errors.UniqueViolation), calls.connection.transaction():
        calls.connection.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        other.call("serve", "seal", "x", 0)
        run(calls, "prepare")
    assert answer(calls, "prepare") == (200, "no")


def test_a_reserved_branch_takes_no_other_work_and_has_no_outcome(calls):
    enter(calls)
    run(calls, "prepare")
    for in_one_phase in (True, False):
        with calls.connection.transaction():
            assert calls.call("claim", "x", 0, in_one_phase) is None
    assert calls.call("outcomes", '[{"xid": "x", "branch": 0}]') == "[]"


def test_repeated_calls_do_not_fail_a_function_at_repeatable_read(calls, database):
    enter(calls)
    other = Calls(database.url)
    with other.connection, calls.connection.transaction():
        calls.connection.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        assert calls.call("claim_reservation", "prepare", "x", 0)
        assert (json.loads(enter(other))["status"], answer(other, "prepare")) == (503, (503, None))
        calls.call("leave_reservation", "prepare", "x", 0, PAYLOAD)
    assert answer(calls, "prepare") == (200, "yes")
