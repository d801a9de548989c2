"""concordat_enter_all() records new branches as concordat_enter() does, and leaves all others to that function."""

import json

import pytest
from sql_service import Calls

CALL = json.dumps({"operation": "prepare", "epoch": 5, "capability": "4f2a"})


@pytest.fixture
def calls(database):
    calls = Calls(database.url)
    with calls.connection:
        yield calls


def enter_all(calls, *arguments):
    return sorted(json.loads(calls.call("enter_all", json.dumps(arguments))))


def record(calls, xid):
    row = calls.one("SELECT to_jsonb(b) - 'xid' - 'created_at' FROM concordat_branch b WHERE xid = %s", xid)
    return row | {"context": json.loads(row["context"] or "null")}


@pytest.mark.parametrize("work", [None, "0d91347dbb9845f5"])
@pytest.mark.parametrize("payload", ['{"sku": "l\'ämp"}', r'"\u0000"', "null"])
def test_both_functions_write_the_same_record(calls, payload, work):
    assert calls.call("enter", "alone", 3, CALL, payload, work) is None
    assert enter_all(calls, ["first", 3, CALL, payload, work], ["second", 3, CALL, "1", None]) == [0, 1]
    assert record(calls, "first") == record(calls, "alone") != record(calls, "second")


def test_a_known_branch_stays_as_it_is(calls):
    calls.call("enter", "known", 0, CALL, "1", None)
    calls.finish("abort", "aborted", 0)
    before = record(calls, "known")
    later = json.dumps({"operation": "prepare", "epoch": 6})
    assert enter_all(calls, *([xid, 0, later, "2", None] for xid in ("known", "new", "aborted"))) == [1]
    assert record(calls, "known") == before
    assert enter_all(calls, ["known", 0, later, "2", None]) == []


def test_only_the_first_of_two_calls_for_a_branch_may_begin(calls):
    assert enter_all(calls, ["x", 0, CALL, "2", None], ["x", 0, CALL, "1", None], ["x", 1, CALL, "1", None]) == [0, 2]
    assert calls.call("enter", "x", 0, CALL, "2", None) is None
    assert json.loads(calls.call("enter", "x", 0, CALL, "1", None))["vote"] == "no"
