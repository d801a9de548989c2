"""The leader pauses a participant whose database has lost commits, or whose cluster was replaced."""

import hashlib
import shutil

from api_client import Api, transaction
from checks import Check, concordat
from fake_participant import FakeParticipant
from installation import Installation, stem_for
from stack import Cluster, call, register_participant, wait_until

SPOT_CHECKS = {"participants.recheck_after": "1s"}


def test_a_pause_reaches_the_other_shards_with_a_renewal(tmp_path, specification):
    with (
        Installation(tmp_path, names="ab", settings=SPOT_CHECKS) as shards,
        FakeParticipant() as stock,
        FakeParticipant() as copy,
    ):
        stock.name = "stock"
        shards.add("b")
        register_participant(shards["a"], "stock", stock.url)
        api, path = Api(shards.url("a"), specification), "/v1/participants/stock"
        order = transaction(stock, stock, wait_for="completion")

        def causes():
            return [call("GET", shards.url(name) + path).member("pause_cause") for name in "ab"]

        assert api("PUT", f"/v1/transactions/{stem_for('ba')}", order).member("state") == "committed"
        copy.lost.update(one.xid for one in stock.calls)
        register_participant(shards["a"], "stock", copy.url)
        wait_until(lambda: causes() == [None, "lost_commits"], "the shard of the commit has paused it")
        assert api("PUT", f"{path}?renew=true", {"base_url": copy.url}).status == 204
        wait_until(lambda: causes() == ["lost_in_other_shard", "lost_commits"], "the other shard has followed")
        refusal = api("PUT", f"/v1/transactions/{stem_for('ab')}", order)
        assert refusal.member("code") == "participant-paused"
        assert "has lost commits" in refusal.member("detail")
        assert "participant resume stock" in Check(shards["a"].urls).findings["lost-commits"]["remedy"]
        assert not copy.calls

        register_participant(shards["a"], "stock", stock.url)
        assert shards.command("participant", "resume", "stock").returncode == 0
        assert api("PUT", f"{path}?renew=true", {"base_url": stock.url}).status == 204
        for home in ("ab", "ba"):
            assert api("PUT", f"/v1/transactions/{stem_for(home)}", order).member("state") == "committed"


def test_an_empty_cluster_pauses_a_service_that_has_worked_with_another(tmp_path, specification, monkeypatch):
    roles = {"ada": "operator", "stock": "participant"}
    lines = [f"token {role} {name} {hashlib.sha256(name.encode()).hexdigest()}\n" for name, role in roles.items()]
    (tmp_path / "callers").write_text("".join(lines))
    (tmp_path / "token").write_text("ada")
    monkeypatch.setenv("CONCORDAT_TOKEN_FILE", str(tmp_path / "token"))
    operator = {"Authorization": "Bearer ada"}
    with Cluster(1, tmp_path, {"api.access_file": tmp_path / "callers"}) as cluster, FakeParticipant() as stock:
        [node], stock.name = cluster.nodes, "stock"

        def start_and_register(query):
            node.start()
            url, headers = f"{node.url}/v1/participants/stock{query}", {"Authorization": "Bearer stock"}
            node.wait_for_url(f"{node.url}/healthz")
            wait_until(lambda: call("PUT", url, {"base_url": stock.url}, headers=headers).status == 200, "it registers")

        def order():
            return Api(node.url, specification)("POST", "/v1/transactions", transaction(stock), operator)

        start_and_register("")
        assert order().member("outcome") == "committed"
        node.kill()
        shutil.rmtree(node.data)
        start_and_register("?renew=true")
        refusal = order()
        assert refusal.member("code") == "participant-paused"
        assert "--restore" in refusal.member("detail")
        assert Check(cluster.urls).findings["lost-cluster"]["verdict"] == "fails"
        assert "lost_cluster" in concordat(cluster.urls, "participant", "list").stdout
        assert concordat(cluster.urls, "participant", "resume", "stock").returncode == 0
        assert order().member("outcome") == "committed"
