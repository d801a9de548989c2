"""Cuts and transactions belong to their callers, and the audit trail names refusals and restore points."""

import hashlib
import subprocess

import pytest
from api_client import Api, transaction
from fake_participant import FakeParticipant
from stack import STEADY, Cluster, call, program, wait_until

ROLES = {"ada": "operator", "shop": "client", "mail": "client", "stock": "participant", "sums": "cut", "dump": "cut"}
ROLES["reports"] = "client,viewer"
POINT = {
    "name": "nightly-1001-7",
    "databases": [{"participants": ["stock"], "system": "7423120000000000001", "timeline": 1, "lsn": "0/3000090"}],
    "without": ["mail"],
}


def token_of(name):
    return f"secret-of-{name}"


def by(name):
    return {"Authorization": f"Bearer {token_of(name)}"}


def start(cluster, stock):
    for node in cluster.nodes:
        node.start()
    for node in cluster.nodes:
        node.wait_for_url(f"{node.url}/healthz")
    path = f"{cluster.urls[0]}/v1/participants/stock"
    wait_until(lambda: call("PUT", path, {"base_url": stock.url}, headers=by("ada")).status == 200, "it is registered")


@pytest.fixture(scope="module")
def callers(tmp_path_factory):
    path = tmp_path_factory.mktemp("callers") / "callers"
    digests = {name: hashlib.sha256(token_of(name).encode()).hexdigest() for name in ROLES}
    path.write_text("".join(f"token {role} {name} {digests[name]}\n" for name, role in ROLES.items()))
    return path


@pytest.fixture(scope="module")
def stock():
    with FakeParticipant() as participant:
        participant.name = "stock"
        yield participant


@pytest.fixture(scope="module")
def follower(tmp_path_factory, callers, stock):
    settings = STEADY | {"log.election_timeout": "3s", "api.access_file": callers}
    with Cluster(3, tmp_path_factory.mktemp("owners"), settings) as cluster:
        start(cluster, stock)
        roles = {call("GET", f"{one.url}/v1/cluster", headers=by("ada")).member("role"): one for one in cluster.nodes}
        yield roles["follower"]


@pytest.fixture
def api(follower, specification):
    return Api(follower.url, specification)


def trail(api, action):
    actions = api("GET", "/v1/audit?limit=200", None, by("ada")).json["actions"]
    return [(one["who"], one["object"]) for one in actions if one["action"] == action]


def test_only_its_caller_and_operators_change_a_transaction(api, stock, tmp_path):
    step = {"name": "take", "participant": "stock", "payload": 1, "compensation": {}}
    branch = transaction(stock)["branches"][0]
    for protocol, route, part, commit in (
        ("2pc", "branches", branch, {}),
        ("saga", "steps", step, {"steps": ["take"]}),
    ):
        path = f"/v1/transactions/own-{protocol}"
        opened = api("PUT", path, {"protocol": protocol, "mode": "interactive", "timeout": "10m"}, by("shop"))
        assert opened.member("caller") == "shop"
        for ending, body in ((route, part), ("commit", commit), ("abort", {})):
            assert "shop" in api.problem("POST", f"{path}/{ending}", 403, "forbidden", body, by("mail"))["detail"]
        assert api("POST", f"{path}/{route}", part, by("ada")).status < 300
        assert api("POST", f"{path}/commit", commit, by("shop")).member("outcome") == "committed"
    (token := tmp_path / "token").write_text(token_of("mail"))
    command = [program("concordat"), "--server", api.url, "--token-file", token, "txn", "get", "own-saga"]
    assert "caller       shop\n" in subprocess.check_output(command, text=True)


def test_callees_join_the_transaction_of_another_caller(api):
    path = "/v1/transactions/joined"
    api("PUT", path, {"protocol": "saga", "mode": "interactive", "joined": True, "timeout": "10m"}, by("shop"))
    for callee in ("stock", "mail"):
        step = {"name": callee, "participant": "stock", "joined": {"callers": [], "endpoint": "POST /take"}}
        assert api("POST", f"{path}/steps", step, by(callee)).member("phase") == "prepared"
    commit = {"steps": ["stock", "mail"], "wait_for": "completion"}
    api.problem("POST", f"{path}/commit", 403, "forbidden", commit, by("mail"))
    assert api("POST", f"{path}/commit", commit, by("shop")).member("outcome") == "committed"


@pytest.mark.parametrize(("other", "statuses"), [("dump", [403, 200]), ("ada", [200, 409])])
def test_a_cut_that_another_caller_has_ended_is_never_confirmed(api, other, statuses):
    """Any caller with the role could end a cut early, and its owner still got 200."""

    def attempt():
        begun = api("POST", "/v1/cuts", {"limit": "2s"}, by("sums"))
        if begun.status != 201:
            return None
        found = [api("DELETE", f"/v1/cuts/{begun.member('cut')}", None, by(name)).status for name in (other, "sums")]
        return found not in ([409, 409], [403, 409]) and found  # a stalled machine breaks cuts

    assert wait_until(attempt, "a cut lasts") == statuses


def test_a_loop_of_refusals_leaves_one_record_and_no_token(api, follower):
    for number in range(20):
        api.problem("DELETE", f"/v1/participants/p{number}", 403, "forbidden", None, by("shop"))
        api.problem("GET", "/v1/audit", 401, "unauthenticated", None, by("stranger"))
    api.problem("PUT", "/v1/restore-point", 403, "forbidden", POINT, by("sums"))
    expected = [("shop", "DELETE /v1/participants/{name}"), ("sums", "PUT /v1/restore-point")]
    wait_until(lambda: set(expected) <= set(trail(api, "refused")), "the refusals reach the trail")
    assert trail(api, "refused").count(expected[0]) == 1
    wait_until(lambda: '"401"' in follower.log_text(), "the log has the stranger")
    assert follower.log_text().count('"401"') < 20
    assert "secret-of" not in follower.log_text() + api("GET", "/v1/audit?limit=200", None, by("ada")).text


def test_the_group_knows_its_newest_restore_point(api):
    path = "/v1/restore-point"
    assert api("GET", path, None, by("ada")).status == 404
    for wrong in ({"name": ""}, {"databases": []}, {"databases": [{}]}, {"without": ["Mail"]}, {"at": "now"}):
        api.problem("PUT", path, 400, "invalid-request", POINT | wrong, by("ada"))
    api("PUT", path, {"name": "first", "databases": [{"participants": ["stock"]}]}, by("ada"))
    stored = api("PUT", path, POINT, by("ada")).json
    assert api("GET", path, None, by("ada")).json == stored == POINT | {"at": stored["at"]}
    expected = [("ada", POINT["name"]), ("ada", "first")]
    wait_until(lambda: trail(api, "restore-point") == expected, "the follower's trail has both")


def test_pages_of_sessions_do_not_reveal_their_ids(api):
    """A caller that knows the id of a session can close it, and so free its locks."""
    owners = [f"billing-{number}" for number in range(4)]
    sessions = [{"owner": owner, "key": f"key-of-{owner}", "ttl": "60s"} for owner in owners]
    ids = [api("POST", "/v1/sessions", session, by("shop")).json["session"] for session in sessions]
    listed, cursor = [], ""
    for _ in owners:
        page = api("GET", f"/v1/sessions?limit=1{cursor}", None, by("reports"))
        assert not any(secret[-16:] in page.text for secret in ids)
        listed += [session["owner"] for session in page.json["sessions"]]
        cursor = f"&cursor={page.member('next_cursor')}"
    assert sorted(listed) == owners
