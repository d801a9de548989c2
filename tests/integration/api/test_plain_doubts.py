"""What operators and services say about plain steps that the coordinators have given up."""

import json

import pytest
from plain_stage import ASK, KEY, NEITHER, answer_when_quiet, begin, ended, functions, in_doubt, services, step, until
from stack import wait_until


@pytest.fixture
def make_service(cluster):
    with services(cluster) as make:
        yield make


def test_a_result_that_the_undo_cannot_use_is_refused(api, make_service, xid):
    plain = functions(NEITHER, result={"id": {"$": "/body/id"}})
    plain["undo"]["path"] = "/undo/{/result/id}"
    cards, rooms = make_service(plain), make_service(functions(NEITHER))
    cards.script("silent")
    rooms.script("silent")
    begin(api, xid, step(cards), step(rooms, "room"))
    in_doubt(api, xid)
    path, answer = f"/v1/transactions/{xid}/answer", {"step": "pay", "done": True, "reason": "books"}
    wrong = api.problem("POST", path, 409, "nothing-to-settle", {**answer, "result": {"ID": 1}})
    assert "finds nothing at /result/id" in wrong["detail"]
    for _ in range(2):
        assert api("POST", path, {**answer, "result": {"id": 1}}).status == 200
    other = api.problem("POST", path, 409, "nothing-to-settle", {**answer, "result": {"id": 2}})
    assert "cannot be changed" in other["detail"]
    in_doubt(api, xid)
    assert api("POST", path, {**answer, "step": "room"}).status == 200
    assert ended(api, xid)["outcome"] == "committed"


def waiting_for_hook(api, cluster, make_service, xid, **members):
    """Aborts a saga whose only step is accepted. Returns the path of its hook."""
    approvals = make_service({"hooks_url": cluster.urls[0], **functions(NEITHER, answers={"202": "wait"})})
    approvals.script(202)
    begin(api, xid, step(approvals, "approve", **members))
    until(api, xid, lambda saga: any(event["event"] == "step_accepted" for event in saga["timeline"]))
    assert api("POST", f"/v1/transactions/{xid}/abort", {}).status == 200
    return approvals.calls[0].headers["concordat-hook"].removeprefix(cluster.urls[0])


def alarms_about(cluster, xid):
    lines = cluster.nodes[0].log.read_text().splitlines()
    return [json.loads(line) for line in lines if '"saga_alarm"' in line and f'"{xid}"' in line]


def test_a_hook_that_contradicts_an_operator_is_logged(api, cluster, make_service, xid):
    hook = waiting_for_hook(api, cluster, make_service, xid)
    answer_when_quiet(api, xid, step="approve", done=False)
    ended(api, xid)
    api.problem("POST", hook, 409, "nothing-to-settle", {"done": True})
    [alarm] = wait_until(lambda: alarms_about(cluster, xid), "the node logs the alarm")
    assert alarm["step"] == "approve"


def test_an_approval_without_an_undo_is_not_awaited_and_may_come_late(api, cluster, make_service, xid):
    hook = waiting_for_hook(api, cluster, make_service, xid, compensation=None)
    assert ended(api, xid)["outcome"] == "aborted"
    assert api("POST", hook, {"done": True}).status == 200


def test_a_step_that_may_have_begun_a_job_is_settled_only_by_force(api, cluster, make_service, xid):
    films = make_service({"hooks_url": cluster.urls[0], **functions(NEITHER, answers={"202": "wait"})})
    films.script("silent")
    begin(api, xid, step(films))
    in_doubt(api, xid)
    path, settlement = f"/v1/transactions/{xid}/settle", {"step": "pay", "reason": "by hand"}
    wait_until(
        lambda: "may still run" in api.problem("POST", path, 409, "nothing-to-settle", settlement)["detail"],
        "no call can arrive any more",
    )
    assert api("POST", path, {**settlement, "force": True}).status == 200


def test_force_is_not_advised_while_a_call_may_still_arrive(api, cluster, make_service, xid):
    films = make_service({"hooks_url": cluster.urls[0], **functions(NEITHER, lingers="1h", answers={"202": "wait"})})
    films.script("silent")
    begin(api, xid, step(films))
    in_doubt(api, xid)
    path, settlement = f"/v1/transactions/{xid}/settle", {"step": "pay", "reason": "by hand"}
    assert "may still arrive" in api.problem("POST", path, 409, "nothing-to-settle", settlement)["detail"]
    assert api("POST", path, {**settlement, "force": True}).status == 200


@pytest.mark.parametrize("promise", [ASK, ASK | KEY, NEITHER], ids=["ask", "both", "neither"])
def test_an_unlisted_202_leads_to_no_question_and_no_second_call(api, make_service, xid, promise):
    bookings = make_service(functions(promise))
    bookings.script((202, {}, {}))
    begin(api, xid, step(bookings))
    saga = until(api, xid, lambda saga: "outcome" in saga or saga["branches"][0]["phase"] == "in_doubt")
    assert (saga.get("outcome"), len(bookings.calls)) == (None, 1)
    assert '{"202": "wait"}' in saga["branches"][0]["last_error"]
    path, reason = f"/v1/transactions/{xid}", {"step": "pay", "reason": "books"}
    assert "works on" in api.problem("POST", f"{path}/settle", 409, "nothing-to-settle", reason)["detail"]
    assert api("POST", f"{path}/answer", {**reason, "done": True}).status == 200
    assert ended(api, xid)["outcome"] == "committed"
