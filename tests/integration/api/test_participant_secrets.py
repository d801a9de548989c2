"""The secret that the cluster draws for a participant's name: who gets it, and what carries it."""

import subprocess

from api_client import Api, transaction
from fake_participant import FakeParticipant
from installation import Installation
from stack import Cluster, call, program, wait_until


def register(api, participant, query=""):
    return api(
        "PUT", f"/v1/participants/{participant.name}{query}", {"base_url": participant.url, "wants_secret": True}
    )


def secrets_shown_to(participant, xid):
    return {
        {name.lower(): value for name, value in one.headers.items()}.get("concordat-secret")
        for one in participant.of(xid)
    }


def misses_a_node(cluster):
    members = call("GET", f"{cluster.wait_for_leader().url}/v1/cluster").json["nodes"]
    return any(one.get("connected") is False for one in members)


def test_calls_carry_the_secret_and_nothing_else_reveals_it(api, cluster, make_participant, xid):
    one, other = make_participant(), make_participant()
    [secret] = register(api, one).json["secrets"]
    assert register(api, one, "?renew=true").json["secrets"] == [secret]
    assert api("PUT", f"/v1/transactions/{xid}", transaction(one, other, wait_for="completion")).status == 200
    assert (secrets_shown_to(one, xid), secrets_shown_to(other, xid)) == ({secret}, {None})
    assert register(api, other).json["secrets"] != [secret]
    path = f"/v1/participants/{one.name}"
    texts = [api("GET", target).text for target in (path, "/v1/participants?health=true", "/v1/audit")]
    texts += [api("PUT", path, {"base_url": one.url}, {"Concordat-Database": "1" * 16}).text]
    texts += [api("POST", f"{path}/pause", {}).text, cluster.nodes[0].log_text()]
    assert not any(secret in text for text in texts)


def test_the_secret_waits_for_the_last_node_and_outlasts_the_leader(tmp_path, specification):
    """A node that is absent may be one of the last release, which would drop the secret."""
    with Cluster(3, tmp_path) as cluster, FakeParticipant() as stock:
        stock.name = "stock"
        cluster.start()
        absent = cluster.follower()
        absent.kill()

        def leader():
            return Api(cluster.wait_for_leader().url, specification)

        wait_until(lambda: misses_a_node(cluster), "the leader misses the node")
        early = wait_until(lambda: (got := register(leader(), stock)).status == 200 and got, "it is registered")
        assert "secrets" not in early.json
        assert leader()("GET", "/v1/cluster").member("level") == 6
        absent.start()
        secrets = wait_until(lambda: register(leader(), stock, "?renew=true").member("secrets"), "it gets a secret")
        wait_until(lambda: leader()("GET", "/v1/cluster").member("level") == 7, "the level has risen")
        cluster.wait_for_leader().kill()
        assert wait_until(lambda: register(leader(), stock).member("secrets"), "another node leads") == secrets


def test_the_answer_has_the_secret_of_each_shard_that_runs(tmp_path, specification):
    with Installation(tmp_path, names="ab") as shards, FakeParticipant() as stock:
        stock.name = "stock"
        shards.add("b")
        api = Api(shards.url("a"), specification)
        first, second = register(api, stock).json["secrets"]
        assert first != second
        shards["b"].nodes[0].kill()
        failed = register(api, stock, "?renew=true")
        assert failed.status >= 500
        assert failed.json["secrets"] == [first]


def test_a_shard_that_cannot_draw_its_secret_yet_holds_back_the_others(tmp_path, specification):
    """With the other secrets a new replica would be ready, and refuse the calls of that shard."""
    with Installation(tmp_path, names="ab", nodes=3) as shards, FakeParticipant() as stock:
        stock.name = "stock"
        shards.add("b")
        absent = shards["b"].follower()
        absent.kill()
        wait_until(lambda: misses_a_node(shards["b"]), "the leader misses the node")
        api = Api(shards.url("a"), specification)
        assert (
            "secrets"
            not in wait_until(lambda: (got := register(api, stock)).status == 200 and got, "it is registered").json
        )
        absent.start()
        assert (
            len(wait_until(lambda: (got := register(api, stock)).status == 200 and got.member("secrets"), "secrets"))
            == 2
        )


def test_a_restored_cluster_draws_another_secret(tmp_path, specification):
    with Cluster(1, tmp_path) as cluster, FakeParticipant() as stock:
        stock.name = "stock"
        cluster.start()
        [node] = cluster.nodes
        api = Api(node.url, specification)
        former = register(api, stock).json["secrets"]
        subprocess.run([program("concordat"), "--server", node.url, "cluster", "save", tmp_path / "saved"], check=True)
        node.kill()
        subprocess.run([*node.command, "--restore", tmp_path / "saved", "--replace", "--force"], check=True)
        cluster.start()
        assert call("GET", f"{node.url}/v1/participants/stock").status == 200
        assert register(api, stock, "?renew=true").json["secrets"] != former
