"""What recovery finds and ends without a coordinator, and what it forgets."""

import json

import pytest
from branch_process import exchange
from sql_service import Calls
from stack import wait_until
from test_functions import apply, order, said

CONFIRM = {"confirm": ["INSERT INTO later VALUES (1)"]}


@pytest.mark.parametrize("reserves", [False, True])
def test_branches_that_wait_hide_no_other(database, calls, reserves):
    for xid in "abcdef":
        if reserves:
            database.execute(f"INSERT INTO concordat_branch (xid, branch, reserved) VALUES ('{xid}', 0, true)")
        else:
            calls.prepare(xid, 0, order())
    arguments = ("reservations_in_doubt", "[]", 0, 3) if reserves else ("in_doubt", 0, 3)
    lists = [[one["xid"] for one in json.loads(calls.call(*arguments))] for _ in range(60)]
    assert all(len(one) == 3 and one == sorted(one) and one[0] == "a" for one in lists)
    assert set().union(*lists) == set("abcdef")


def test_recovery_confirms_a_reserved_step(database):
    service = database.service(style="reservation", interval_ms=50, grace_ms=50)
    assert service.operation("commit-one-phase", "x", payload=CONFIRM).status == 500
    assert service.operation("seal", "x").status == 503
    database.execute("CREATE TABLE later (a int)")
    wait_until(lambda: database.execute("TABLE later") == [(1,)], "the step is confirmed")
    assert (service.until_done(lambda: service.operation("seal", "x")).outcome, database.alarms()) == ("committed", [])


def test_a_step_that_0_5_0_has_reserved_is_confirmed(database, calls):
    context = '{"operation":"prepare","epoch":0,"attempt":0,"protocol":"2pc","participant":"seats"}'
    row = f"'x', 0, 1, '{context}', true, '{json.dumps(CONFIRM)}'"
    database.execute(f"INSERT INTO concordat_branch (xid, branch, epoch, context, reserved, payload) VALUES ({row})")
    database.execute("CREATE TABLE later (a int)")
    call = '{"operation": "commit-one-phase", "epoch": 1}'
    assert said(calls.call("enter_reservation", "x", 0, call, json.dumps(CONFIRM)))[1] == "yes"
    answer = database.service(style="reservation").operation("commit-one-phase", "x", payload=CONFIRM)
    assert (answer.outcome, database.execute("TABLE later")) == ("committed", [(1,)])


def test_a_reservation_that_only_reads_can_be_sealed(database):
    service = database.service(style="reservation")
    assert service.operation("commit-one-phase", "x", payload={"vote": "read_only"}).outcome == "committed"
    assert service.operation("seal", "x").outcome == "committed"


def test_the_sdk_keeps_outcomes_after_a_leap_of_the_clock(database):
    old = "now() - interval '31 days'"
    database.execute(f"INSERT INTO concordat_outcome VALUES ('x', 0, 'committed', '', {old})")
    database.execute(f"INSERT INTO concordat_branch (xid, branch, created_at) VALUES ('x', 0, {old})")
    database.service(interval_ms=5)
    wait_until(lambda: not database.execute("TABLE concordat_branch"), "the service has deleted old rows")
    assert database.execute("SELECT xid FROM concordat_outcome") == [("x",)]


def test_the_sdk_takes_the_prefix_of_the_database(database):
    running = database.service()
    assert apply(database.url, "--gid-prefix", "test").returncode == 0
    wait_until(lambda: "gid prefix test" in exchange(running.port, "GET", "/readyz").text, "the replica is unready")
    calls = Calls(database.url)
    with calls.connection:
        assert said(calls.prepare("x", 0, order()))[1] == "yes"
    assert (database.service().commit("x").outcome, database.count(), database.alarms()) == ("committed", 1, [])

    assert running.prepare("left", "SELECT 1").vote == "yes"
    assert database.service().commit("left").outcome == "committed"
