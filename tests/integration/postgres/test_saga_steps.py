"""Steps of sagas: their results, what undoes them, and what makes sure that they never happen."""

import json
import subprocess

import pytest
from branch_process import at_gate, closed_gate, exchange
from stack import program, wait_until

ADD = "INSERT INTO item VALUES ('a', 1)"
REMOVE = "DELETE FROM item WHERE name = 'a'"
ASKS = {"Concordat-Results": "1"}


def act(service, xid, *steps, branch=0, headers=None, **payload):
    return service.operation("commit-one-phase", xid, branch, headers=headers, payload={"steps": list(steps), **payload})


def undo(service, xid, *steps, result=None, branch=32768):
    payload = {"compensates": "a", "branch": 0, "payload": {"steps": list(steps)}, "result": result}
    return service.operation("commit-one-phase", xid, branch, payload=payload)


def test_a_step_answers_the_same_whenever_it_is_asked(database):
    """The result is as durable as the work, and only those hear of it who understand it."""
    service = database.service()
    assert act(service, "x", ADD, result='{"booking": 9}', headers=ASKS).body["result"] == {"booking": 9}
    service.kill()
    service.start()
    assert act(service, "x", ADD, headers=ASKS).body["result"] == {"booking": 9}
    assert service.operation("seal", "x", headers=ASKS).body["result"] == {"booking": 9}
    assert "result" not in act(service, "x", ADD).body
    assert database.count() == 1


@pytest.mark.parametrize("result", ["{", "1 2", '"' + 16384 * "x" + '"'], ids=["broken", "two", "long"])
def test_what_is_no_result_refuses_the_step(database, result):
    """It would make each answer unreadable, and the step would be repeated for ever."""
    service = database.service()
    refused = act(service, "x", ADD, headers=ASKS, result=result)
    assert (refused.outcome, refused.reason) == ("aborted", "the result of the work is not JSON text of at most 16 KiB")
    assert database.count() == 0


def test_a_sealed_step_never_happens(database, pool):
    """The tombstone refuses the late call, with the reason that it was given; who is at work is waited for."""
    service = database.service()
    assert service.operation("seal", "x", reason="settled").outcome == "aborted"
    late = act(service, "x", ADD)
    assert (late.outcome, late.reason, database.count()) == ("aborted", "settled", 0)
    assert service.operation("seal", "x").reason == "settled"
    with closed_gate(database) as gate:
        working = pool.submit(act, service, "y", gate, ADD)
        wait_until(lambda: at_gate(database), "the step is at work")
        assert service.operation("seal", "y").status == 503
    assert working.result().outcome == "committed"
    assert service.until_done(lambda: service.operation("seal", "y")).outcome == "committed"


def test_two_deliveries_refuse_for_one_reason(database, pool):
    """Their coordinators differ: one that heard "retryable" would begin a run that the other never closes."""
    faster = ("BEGIN; SELECT pg_advisory_xact_lock(hashtextextended('concordat:x:0', 0)); "
              "INSERT INTO concordat_outcome VALUES ('x', 0, 'aborted', 'the first reason'); COMMIT")
    service = database.service()
    with closed_gate(database) as gate:
        refused = pool.submit(act, service, "x", gate, {"throw": "the second reason"})
        wait_until(lambda: at_gate(database), "the step is at work")
        other = pool.submit(database.execute, faster)
        wait_until(lambda: database.execute("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted") == [(1,)],
                   "the faster one waits for it")
    other.result()
    assert (refused.result().outcome, refused.result().reason) == ("aborted", "the first reason")


def test_an_undo_is_written_down_with_the_step(database):
    """Both in one local transaction, once; and whoever asks for the step again hears that it is undone."""
    service = database.service(undo="true")
    act(service, "x", ADD, result="7")
    for _ in range(2):
        assert undo(service, "x", REMOVE, result=7).outcome == "committed"
    assert database.execute("SELECT * FROM item") == [("undone", 7)]
    again = act(service, "x", ADD)
    assert (again.outcome, again.reason, database.count()) == ("aborted", "undone", 0)


def test_an_undo_that_is_reserved_first(database):
    """It takes effect when it is confirmed, and so does the word about its step."""
    service = database.service(style="reservation")
    act(service, "x", ADD)
    assert undo(service, "x", result="7").outcome == "committed"
    assert act(service, "x", ADD).reason == "undone"


@pytest.mark.parametrize("style", ["prepared", "reservation"])
def test_a_service_refuses_an_undo_until_it_has_the_function(database, style):
    """The work would do the step once more. A reservation's undo is not confirmed."""
    service = database.service(style=style, undo="none")
    act(service, "x", ADD)
    assert undo(service, "x", ADD).reason == "this service has no undo: give it an undo handler"
    assert database.count() == 1
    service = database.service(style=style, undo="true")
    payload = {"compensates": "a", "branch": 0, "payload": {"steps": [REMOVE]}, "result": 7, "confirm": [ADD]}
    assert service.operation("commit-one-phase", "x", 32768 + 64, payload=payload).outcome == "committed"
    assert (database.execute("SELECT * FROM item"), act(service, "x", ADD).reason) == ([("undone", 7)], "undone")


def test_an_undo_that_fails_leaves_the_step(database):
    """It is asked again under another number, and then succeeds."""
    service = database.service(undo="true")
    act(service, "x", ADD, result="7")
    refused = undo(service, "x", "SELECT 1 / 0", result=7)
    assert (refused.outcome, refused.reason) == ("aborted", "SQLSTATE 22012: division by zero")
    assert act(service, "x", ADD).outcome == "committed"
    assert undo(service, "x", REMOVE, result=7, branch=32768 + 64).outcome == "committed"
    assert (database.count(), act(service, "x", ADD).reason) == (0, "undone")


@pytest.mark.parametrize("style", ["prepared", "reservation"])
def test_the_work_knows_that_it_is_a_step(database, style):
    """What it publishes as one goes out although the saga may abort. A branch on hold waits for the decision, as all others do."""
    service = database.service(style=style)
    note = {"if_step": "INSERT INTO item VALUES ('step', 1)"}
    assert act(service, "x", note).outcome == "committed"
    assert service.operation("prepare", "y", headers=ASKS, payload={"steps": [note]}).vote == "yes"
    service.commit("y")
    assert database.count("step") == 0
    assert act(service, "z", note, headers=ASKS).outcome == "committed"
    assert database.count("step") == 1
    orders = [{"operation": "commit-one-phase", "epoch": 1, "attempt": 1, "xid": xid, "branch": 0, "payload": {"steps": [note]}} for xid in "ab"]
    exchange(service.port, "POST", "/v1/branches:batch", {"operations": orders}, ASKS)
    assert database.count("step") == 3


def test_a_reservation_that_gives_a_result_is_refused(database):
    """Nothing keeps it until the step is confirmed: the undo would get another one."""
    service = database.service(style="reservation")
    refused = act(service, "x", ADD, result="7", headers=ASKS)
    assert (refused.outcome, refused.reason) == ("aborted", "a reservation gives no result; a PostgresResource keeps those of steps")
    assert act(service, "y", ADD, result="7").outcome == "committed"  # nobody asks for it
    assert database.count() == 1


@pytest.mark.parametrize(("steps", "heard"), [
    ([ADD], "yes"),
    ([{"add": REMOVE}, {"require": REMOVE, "reason": "out of stock"}], "no out of stock"),
    ([{"run": "SELECT 1 / 0"}], "no SQLSTATE 22012: division by zero"),
    ([{"throw": "closed\ncard 4111"}], "no closed"),
])
def test_a_service_tests_its_work_alone(database, steps, heard):
    """It sees the vote that a coordinator would hear, and a transaction that it rolls back."""
    done = subprocess.run([program("branch_service"), "--database", database.url, "--try", json.dumps({"steps": steps})],
                          capture_output=True, text=True, timeout=60, check=True)
    assert (done.stdout.strip(), database.count()) == (heard, 0)
