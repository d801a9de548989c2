"""Each action of an operator is in the audit trail, and a node says when its trail may be behind."""

import shutil
from urllib.parse import quote

from api_client import Api, transaction
from checks import concordat
from fake_participant import FakeParticipant, answer
from machines import MachineCluster, in_own_network, join_all, separate
from plain_service import PlainService
from stack import QUICK, Cluster, call, free_ports, register_participant, wait_until

ALSO_FOR_OTHERS = {"abortTransaction", "closeSession", "putParticipant"}
NEEDS_AN_OLDER_CLUSTER = {"raiseLevel"}
AT_ONCE = {"Prefer": "respond-async"}


def trail(url):
    return [(one["action"], one["reason"]) for one in call("GET", f"{url}/v1/audit?limit=200").json["actions"]]


class Operator:
    """Acts at a follower, and finds each action in the trail."""

    def __init__(self, cluster, specification):
        self.cluster = cluster
        self.api = Api(cluster.follower().url, specification)
        self.operations = set()

    def act(self, action, method, path, body=None, reason="body"):
        why = f"because 库存 {len(self.operations)}" if reason else ""
        target = f"/v1/{path}" + (f"{'&' if '?' in path else '?'}reason={quote(why)}" if reason == "query" else "")
        before = len(trail(self.api.url))
        told = self.api(method, target, (body or {}) | {"reason": why} if reason == "body" else body)
        assert told.status in (200, 201, 202, 204), told.text

        def is_recorded():
            actions = trail(self.api.url)
            return any(name == action and why in recorded for name, recorded in actions[: len(actions) - before])

        wait_until(is_recorded, f"{action} is recorded", explain=lambda: str(trail(self.api.url)))
        self.operations.add(self.api.specification.operation(method, target)["operationId"])

    def wait_for(self, path, condition):
        return wait_until(lambda: condition(self.api("GET", f"/v1/{path}").json), f"{path} is ready")

    def tend_transactions(self, stock, mail):
        self.api("PUT", "/v1/transactions/open", {"mode": "interactive", "timeout": "5m"})
        self.act("retry", "POST", "transactions/open/retry")
        self.act("abort", "POST", "transactions/open/abort", {"by_operator": True})

        stock.script(
            "commit-one-phase", answer(200, outcome="committed"), answer(200, outcome="aborted", reason="closed")
        )
        steps = [{"name": name, "participant": "stock", "payload": {}, "compensation": {}} for name in "ab"]
        self.api("PUT", "/v1/transactions/stuck", {"protocol": "saga", "steps": steps}, AT_ONCE)
        self.wait_for("transactions/stuck", lambda saga: saga["branches"][0].get("needs_help"))
        self.act("settle", "POST", "transactions/stuck/settle", {"step": "a"})

        register_participant(self.cluster, "mail", mail.url, plain={"do": {"path": "/do"}})
        mail.script("silent")
        self.api(
            "PUT",
            "/v1/transactions/letter",
            {"protocol": "saga", "steps": [{"name": "send", "participant": "mail", "payload": {}, "pivot": True}]},
            AT_ONCE,
        )
        self.wait_for("transactions/letter", lambda saga: saga["branches"][0]["phase"] == "in_doubt")
        self.act("answer", "POST", "transactions/letter/answer", {"step": "send", "done": True})
        self.wait_for("transactions/letter", lambda saga: saga["state"] == "committed")

        assert (
            call(
                "GET",
                f"{self.api.url}/v1/g/{'a' * 16}-{'b' * 16}/v1/inquiry/foreign",
                headers={"Concordat-Branch": "0 stock"},
            ).status
            == 421
        )
        self.act("resolve", "POST", "transactions/foreign/resolve", {"outcome": "committed", "force": True})

    def tend_participants(self, stock):
        stock.name = "stock"
        self.api("PUT", "/v1/transactions/lost", transaction(stock, stock, wait_for="completion"))
        stock.lost.add("lost")
        self.act("recheck", "POST", "participants/stock/recheck")
        self.wait_for("participants/stock/recheck", lambda scan: scan["state"] == "finished")
        self.act("repaired", "POST", "participants/stock/repairs", {"xid": "lost"})
        self.act("clear-recheck", "DELETE", "participants/stock/recheck", reason="query")
        self.act("pause-participant", "POST", "participants/mail/pause")
        self.act("resume-participant", "POST", "participants/mail/resume")
        self.act("remove-participant", "DELETE", "participants/mail", reason="query")
        self.act(
            "restore-point",
            "PUT",
            "restore-point",
            {"name": "nightly", "databases": [{"participants": ["stock"]}]},
            reason=None,
        )

    def tend_locks(self):
        claim = {"owner": "billing", "claim": "claim-of-billing", "ttl": "60s", "locks": [{"name": "invoices"}]}
        self.api("POST", "/v1/locks", claim)
        [session] = self.api("GET", "/v1/sessions").json["sessions"]
        assert session["holds"] == ["invoices"]
        self.act(
            "free-lock",
            "DELETE",
            f"locks/invoices?token={self.api('GET', '/v1/locks/invoices').json['token']}",
            reason="query",
        )
        session = self.api("POST", "/v1/sessions", {"owner": "nightly", "ttl": "60s"}).json["session"]
        self.act("end-session", "DELETE", f"sessions/{session}", reason="query")

    def tend_nodes(self):
        leader = self.cluster.wait_for_leader()
        [own] = [node for node in self.cluster.nodes if node.url == self.api.url]
        [third] = [node for node in self.cluster.nodes if node not in (leader, own)]
        self.act("cluster.transfer", "POST", "cluster/transfer", {"to": third.number})
        wait_until(
            lambda: third.is_serving_leader() and self.api("GET", "/v1/cluster").member("leader_id") == third.number,
            "the leader has changed",
        )
        self.act("cluster.remove-member", "DELETE", f"cluster/members/{leader.number}", reason="query")
        self.wait_for("cluster", lambda group: len(group["nodes"]) == 2)
        leader.kill()
        shutil.rmtree(leader.data)
        leader.start()
        self.wait_for("cluster?consistency=leader", lambda group: group.get("newcomers"))
        self.act("cluster.add-member", "POST", "cluster/members", {"id": leader.number})
        self.act("drain", "POST", "node/drain")
        assert (
            "drained"
            in self.api.problem("POST", "/v1/cluster/transfer", 409, "transfer-refused", {"to": own.number})["detail"]
        )
        groups = [{"name": "a", "id": self.api("GET", "/v1/groups").json["id"], "urls": self.cluster.urls}]
        groups.append({"name": "b", "id": "b" * 16, "urls": [f"http://127.0.0.1:{free_ports(1)[0]}"]})
        self.act("put-groups", "PUT", "groups", {"groups": groups}, reason=None)


def test_each_route_for_operators_leaves_its_entry(tmp_path, specification):
    with (
        Cluster(3, tmp_path, {"log.election_timeout": "3s", "log.fsync": "false"}) as cluster,
        FakeParticipant() as stock,
        PlainService() as mail,
    ):
        cluster.start()
        operator = Operator(cluster, specification)
        operator.act("put-participant", "PUT", "participants/stock", {"base_url": stock.url}, reason=None)
        operator.tend_transactions(stock, mail)
        operator.tend_participants(stock)
        operator.tend_locks()
        operator.tend_nodes()
    changing = {
        one["operationId"]
        for method, _, one in specification.operations()
        if method != "get" and one.get("x-roles") == ["operator"]
    }
    assert operator.operations == changing - NEEDS_AN_OLDER_CLUSTER | ALSO_FOR_OTHERS


def test_a_drain_is_recorded(tmp_path):
    with Cluster(3, tmp_path, QUICK) as cluster:
        cluster.start()
        call("POST", f"{cluster.follower().url}/v1/node/drain", {"reason": "new kernel"})
        wait_until(lambda: ("drain", "new kernel") in trail(cluster.wait_for_leader().url), "the trail has the drain")


def test_a_client_that_closes_its_session_is_not_recorded(api):
    before = trail(api.url)
    session = api("POST", "/v1/sessions", {"owner": "nightly", "ttl": "60s"}).json["session"]
    assert api("DELETE", f"/v1/sessions/{session}").status == 204
    assert trail(api.url) == before
    session = api("POST", "/v1/sessions", {"owner": "nightly", "ttl": "60s"}).json["session"]
    assert api("DELETE", f"/v1/sessions/{session}?reason=").status == 204  # as the console sends it
    assert trail(api.url)[0] == ("end-session", "")


def test_a_required_reason_is_more_than_spaces(api):
    for route, body in (
        ("settle", {"step": "a"}),
        ("answer", {"step": "a", "done": True}),
        ("resolve", {"outcome": "aborted"}),
        ("abort", {"by_operator": True}),
    ):
        assert "reason" in str(
            api.problem("POST", f"/v1/transactions/any/{route}", 400, "invalid-request", body | {"reason": " \t"})
        )
    assert "--reason is required" in concordat([api.url], "txn", "abort", "any", "--yes", "--reason", " ").stderr


@in_own_network
def test_a_node_that_is_cut_off_says_that_its_trail_may_be_behind(tmp_path):
    with MachineCluster(3, tmp_path, QUICK) as cluster:
        cluster.start()
        alone = cluster.follower()
        separate([alone.machine], [node.machine for node in cluster.nodes if node is not alone])
        point = {"name": "nightly", "databases": [{"participants": ["stock"]}]}
        wait_until(
            lambda: call("PUT", f"{cluster.wait_for_leader().url}/v1/restore-point", point).status == 200,
            "the others go on",
        )
        wait_until(lambda: call("GET", f"{alone.url}/v1/audit").member("stale"), "the page is marked")
        assert trail(alone.url) == []
        assert "newer actions may be missing" in concordat([alone.url], "audit").stderr
        assert call("POST", f"{alone.url}/v1/node/drain", {"reason": "cable"}).status == 202  # it waits for no entry
        join_all()
        wait_until(
            lambda: trail(alone.url) and not call("GET", f"{alone.url}/v1/audit").member("stale"), "it has caught up"
        )
