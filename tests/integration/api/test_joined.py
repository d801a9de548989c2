"""Joined transactions at the coordinator. The test plays the caller and the requests of the callees."""

import hashlib
import json
import re
import subprocess

import pytest
from api_client import Api
from fake_participant import answer
from stack import Cluster, call, free_ports, program, register_participant, wait_until

OPENING = {"protocol": "saga", "mode": "interactive", "joined": True, "timeout": "10m"}
REQUEST = {"callers": ["shop", "orders"], "endpoint": "POST /debit"}
AT_ONCE = {"Prefer": "wait=0"}
CARRY = {"Prefer": "wait=0, carry-vote"}
DATABASE = {"Concordat-Database": "0123456789abcdef"}


def step(name, participant):
    return {"name": name, "participant": participant, "joined": REQUEST}


@pytest.fixture
def path(api, xid):
    assert api("PUT", f"/v1/transactions/{xid}", OPENING).status == 201
    return f"/v1/transactions/{xid}"


def test_it_commits_with_all_receipts_and_shows_who_called(api, path, xid, make_participant):
    account = make_participant()
    assert api("POST", f"{path}/steps", step("a", account.name)).member("phase") == "prepared"
    done = api("POST", f"{path}/commit", {"steps": ["a"], "wait_for": "completion"}).json
    assert (done["state"], done["joined"], done["branches"][0]["joined"]) == ("committed", True, REQUEST)
    assert [(one.operation, one.body.get("joined")) for one in account.of(xid)] == [("prepare", True), ("commit", None)]
    command = [program("concordat"), "--server", api.url, "txn", "get", xid]
    shown = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout
    assert re.search(rf"protocol +joined\n.*{account.name} +POST /debit +shop > orders +committed", shown, re.DOTALL)


@pytest.mark.parametrize(
    ("vote", "receipts"),
    [
        (answer(200, vote="yes"), []),
        (answer(200, vote="yes"), ["a", "other"]),
        (answer(503, retry_after_ms=100), []),
        (answer(409, reason="from a gateway"), []),
        (answer(200, vote="no"), ["a"]),
    ],
)
def test_other_receipts_abort(api, path, make_participant, vote, receipts):
    account = make_participant()
    account.script("prepare", vote)
    api("POST", f"{path}/steps", step("a", account.name), AT_ONCE if vote.status == 503 else None)
    assert api("POST", f"{path}/commit", {"steps": receipts}).member("outcome") == "aborted"


def test_a_step_that_no_call_has_reached_is_released(api, cluster, path, xid, make_participant):
    """Its request has prepared it. The release of an earlier step does not end it either."""
    first, second = make_participant(), make_participant()
    register_participant(cluster, second.name, f"http://127.0.0.1:{free_ports(1)[0]}")
    api("POST", f"{path}/steps", step("a", first.name))
    api("POST", f"{path}/steps", step("b", second.name), AT_ONCE)
    wait_until(lambda: api("GET", path).json["branches"][1].get("last_error"), "the call fails")
    api("POST", f"{path}/abort", {})
    wait_until(lambda: api("GET", path).json["branches"][0]["phase"] == "aborted", "the first step is released")
    register_participant(cluster, second.name, second.url)
    wait_until(lambda: api("GET", path).member("state") == "aborted", "the transaction ends")
    assert second.of(xid, "abort")


@pytest.fixture
def carrier(api, make_participant):
    """A participant that has registered with the id of its database."""
    account = make_participant()
    assert api("PUT", f"/v1/participants/{account.name}", {"base_url": account.url}, DATABASE).status == 200
    return account


def test_a_part_carries_its_vote(api, path, xid, carrier):
    first, repeated = (api("POST", f"{path}/steps", step("a", carrier.name), CARRY).json["prepare"] for _ in range(2))
    body = json.loads(first["body"])
    assert (first, first["database"]) == (repeated, DATABASE["Concordat-Database"])
    assert (body["operation"], body["joined"], body["attempt"], bool(body["coordinators"])) == (
        "prepare",
        True,
        1,
        True,
    )
    voted = api("POST", f"{path}/steps", step("a", carrier.name), {"Prefer": f"wait=0, {first['prefer']}"})
    assert (voted.status, voted.member("phase"), voted.member("prepare")) == (200, "prepared", None)
    assert api("POST", f"{path}/commit", {"steps": ["a"], "wait_for": "completion"}).member("state") == "committed"
    assert [one.operation for one in carrier.of(xid)] == ["commit"]


@pytest.mark.parametrize("vote", ["", "voted=0.0", "voted={epoch}.1", "voted={epoch}", "voted={epoch}.0.0"])
def test_without_its_own_vote_the_participant_is_called(api, path, carrier, vote):
    carrier.script("prepare", answer(200, vote="no"))
    epoch = json.loads(api("POST", f"{path}/steps", step("a", carrier.name), CARRY).json["prepare"]["body"])["epoch"]
    told = api("POST", f"{path}/steps", step("a", carrier.name), {"Prefer": f"wait=60, {vote.format(epoch=epoch)}"})
    assert told.member("phase") == "refused"


def test_a_carried_prepare_without_a_vote_is_released(api, path, xid, carrier):
    assert api("POST", f"{path}/steps", step("a", carrier.name), CARRY).member("prepare")
    assert api("POST", f"{path}/commit", {"steps": ["a"], "wait_for": "completion"}).member("state") == "aborted"
    assert [one.operation for one in carrier.of(xid)] == ["abort"]


def test_only_a_known_database_carries_a_vote(api, path, xid, make_participant):
    account = make_participant()
    assert api("POST", f"{path}/steps", step("a", account.name), CARRY).member("prepare") is None
    wait_until(lambda: account.of(xid, "prepare"), "the leader calls")
    api("POST", f"{path}/abort", {})


def test_a_new_leader_asks_for_the_votes_and_waits_for_no_unseen_step(tmp_path, specification, make_participant):
    with Cluster(1, tmp_path) as cluster:
        cluster.start()
        api, account, dead = Api(cluster.urls[0], specification), make_participant(cluster), make_participant(cluster)
        dead.script("prepare", answer(503, retry_after_ms=100))
        for xid in ("whole", "unseen"):
            api("PUT", f"/v1/transactions/{xid}", OPENING)
            api("POST", f"/v1/transactions/{xid}/steps", step("a", account.name))
        api("POST", "/v1/transactions/unseen/steps", step("b", dead.name), AT_ONCE)
        cluster.close()
        cluster.start()
        for xid, outcome in (("whole", "committed"), ("unseen", "aborted")):
            done = api("POST", f"/v1/transactions/{xid}/commit", {"steps": ["a"]}).json
            assert (done["outcome"], done["joined"], done["branches"][0]["joined"]) == (outcome, True, REQUEST)
        assert all(one.body["joined"] for one in account.of("whole", "prepare"))


def test_joined_steps_and_others_do_not_mix(api, path, make_participant):
    name = make_participant().name
    ordinary = {"name": "a", "participant": name, "payload": None, "hold": True}
    api.problem("POST", f"{path}/steps", 409, "registration-closed", ordinary)
    api.problem("PUT", path, 422, "xid-reused", OPENING | {"joined": False})
    api("PUT", f"{path}.2", OPENING | {"joined": False})
    api.problem("POST", f"{path}.2/steps", 409, "registration-closed", step("a", name))
    api.problem("PUT", f"{path}.3", 400, "invalid-request", OPENING | {"protocol": "2pc"})
    requests = {"callers": ["a"] * 17}, {"callers": ["<b>"]}, {"endpoint": "x" * 201}
    for wrong in ({"payload": 1}, {"compensation": {}}, *({"joined": one} for one in requests)):
        api.problem("POST", f"{path}/steps", 400, "invalid-request", step("a", name) | wrong)
    for one in (path, f"{path}.2"):
        api("POST", f"{one}/abort", {})


def test_a_participant_adds_only_its_own_joined_steps(tmp_path, make_participant):
    roles = {"shop": "client", "account": "participant"}
    lines = [f"token {role} {name} {hashlib.sha256(name.encode()).hexdigest()}\n" for name, role in roles.items()]
    (tmp_path / "callers").write_text("".join(lines))
    with Cluster(1, tmp_path, {"api.access_file": str(tmp_path / "callers")}) as cluster:
        cluster.nodes[0].start()
        cluster.nodes[0].wait_for_url(f"{cluster.urls[0]}/healthz")

        def status(caller, method, path, body):
            return call(method, f"{cluster.urls[0]}/v1/{path}", body, 60, {"Authorization": f"Bearer {caller}"}).status

        account = make_participant()
        assert status("account", "PUT", "participants/account", {"base_url": account.url}) == 200
        assert status("shop", "PUT", "transactions/x", OPENING) == 201
        ordinary = {"name": "c", "participant": "account", "payload": 1, "hold": True}
        bodies = step("a", "account"), step("b", "stock"), ordinary
        assert [status("account", "POST", "transactions/x/steps", body) for body in bodies] == [200, 403, 403]
        assert status("account", "POST", "transactions/x/commit", {"steps": ["a"]}) == 403

        def send(caller, method, path, body, headers):
            headers = headers | {"Authorization": f"Bearer {caller}"}
            return call(method, f"{cluster.urls[0]}/v1/{path}", body, 60, headers)

        assert send("account", "PUT", "participants/account", {"base_url": account.url}, DATABASE).status == 200
        added = [send(one, "POST", "transactions/x/steps", step(one, "account"), CARRY) for one in roles]
        assert [one.member("prepare") is not None for one in added] == [False, True]
