"""A timeline keeps its milestones, and claims nothing that the leader does not know."""

from itertools import groupby

import pytest
from api_client import Api
from checks import concordat
from fake_participant import answer
from stack import Cluster, wait_until

DONE = answer(200, outcome="committed")
REFUSED = answer(200, outcome="aborted", reason="closed")
HURRIED = {
    "transactions.retry_initial": "1ms",
    "transactions.retry_cap": "2ms",
    "participants.breaker_failures": "1000000",
}


@pytest.fixture
def own(tmp_path):
    with Cluster(1, tmp_path, HURRIED) as cluster:
        cluster.start()
        yield cluster


def begin_saga(api, *participants):
    steps = [
        {"name": f"step-{at}", "participant": one.name, "payload": {}, "compensation": {}}
        for at, one in enumerate(participants)
    ]
    api(
        "PUT",
        "/v1/transactions/trip",
        {"protocol": "saga", "timeout": "10m", "steps": steps},
        {"Prefer": "respond-async"},
    )


def when_it_is(api, state):
    return wait_until(
        lambda: (saga := api("GET", "/v1/transactions/trip").json)["state"] == state and saga, f"the saga is {state}"
    )


@pytest.mark.parametrize("errors", [1, 300], ids=["equal", "different"])
def test_hundreds_of_failures_leave_room_for_the_retry_the_undo_and_the_end(
    own, specification, make_participant, errors
):
    api = Api(own.urls[0], specification)
    hotels, cards = make_participant(own), make_participant(own)
    cards.script("commit-one-phase", *(answer(500, reason=f"error {number}") for number in range(errors)))
    begin_saga(api, hotels, cards)
    wait_until(lambda: len(cards.calls) > 300, "the step has failed often")
    api("POST", "/v1/transactions/trip/retry", {"reason": "mended"})
    cards.script("commit-one-phase", REFUSED)
    timeline = when_it_is(api, "aborted")["timeline"]
    names = [
        name
        for name, _ in groupby(
            one["event"] for one in timeline if one["event"] not in ("call_failed", "events_dropped", "turned_back")
        )
    ]
    assert names == ["begun", "step_done", "retry_requested", "step_refused", "decided_abort", "step_undone", "ended"]
    failures = [one for one in timeline if one["event"] == "call_failed"]
    dropped = sum(int(one["detail"]) for one in timeline if one["event"] == "events_dropped")
    assert sum(one.get("count", 1) for one in failures) + dropped == len(cards.calls) - 1
    if errors == 1:
        assert dropped == 0 and failures[0]["at"] < failures[0]["last_at"]
        assert (
            f"{failures[0]['count']} times until {failures[0]['last_at']}"
            in concordat([api.url], "txn", "get", "trip").stdout
        )


def test_a_new_leader_neither_dates_the_decision_nor_counts_earlier_attempts(own, specification, make_participant):
    api = Api(own.urls[0], specification)
    hotels, cards = make_participant(own), make_participant(own)
    hotels.script("commit-one-phase", DONE, answer(500))
    cards.script("commit-one-phase", REFUSED)
    begin_saga(api, hotels, cards)
    before = when_it_is(api, "aborting")
    assert "attempts_incomplete" not in before
    own.nodes[0].terminate()
    own.start()
    after = when_it_is(api, "aborting")
    assert [one["at"] for one in after["timeline"] if one["event"] == "decided_abort"] == [before["decided_at"]]
    assert after["attempts_incomplete"]
    assert "unknown" in concordat([api.url], "txn", "get", "trip").stdout
