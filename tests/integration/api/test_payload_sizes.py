"""With a raised api.body_limit, a node takes each payload that fits into a call, and refuses a larger one at once."""

import pytest
from api_client import Api
from fake_participant import answer
from plain_service import PlainService
from stack import Cluster, register_participant

CALL = 1 << 20  # what each library accepts
ROOM = 1020 << 10
RESULT = 16 << 10


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(1, tmp_path_factory.mktemp("large"), {"api.body_limit": "4MiB"}) as one:
        one.start()
        yield one


@pytest.fixture
def api(cluster, specification):
    return Api(cluster.urls[0], specification)


def text(size):
    """A value whose JSON has this size."""
    return "x" * (size - 2)


def work(participant, size, **members):
    return {"participant": participant.name, "payload": text(size), **members}


def saga(*steps):
    return {"protocol": "saga", "steps": [{"name": f"s{number}", **step} for number, step in enumerate(steps)]}


def refusal(api, body, method="POST", path="/v1/transactions"):
    return api.problem(method, path, 400, "invalid-request", body)["detail"]


def test_the_payload_of_a_branch(api, make_participant, xid):
    one = make_participant()
    assert api("POST", "/v1/transactions", {"branches": [work(one, ROOM)] * 2}).json["outcome"] == "committed"
    assert ROOM < max(len(call.raw) for call in one.calls) <= CALL
    assert f"room for {ROOM}" in refusal(api, {"branches": [work(one, ROOM + 1)]})
    api("PUT", f"/v1/transactions/{xid}", {"mode": "interactive"})
    assert f"room for {ROOM}" in refusal(api, work(one, ROOM + 1), path=f"/v1/transactions/{xid}/branches")


def test_a_step_leaves_room_for_the_results_that_it_uses(api, make_participant):
    one = make_participant()
    one.script("commit-one-phase", answer(200, outcome="committed", result=text(RESULT)))
    earlier = [work(one, 2, compensation=None, after=[], name=f"{number:032}") for number in range(63)]
    room, last = ROOM - 63 * RESULT, {"pivot": True, "uses": [step["name"] for step in earlier]}
    assert api("POST", "/v1/transactions", saga(*earlier, work(one, room, **last))).json["outcome"] == "committed"
    assert ROOM < max(len(call.raw) for call in one.calls) <= CALL
    assert f"room for {room}" in refusal(api, saga(*earlier, work(one, room + 1, **last)))


def test_an_undo_leaves_room_for_the_result_of_its_step(api, make_participant):
    one, room = make_participant(), ROOM - RESULT
    assert api("POST", "/v1/transactions", saga(work(one, room, compensation={}))).json["outcome"] == "committed"
    for step in (work(one, room + 1, compensation={}), work(one, 2, compensation={"payload": text(room + 1)})):
        assert f"room for {room}" in refusal(api, saga(step))


def test_an_external_api_has_its_own_limits(api, cluster):
    with PlainService() as archive:
        archive.name = "archive"
        register_participant(cluster, archive.name, archive.url, plain={"do": {"path": "/do"}})
        step = {"participant": archive.name, "payload": {"order": "1", "scan": text(2 * CALL)}, "pivot": True}
        assert api("POST", "/v1/transactions", saga(step)).json["outcome"] == "committed"
