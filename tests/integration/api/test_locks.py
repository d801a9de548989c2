"""Locks over HTTP: claims, sessions and their leases, waiting, and what is refused."""

import itertools
from concurrent.futures import ThreadPoolExecutor, wait

import pytest
from api_client import transaction
from stack import wait_until

_ids = itertools.count(1)


def some_id(kind="claim"):
    return f"{kind}-{next(_ids):08}"


@pytest.fixture
def lock(request):
    return f"{request.node.name}:{next(_ids)}"


def claim(*locks, **members):
    members.setdefault("claim", some_id())
    if "session" not in members:
        members.setdefault("owner", "tester")
    return {"locks": [{"name": one} if isinstance(one, str) else one for one in locks], **members}


def release(api, held):
    assert api("DELETE", f"/v1/claims/{held['claim']}?session={held['session']}").status == 204


def test_the_answer_comes_when_it_is_ones_turn(api, lock):
    """And the next one has a higher token."""
    first = api("POST", "/v1/locks", claim(lock)).json
    with ThreadPoolExecutor() as pool:
        wanted = claim(lock, owner="next")
        second = pool.submit(api, "POST", "/v1/locks", wanted)
        wait_until(lambda: api("GET", f"/v1/locks/{lock}").json["waiting"] == 1, "it waits")
        assert api("POST", "/v1/locks", wanted, {"Prefer": "wait=0"}).json["place"] == 1
        release(api, first)
        held = second.result()
    assert (held.status, held.json["state"]) == (200, "held")
    assert held.json["locks"][0]["token"] > first["locks"][0]["token"]
    assert [one["owner"] for one in api("GET", f"/v1/locks/{lock}").json["holders"]] == ["next"]


def test_a_repeated_request_is_the_same_claim(api, lock):
    body = claim(lock)
    held = api("POST", "/v1/locks", body).json
    assert api("POST", "/v1/locks", body).json == held
    api.problem("POST", "/v1/locks", 422, "claim-reused",
                {"session": held["session"], "claim": held["claim"], "locks": [{"name": "another"}]})
    release(api, held)
    release(api, held)
    api.problem("POST", "/v1/locks", 410, "claim-ended",
                {"session": held["session"], "claim": held["claim"], "locks": [{"name": lock}]})


def test_try_waits_for_nobody(api, lock):
    api("POST", "/v1/locks", claim(lock))
    api.problem("POST", "/v1/locks", 409, "lock-taken", claim(lock, queue=False))
    assert api("GET", f"/v1/locks/{lock}").json["waiting"] == 0


def test_a_session_that_nobody_renews_ends(api, lock):
    """The one that is renewed keeps its lock for longer than its ttl; the other one's goes to who waits."""
    kept, lost = (api("POST", "/v1/locks", claim(f"{lock}{name}", ttl="3s")).json for name in "ab")
    with ThreadPoolExecutor() as pool:
        waits = pool.submit(api, "POST", "/v1/locks", claim(f"{lock}b", owner="next"))
        while not wait([waits], timeout=0.05).done:
            api("POST", f"/v1/sessions/{kept['session']}/renew")
        assert waits.result().json["state"] == "held"
    renewed = api("POST", f"/v1/sessions/{kept['session']}/renew").json
    assert [one["claim"] for one in renewed["claims"]] == [kept["claim"]]
    api.problem("POST", f"/v1/sessions/{lost['session']}/renew", 410, "session-ended")
    api.problem("POST", "/v1/locks", 410, "session-ended", claim(lock, session=lost["session"]))


def test_closing_a_session_frees_all(api, lock):
    held = api("POST", "/v1/locks", claim(f"{lock}a", f"{lock}b")).json
    assert api("DELETE", f"/v1/sessions/{held['session']}").status == 204
    assert [api("GET", f"/v1/locks/{lock}{one}").json["state"] for one in "ab"] == ["free", "free"]


def test_who_leads_is_told_when_it_changes(api, lock):
    """An office is a lock whose holder says where he is."""
    first = api("POST", "/v1/locks", claim(lock, metadata={"url": "http://a"})).json
    [held] = first["locks"]
    with ThreadPoolExecutor() as pool:
        told = pool.submit(api, "GET", f"/v1/locks/{lock}?unless_token={held['token']}")
        wait_until(lambda: api("GET", "/metrics").text.count("concordat_requests_waiting 1"), "somebody waits")
        release(api, first)
        assert told.result().json["token"] == 0
        told = pool.submit(api, "GET", f"/v1/locks/{lock}?unless_token=0")
        api("POST", "/v1/locks", claim(lock, metadata={"url": "http://b"}))
        assert told.result().json["holders"][0]["metadata"] == {"url": "http://b"}


def test_up_to_n_hold_a_lock_with_slots(api, lock):
    """Each has a slot of its own; one that leaves makes room for the next, and an operator can take one away."""
    three = [api("POST", "/v1/locks", claim({"name": lock, "slots": 3}, owner=f"worker-{number}")).json for number in range(3)]
    assert [one["locks"][0]["slot"] for one in three] == [1, 2, 3]
    api.problem("POST", "/v1/locks", 409, "lock-taken", claim({"name": lock, "slots": 9}, queue=False))
    with ThreadPoolExecutor() as pool:
        waits = pool.submit(api, "POST", "/v1/locks", claim({"name": lock, "slots": 3}, owner="next"))
        wait_until(lambda: api("GET", f"/v1/locks/{lock}").json["waiting"] == 1, "it waits")
        release(api, three[1])
        fourth = waits.result().json["locks"][0]
    assert fourth["slot"] == 2 and fourth["token"] > three[2]["locks"][0]["token"]
    state = api("GET", f"/v1/locks/{lock}").json
    assert state["slots"] == 3 and {one["slot"]: one["owner"] for one in state["holders"]} == {1: "worker-0", 2: "next", 3: "worker-2"}
    assert api("DELETE", f"/v1/locks/{lock}?token={three[0]['locks'][0]['token']}&reason=stuck").status == 204
    assert sorted(one["slot"] for one in api("GET", f"/v1/locks/{lock}").json["holders"]) == [2, 3]


def test_a_transaction_joins_a_slot(api, lock, make_participant):
    """And keeps nobody from the others."""
    mine = api("POST", "/v1/locks", claim({"name": lock, "slots": 2})).json
    other = api("POST", "/v1/locks", claim({"name": lock, "slots": 2})).json
    body = transaction(make_participant(), locks=[{"name": lock, "token": mine["locks"][0]["token"]}])
    assert api("POST", "/v1/transactions", body).json["outcome"] == "committed"
    release(api, other)
    release(api, mine)
    wait_until(lambda: api("GET", f"/v1/locks/{lock}").json["state"] == "free", "the transaction has ended")


def test_a_holder_that_moves_tells_it(api, lock):
    """Whoever follows the lock hears of it, and the token stays."""
    held = api("POST", "/v1/locks", claim(lock, metadata={"url": "http://a"})).json
    before = api("GET", f"/v1/locks/{lock}").json
    with ThreadPoolExecutor() as pool:
        told = pool.submit(api, "GET", f"/v1/locks/{lock}?unless_version={before['version']}")
        wait_until(lambda: api("GET", "/metrics").text.count("concordat_requests_waiting 1"), "somebody waits")
        api("POST", f"/v1/sessions/{held['session']}/metadata", {"metadata": {"url": "http://b"}})
        after = told.result().json
    assert (after["holders"][0]["metadata"], after["token"]) == ({"url": "http://b"}, before["token"])
    api("DELETE", f"/v1/sessions/{held['session']}")
    api.problem("POST", f"/v1/sessions/{held['session']}/metadata", 410, "session-ended", {"metadata": {}})
    api.problem("POST", f"/v1/sessions/{held['session']}/metadata", 400, "invalid-request", {})


def test_names_with_slashes(api, lock):
    """A slash in a path is written %2F."""
    name, path = f"billing/eu/{lock}", f"/v1/locks/billing%2Feu%2F{lock}"
    held = api("POST", "/v1/locks", claim(name, owner="shop/billing-2")).json
    assert api("GET", path).json["holders"][0]["owner"] == "shop/billing-2"
    assert [one["name"] for one in api("GET", f"/v1/locks?name_prefix=billing/eu/{lock}").json["locks"]] == [name]
    assert api("DELETE", f"{path}?token={held['locks'][0]['token']}&reason=stuck").status == 204
    assert api("GET", path).json["state"] == "free"


def test_what_was_done_is_remembered_with_its_lock(api, lock):
    assert api("GET", f"/v1/locks/{lock}/done?name=monday").json["done"] is False
    noted = api("POST", f"/v1/locks/{lock}/done", {"name": "monday"}).json
    assert api("POST", f"/v1/locks/{lock}/done", {"name": "monday"}).json == noted
    assert api("GET", f"/v1/locks/{lock}/done?name=monday").json == noted
    assert api("GET", f"/v1/locks/{lock}2/done?name=monday").json["done"] is False
    api.problem("POST", f"/v1/locks/{lock}/done", 400, "invalid-request", {})
    api.problem("GET", f"/v1/locks/{lock}/done", 400, "invalid-request")


def test_a_circle_between_programs_is_refused(api, lock):
    """Each has a session of its own; the outer program waits for the inner one."""
    mine, yours = (api("POST", "/v1/locks", claim(f"{lock}{name}")).json for name in "ab")
    with ThreadPoolExecutor() as pool:
        waits = pool.submit(api, "POST", "/v1/locks", claim(f"{lock}b", under=f"{mine['session']}/{mine['claim']}"))
        wait_until(lambda: api("GET", f"/v1/locks/{lock}b").json["waiting"] == 1, "it waits")
        api.problem("POST", "/v1/locks", 409, "lock-deadlock", claim(f"{lock}a", under=f"{yours['session']}/{yours['claim']}"))
        release(api, yours)
        assert waits.result().json["state"] == "held"


def test_an_operator_takes_a_lock_away(api, lock):
    held = api("POST", "/v1/locks", claim(lock)).json
    token = held["locks"][0]["token"]
    api.problem("DELETE", f"/v1/locks/{lock}?token={token + 1}", 410, "claim-ended")
    assert api("DELETE", f"/v1/locks/{lock}?token={token}&reason=stuck").status == 204
    assert api("GET", f"/v1/locks/{lock}").json["state"] == "free"
    assert api("GET", f"/v1/audit?object={lock}").json["actions"][0]["action"] == "free-lock"


def test_a_circle_is_refused(api, lock):
    """Whoever would close it hears so at once; the other one gets what he waits for."""
    mine, yours = (api("POST", "/v1/locks", claim(f"{lock}{name}")).json for name in "ab")
    with ThreadPoolExecutor() as pool:
        waits = pool.submit(api, "POST", "/v1/locks",
                            claim(f"{lock}b", session=mine["session"], under=mine["claim"]))
        wait_until(lambda: api("GET", f"/v1/locks/{lock}b").json["waiting"] == 1, "it waits")
        api.problem("POST", "/v1/locks", 409, "lock-deadlock", claim(f"{lock}a", session=yours["session"], under=yours["claim"]))
        release(api, yours)
        assert waits.result().json["state"] == "held"


def test_lists(api, lock):
    for number in range(3):
        api("POST", "/v1/locks", claim(f"{lock}:{number}", owner=f"owner-{number % 2}"))
    page = api("GET", f"/v1/locks?name_prefix={lock}&limit=2").json
    rest = api("GET", f"/v1/locks?name_prefix={lock}&limit=2&cursor={page['next_cursor']}").json
    assert [one["name"] for one in page["locks"] + rest["locks"]] == [f"{lock}:{number}" for number in range(3)]
    assert len(api("GET", f"/v1/locks?name_prefix={lock}&owner=owner-0").json["locks"]) == 2
    sessions = api("GET", "/v1/sessions?owner=owner-1&limit=200").json["sessions"]
    assert sessions and all(one["owner"] == "owner-1" and one["session"] for one in sessions)


@pytest.mark.parametrize(("body", "where", "says"), [
    ({}, "/claim", "is missing"),
    (claim(), "/locks", "must name a lock"),
    (claim("a b"), "/locks/0/name", "must match"),
    (claim("x" * 129), "/locks/0/name", "must match"),
    (claim("a", "a"), "/locks/1/name", "is there already"),
    (claim({"name": "a", "mode": "mine"}), "/locks/0/mode", "must be exclusive or shared"),
    (claim({"name": "a", "slots": 1001}), "/locks/0/slots", "from 1 to 1000"),
    (claim({"name": "a", "slots": 2, "mode": "exclusive"}), "/locks/0/slots", "leave out the mode"),
    (claim("a", under="s-1/short"), "/under", "must be a claim"),
    (claim(*map(str, range(65))), "/locks/64", "at most 64 locks"),
    (claim("a", claim="short"), "/claim", "take a random one"),
    (claim("a", ttl="2m"), "/ttl", "must be from 1s to 60s"),
    (claim("a", delay="2m"), "/delay", "at most 60s"),
    (claim("a", session="s-1", owner="me"), "", "has a session"),
    ({"claim": "12345678", "locks": [{"name": "a"}]}, "", "needs session or owner"),
])
def test_bad_claims_say_what_is_wrong(api, body, where, says):
    found = api.problem("POST", "/v1/locks", 400, "invalid-request", body)["errors"]
    assert any(one.get("pointer", "") == where and says in one["detail"] for one in found), found
