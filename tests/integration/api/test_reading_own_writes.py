"""By default, a client hears "committed" only when the participants have committed too, or after 3 s."""

import json

import pytest
from api_client import Api, transaction
from checks import concordat
from fake_participant import DEFAULTS, FakeParticipant, answer
from installation import Installation, stem_for
from stack import register_participant

BUSY = answer(503, retry_after_ms=200)


@pytest.fixture
def slow(make_participant):
    """A participant that puts off its first commit and its first abort."""
    one = make_participant()
    for operation in ("commit", "abort"):
        one.script(operation, BUSY, DEFAULTS[operation])
    return one


def step(name, participant, **members):
    return {"name": name, "participant": participant.name, "payload": {}, **members}


def phases(got):
    return [branch["phase"] for branch in got.json["branches"]]


@pytest.mark.parametrize("members", [{}, {"protocol": "3pc"}, {"wait_for": None}])
def test_a_submission_waits_for_the_commits(api, slow, make_participant, members):
    got = api("POST", "/v1/transactions", transaction(slow, make_participant(), **members))
    assert (got.status, got.json["state"]) == (200, "committed")
    assert "idempotency-replayed" not in got.headers


def test_a_retry_waits_for_the_commits(api, slow, make_participant, xid):
    body = transaction(slow, make_participant())
    api("PUT", f"/v1/transactions/{xid}", body, {"Prefer": "respond-async"})
    got = api("PUT", f"/v1/transactions/{xid}", body)
    assert (got.json["state"], got.headers["idempotency-replayed"]) == ("committed", "true")


def test_an_interactive_commit_waits_for_the_commits(api, slow, make_participant, xid):
    path = f"/v1/transactions/{xid}"
    api("PUT", path, transaction(slow, make_participant(), mode="interactive"))
    assert api("POST", f"{path}/commit").json["state"] == "committed"


def test_a_saga_waits_for_its_held_steps_and_not_for_those_after_the_pivot(api, slow, make_participant, xid):
    other = make_participant()
    steps = [step("stock", slow, hold=True), step("pay", other, pivot=True), step("mail", other, delay="1s")]
    got = api("PUT", f"/v1/transactions/{xid}", {"protocol": "saga", "steps": steps})
    assert (got.status, phases(got)) == (200, ["committed", "done", "enlisted"])


def test_a_follower_and_another_shard_wait_for_the_commits(tmp_path, three_nodes, specification):
    with FakeParticipant() as stock, Installation(tmp_path, names="ab") as shards:
        stock.name = "own-writes"
        for cluster in (three_nodes, shards["a"]):
            register_participant(cluster, stock.name, stock.url)
        shards.add("b")
        for url in (three_nodes.follower().url, shards.url("a")):
            stock.script("commit", BUSY, DEFAULTS["commit"])
            got = Api(url, specification)("PUT", f"/v1/transactions/{stem_for('ba')}", transaction(stock, stock))
            assert got.json["state"] == "committed"


def test_the_command_line_waits_for_the_commits(api, slow, make_participant):
    branches = ("--branch", f"{slow.name}=1", "--branch", f"{make_participant().name}=1")
    assert (
        json.loads(concordat([api.url], "--output", "json", "txn", "submit", *branches).stdout)["state"] == "committed"
    )


def test_the_decision_is_the_answer_if_a_participant_is_away(api, make_participant, xid):
    away = make_participant()
    away.script("commit", BUSY)
    got = api("PUT", f"/v1/transactions/{xid}", transaction(away, make_participant()), timeout=20)
    assert (got.status, got.json["outcome"], got.json["state"]) == (200, "committed", "committing")
    assert got.json["branches"][0]["attempts"] > 1


@pytest.mark.parametrize(("members", "headers"), [({"wait_for": "decision"}, {}), ({}, {"Prefer": "wait=10"})])
def test_a_request_that_says_how_to_wait_gets_the_decision(api, slow, make_participant, xid, members, headers):
    got = api("PUT", f"/v1/transactions/{xid}", transaction(slow, make_participant(), **members), headers)
    assert (got.status, got.json["state"]) == (200, "committing")


def test_an_abort_is_answered_at_once(api, slow, make_participant, xid):
    refusing = make_participant()
    refusing.script("prepare", BUSY, answer(200, vote="no", reason="sold out"))
    assert api("PUT", f"/v1/transactions/{xid}", transaction(slow, refusing)).json["state"] == "aborting"
