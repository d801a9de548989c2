"""Parts that stay open, at the coordinator. The test plays the caller and the owner."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from api_client import Api
from fake_participant import answer
from stack import Cluster, wait_until
from test_joined import DATABASE, OPENING, carrier, path, step  # noqa: F401 - fixtures

STAY = {"Prefer": "wait=0, carry-vote, stay-open"}
POLL = {"Prefer": "wait=30, carry-vote, stay-open"}


@pytest.fixture
def part(api, path, carrier):  # noqa: F811
    """Sends the request for an open step, which exists already."""

    def send(headers, **members):
        return api("POST", f"{path}/steps", step("a", carrier.name) | members, headers)

    first = send(STAY).json
    assert (first["open"], first["part"]["count"], "prepare" in first) == (True, 0, False)
    assert 0 < first["part"]["remaining_ms"] <= 600_000
    return send


@pytest.mark.parametrize(("counts", "told"), [({"a": 3}, 3), ({}, 1)])
def test_the_commit_closes_a_part_and_waits_for_its_vote(api, path, part, counts, told):  # noqa: F811
    with ThreadPoolExecutor() as threads:
        poll = threads.submit(part, POLL)
        commit = threads.submit(api, "POST", f"{path}/commit", {"steps": ["a"], "counts": counts})
        closed = poll.result().json
        assert (closed["part"]["count"], "open" in closed) == (told, False)
        assert part({"Prefer": f"wait=30, {closed['prepare']['prefer']}"}).member("phase") == "prepared"
        assert commit.result().member("outcome") == "committed"


def test_the_step_of_the_caller_closes_a_part_with_one_count(api, path, part, make_participant):  # noqa: F811
    api("POST", f"{path}/steps", step("own", make_participant().name) | {"counts": {"a": 2}})
    assert part(POLL).json["part"]["count"] == 2
    assert api("POST", f"{path}/commit", {"steps": ["a", "own"], "counts": {"a": 3}}).member("outcome") == "aborted"


def test_a_failure_aborts_and_is_shown(api, path, part, carrier, xid):  # noqa: F811
    assert "part" not in part(POLL, failure="a request has failed").json
    assert api("GET", path).member("detail") == f"the work at {carrier.name} cannot commit: a request has failed"
    wait_until(lambda: carrier.of(xid, "abort"), "the step is released")
    assert carrier.of(xid, "prepare") == []


@pytest.mark.parametrize(
    ("vote", "outcome"), [(answer(200, vote="yes"), "committed"), (answer(503, retry_after_ms=100), "aborted")]
)
@pytest.mark.usefixtures("part")
def test_another_replica_votes_for_a_silent_owner(api, path, carrier, vote, outcome):  # noqa: F811
    carrier.script("prepare", *[vote] * 200)
    assert api("POST", f"{path}/commit", {"steps": ["a"]}, {"Prefer": "wait=30"}).member("outcome") == outcome


@pytest.mark.parametrize(
    "counts", [{"a": 0}, {"a": 1.5}, {"a": 10**9}, {"A": 1}, [1], dict.fromkeys(map(str, range(65)), 1)]
)
def test_wrong_counts_are_refused(api, path, counts):  # noqa: F811
    api.problem("POST", f"{path}/commit", 400, "invalid-request", {"steps": [], "counts": counts})
    api("POST", f"{path}/abort", {})


def test_the_deadline_blames_no_open_part(api, xid, carrier):  # noqa: F811
    url = f"/v1/transactions/{xid}"
    api("PUT", url, OPENING | {"timeout": "3s"})
    api("POST", f"{url}/steps", step("a", carrier.name), STAY)
    assert (
        wait_until(lambda: api("GET", url).member("detail"), "the deadline") == "neither committed nor aborted in time"
    )


def test_a_new_leader_learns_of_an_open_part(tmp_path, specification, make_participant):
    with Cluster(1, tmp_path) as cluster:
        cluster.start()
        api, account, url = Api(cluster.urls[0], specification), make_participant(cluster), "/v1/transactions/x"
        api("PUT", f"/v1/participants/{account.name}", {"base_url": account.url}, DATABASE)
        account.script("prepare", *[answer(503, retry_after_ms=100)] * 1000)
        api("PUT", url, OPENING)
        api("POST", f"{url}/steps", step("a", account.name), STAY)
        cluster.close()
        cluster.start()
        assert api("POST", f"{url}/steps", step("a", account.name), STAY).member("open")
        with ThreadPoolExecutor() as threads:
            poll = threads.submit(api, "POST", f"{url}/steps", step("a", account.name), POLL)
            api("POST", f"{url}/commit", {"steps": ["a"], "counts": {"a": 2}}, {"Prefer": "wait=0"})
            closed = poll.result().json
        api("POST", f"{url}/steps", step("a", account.name), {"Prefer": f"wait=0, {closed['prepare']['prefer']}"})
        assert api("POST", f"{url}/commit", {"steps": ["a"], "counts": {"a": 2}}).member("outcome") == "committed"


def test_a_part_stays_open_with_dev(tmp_path, specification, make_participant):
    with Cluster(1, tmp_path) as cluster:
        api = Api(cluster.urls[0], specification)
        cluster.nodes[0].command.append("--dev")
        cluster.start()
        api("PUT", "/v1/transactions/x", OPENING)
        assert "part" in api("POST", "/v1/transactions/x/steps", step("a", make_participant(cluster).name), STAY).json
