"""Nodes that come back with empty disks: what a client was told stays the only answer."""

import shutil

import pytest
from api_client import Api, transaction
from stack import QUICK, Cluster, Node, call, wait_until


def outcomes(cluster, xid):
    """What the running nodes answer to a participant in doubt; None where they cannot say."""
    told = {}
    for node in cluster.nodes:
        if node.is_running():
            answer = call("GET", f"{node.url}/v1/inquiry/{xid}", timeout=5)
            told[node.number] = answer.member("outcome") if answer.status == 200 else None
    return told


def wait_for_word(cluster, node, words, xid):
    """Until the node is not ready for this reason; meanwhile nobody may deny the commit."""
    def says_so():
        told = outcomes(cluster, xid)
        assert set(told.values()) <= {"committed", None}, told
        answer = call("GET", f"{node.url}/readyz", timeout=5)
        assert answer.status != 200, f"node {node.number} is ready without its disk"
        return words in (answer.member("detail") or "")

    wait_until(says_so, f"node {node.number} says: {words}", explain=cluster.log_tails)


@pytest.mark.parametrize("survivor_is", ["running", "back-last", "back-first"])
def test_two_of_three_disks_are_lost(tmp_path, specification, make_participant, xid, survivor_is):
    """The empty nodes form no group of their own, whoever starts first."""
    with Cluster(3, tmp_path, QUICK) as three:
        three.start()
        one, two = make_participant(three), make_participant(three)
        survivor = three.wait_for_leader()
        got = Api(survivor.url, specification)("PUT", f"/v1/transactions/{xid}", transaction(one, two))
        assert got.json["outcome"] == "committed"
        lost = [node for node in three.nodes if node is not survivor]
        if survivor_is != "running":
            survivor.kill()
        for node in lost:
            node.kill()
            shutil.rmtree(node.data)
        if survivor_is == "back-first":
            survivor.start()
        for node in lost:
            node.start()
        if survivor_is == "back-last":
            for node in lost:
                wait_for_word(three, node, f"no word yet from node {survivor.number}", xid)
            survivor.start()
        for node in lost:
            wait_for_word(three, node, f"node {survivor.number} belongs to a cluster already", xid)


def test_a_disk_of_another_group_is_refused_and_not_ready(tmp_path, specification):
    """Such a node has all that it needs and nobody who would talk to it; load balancers must leave it out."""
    folders = [tmp_path / "one", tmp_path / "other"]
    for folder in folders:
        folder.mkdir()
    with Cluster(3, folders[0], QUICK) as three:
        three.start()
        wrong = three.follower()
        wrong.kill()
        with Cluster(3, folders[1], QUICK) as other:
            other.start()
        shutil.rmtree(wrong.data)
        shutil.copytree(other.nodes[wrong.number - 1].data, wrong.data)
        wrong.start()

        def refused():
            answer = call("GET", f"{wrong.url}/readyz", timeout=5)
            return answer.status == 503 and "another cluster of the same name" in (answer.member("detail") or "")

        wait_until(refused, "it is not ready and says why", explain=three.log_tails)
        for node in three.nodes:
            if node is not wrong:
                assert Api(node.url, specification)("GET", "/readyz").status == 200
                api = Api(node.url, specification)
                wait_until(lambda ask=api: (ask("GET", "/v1/cluster").json["nodes"][wrong.number - 1].get("trouble") or "").startswith("is refused: "),
                           f"{node.url} says that it refuses it", explain=three.log_tails)


def test_longer_list_makes_no_second_leader(tmp_path, specification, make_participant, xid):
    """A single node that is started again with three members beside two empty ones stays the group."""
    with Cluster(3, tmp_path, QUICK) as three:
        first = three.nodes[0]
        port = int(first.url.rsplit(":", 1)[1])
        alone = Node(1, port, 0, [""], tmp_path, QUICK)
        alone.start()
        alone.wait_until_ready()
        one, two = make_participant(three), make_participant(three)
        target = f"/v1/transactions/{xid}"
        assert Api(first.url, specification)("PUT", target, transaction(one, two)).json["outcome"] == "committed"
        alone.terminate()
        first.command += ["--set", "node.grow=true"]
        for node in three.nodes:
            node.start()
        first.wait_until_ready()
        wait_until(first.is_serving_leader, "the first node leads", explain=three.log_tails)
        for node in three.nodes[1:]:
            wait_for_word(three, node, "node 1 belongs to a cluster already", xid)
        assert outcomes(three, xid)[1] == "committed"
        wait_until(lambda: "which changes nothing" in first.log_text(), "the log tells of it", explain=first.log_tail)
