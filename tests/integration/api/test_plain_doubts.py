"""What operators and services say about plain steps that the coordinators have given up."""

import json

import pytest
from plain_stage import NEITHER, answer_when_quiet, begin, ended, functions, in_doubt, services, step, until
from stack import wait_until


@pytest.fixture
def make_service(node):
    with services(node) as make:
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
