"""Teams that differ only by their tokens pass each other, and operators see which of them fills a service."""

import hashlib
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from api_client import Api
from checks import Check, concordat
from fake_participant import DEFAULTS
from stack import STEADY, Cluster, call, wait_until
from stub import Stub

FORWARDS = ROOM = 8
ROLES = {"ops": "operator", "shop": "client", "job": "client", "stock": "participant"}


def login(name):
    return {"Authorization": f"Bearer {name}"}


class Teams:
    def __init__(self, folder):
        self.is_stuck = True
        lines = (f"token {role} {name} {hashlib.sha256(name.encode()).hexdigest()}\n" for name, role in ROLES.items())
        (folder / "access").write_text("".join(lines))
        (folder / "token").write_text("ops")
        self.as_operator = ("--token-file", folder / "token")
        self.settings = STEADY | {
            "log.election_timeout": "2s",
            "api.access_file": str(folder / "access"),
            "api.max_forwards": str(FORWARDS),
            "transactions.retry_cap": "200ms",
        }

    def respond(self, _method, path, *_):
        """The xid says how its prepare is answered."""
        operation = path.rpartition("/")[2]
        if operation == "prepare" and "/stuck-" in path and self.is_stuck:
            return 503, {"status": 503, "retry_after_ms": 100}
        if operation == "prepare" and "/conflict-" in path:
            return 200, {"status": 200, "vote": "no", "kind": "conflict", "reason": "conflict: lock timeout"}
        return (200, DEFAULTS[operation].body) if operation in DEFAULTS else (404, {})

    def order(self, caller, xid, lines=1):
        names = [*["stock"] * lines, "till"]
        body = {"branches": [{"participant": name, "payload": {}} for name in names], "timeout": "5m"}
        sent = call("PUT", f"{self.follower}/v1/transactions/{xid}", body, headers=login(caller), timeout=50)
        return sent.member("outcome")


@pytest.fixture
def teams(tmp_path):
    teams = Teams(tmp_path)
    with Stub(teams.respond) as service, Cluster(3, tmp_path, teams.settings) as cluster:
        for node in cluster.nodes:
            node.start()
        definition = {"base_url": service.url, "max_concurrent_calls": ROOM}
        for name in ("stock", "till"):
            url = f"{cluster.urls[0]}/v1/participants/{name}"
            wait_until(lambda url=url: call("PUT", url, definition, headers=login("ops")).status == 200, "it registers")
        roles = {call("GET", f"{url}/v1/cluster", headers=login("ops")).member("role"): url for url in cluster.urls}
        teams.follower = roles["follower"]
        yield teams


@pytest.mark.parametrize("has_carts", [False, True])
def test_a_stuck_job_is_shown_and_delays_no_order_at_a_follower(teams, specification, has_carts):
    """Carts of all sizes are one flow. As many small ones they would fill the follower's reserve."""
    api = Api(teams.follower, specification)

    def get(caller):
        return api("GET", "/v1/participants/stock?health=true", headers=login(caller))

    def forwarded():
        metrics = call("GET", f"{teams.follower}/metrics", headers=login("ops")).text
        return float(re.search(r"(?m)^concordat_forwarded_requests\S* (\S+)", metrics)[1])

    with ThreadPoolExecutor(5 * FORWARDS) as pool:
        lines = [1 + number // 2 if has_carts else 1 for number in range(5 * FORWARDS)]
        jobs = [pool.submit(teams.order, "job", f"stuck-{number}", count) for number, count in enumerate(lines)]
        try:
            wait_until(lambda: forwarded() == len(jobs), "the job fills the follower's connections")
            assert [teams.order("shop", f"order-{number}") for number in range(3)] == ["committed"] * 3
            assert not any(job.done() for job in jobs)
            largest = get("ops").json["health"]["flows"][0]
            assert (largest["caller"], largest["participants"]) == ("job", ["stock", "till"])
            assert largest["running"] + largest["waiting"] == FORWARDS
            shown = concordat([teams.follower], *teams.as_operator, "participant", "get", "stock").stdout
            assert re.search(r"(?m)^job +stock,till +2pc +5m +\d+ +\d+ +0", shown), shown
            assert get("stock").status == 403
        finally:
            teams.is_stuck = False
        assert {job.result() for job in jobs} == {"committed"}


def test_a_thriving_job_does_not_hide_failing_orders(teams):
    assert {teams.order("job", f"job-{number}") for number in range(20)} == {"committed"}
    assert {teams.order("shop", f"conflict-{number}") for number in range(3)} == {"aborted"}
    check = Check([teams.follower], *teams.as_operator)
    assert "many-aborts" not in check.findings
    assert "of 3 similar transactions of the caller shop" in check.advice["flow-aborts"]["cause"]
