"""Transactions that hold locks, over HTTP: who waits, what it sees, and what joins a client's own hold."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest
from fake_participant import answer
from stack import wait_until

READ = {"Prefer": "wait=0"}
LATER, COMMITTED = answer(503, retry_after_ms=300), answer(200, outcome="committed")


@pytest.fixture
def lock(xid):
    return f"customer:{xid}"


def order(*participants, locks, **members):
    return {"branches": [{"participant": one.name, "payload": {}} for one in participants], "locks": locks, **members}


@pytest.mark.parametrize("protocol", ["2pc", "3pc"])
def test_one_after_the_other(api, make_participant, xid, lock, protocol):
    """The second begins when the first one's participants have done what was decided."""
    busy, other = make_participant(), make_participant()
    busy.script("commit", LATER)
    first = api("PUT", f"/v1/transactions/{xid}", order(busy, other, locks=[{"name": lock}], protocol=protocol, wait_for="decision"))
    assert first.json["outcome"] == "committed"
    assert first.json["locks"][0]["name"] == lock
    assert api("GET", f"/v1/locks/{lock}").json["holders"][0]["transaction"] == xid
    with ThreadPoolExecutor() as pool:
        second = pool.submit(api, "PUT", f"/v1/transactions/{xid}-2", order(busy, other, locks=[{"name": lock}], protocol=protocol))
        waits = wait_until(lambda: (got := api("GET", f"/v1/transactions/{xid}-2")).status == 200 and got, "it is known")
        assert waits.json["waits_for_locks"] is True
        busy.script("commit", COMMITTED)
        assert second.result().json["outcome"] == "committed"
    assert busy.of(f"{xid}-2")[0].at > busy.of(xid)[-1].at
    events = [event["event"] for event in api("GET", f"/v1/transactions/{xid}-2").json["timeline"]]
    assert events.index("locked") < events.index("voted_yes")


def test_a_transaction_joins_the_hold_of_its_client(api, make_participant, xid, lock):
    """Who reads, computes and submits needs no second wait, and a late one hears that it is late."""
    one, two = make_participant(), make_participant()
    held = api("POST", "/v1/locks", {"owner": "tester", "claim": f"claim-{xid}"[:64], "locks": [{"name": lock}]}).json
    joined = [{"name": lock, "token": held["locks"][0]["token"]}]
    assert api("PUT", f"/v1/transactions/{xid}", order(one, two, locks=joined)).json["outcome"] == "committed"
    assert api("DELETE", f"/v1/claims/{held['claim']}?session={held['session']}").status == 204
    wait_until(lambda: api("GET", f"/v1/locks/{lock}").json["state"] == "free", "the transaction has ended")
    api.problem("PUT", f"/v1/transactions/{xid}-late", 409, "lock-lost", order(one, two, locks=joined))
    assert api("GET", f"/v1/transactions/{xid}-late").status == 404
    anew = [{"name": lock, "token": 5}]
    assert api("PUT", f"/v1/transactions/{xid}", order(one, two, locks=anew)).json["outcome"] == "committed"


def test_an_interactive_one_opens_when_it_is_its_turn(api, make_participant, xid, lock):
    slow, other = make_participant(), make_participant()
    slow.script("commit", LATER)
    api("PUT", f"/v1/transactions/{xid}", order(slow, other, locks=[{"name": lock}], wait_for="decision"))
    opens = {"mode": "interactive", "locks": [{"name": lock}]}
    waits = api("PUT", f"/v1/transactions/{xid}-2", opens, READ)
    assert (waits.status, waits.json["waits_for_locks"]) == (202, True)
    branch = {"participant": other.name, "payload": {}}
    api.problem("POST", f"/v1/transactions/{xid}-2/branches", 409, "lock-taken", branch)
    api.problem("POST", f"/v1/transactions/{xid}-2/commit", 409, "lock-taken", {})
    slow.script("commit", COMMITTED)
    assert api("PUT", f"/v1/transactions/{xid}-2", opens, {"Prefer": "wait=10"}).status in (200, 201)
    assert api("POST", f"/v1/transactions/{xid}-2/branches", branch).status == 201
    assert api("POST", f"/v1/transactions/{xid}-2/abort", {}).json["outcome"] == "aborted"


@pytest.mark.parametrize(("locks", "place", "detail"), [
    ([{"name": "a b"}], "/locks/0/name", "must match"),
    ([{"name": "a"}, {"name": "a"}], "/locks/1/name", "is there already"),
    ([{"name": "a", "token": 7}, {"name": "b"}], "/locks", "need a token each, or none"),
    ([{"name": "a", "mode": "write"}], "/locks/0/mode", "must be exclusive or shared"),
])
def test_what_cannot_be_meant_is_refused_with_its_place(api, make_participant, xid, locks, place, detail):
    problem = api.problem("PUT", f"/v1/transactions/{xid}", 400, "invalid-request", order(make_participant(), locks=locks))
    [error] = problem["errors"]
    assert error["pointer"] == place
    assert detail in error["detail"]
