"""Two groups of one name never both decide, and each node says what to delete."""

import shutil
import subprocess

from api_client import Api
from checks import Check
from pods import Pods
from stack import QUICK, Cluster, Node, call, program, wait_until


def commit(node, specification, xid):
    api = Api(node.url, specification)
    api("PUT", f"/v1/transactions/{xid}", {"mode": "interactive"})
    assert api("POST", f"/v1/transactions/{xid}/commit", {}).json["outcome"] == "committed"


def wait_for_rivals(cluster, node, rivals):
    words = f"another cluster of the same name runs on {rivals},"
    wait_until(
        lambda: words in (call("GET", f"{node.url}/readyz", timeout=5).member("detail") or ""),
        f"node {node.number} says: {words}",
        explain=cluster.log_tails,
    )
    assert not node.is_serving_leader()


def empty(node):
    node.kill()
    shutil.rmtree(node.data)


def test_a_state_restored_at_all_nodes_makes_no_three_leaders(tmp_path, specification):
    with Cluster(3, tmp_path, QUICK) as three:
        three.start()
        first, second, third = three.nodes
        commit(first, specification, "order-17")
        save = [program("concordat"), "--server", first.url, "cluster", "save", tmp_path / "saved"]
        subprocess.run(save, timeout=60, check=True, capture_output=True)
        three.close()
        for node in three.nodes:
            shutil.rmtree(node.data)
            restore = [*map(str, node.command), "--restore", tmp_path / "saved"]
            subprocess.run(restore, timeout=60, check=True, capture_output=True)
        first.start()
        wait_until(first.is_serving_leader, "the first node leads", explain=first.log_tail)
        second.start()
        third.start()
        for node, rivals in ((first, "nodes 2, 3"), (second, "nodes 1, 3"), (third, "nodes 1, 2")):
            wait_for_rivals(three, node, rivals)

        for node in (second, third):
            empty(node)
            node.start()
        wait_until(first.is_serving_leader, "the group that is left decides", explain=three.log_tails)
        assert call("GET", f"{first.url}/v1/inquiry/order-17").json["outcome"] == "committed"


def test_a_group_founded_beside_old_volumes_stops_when_they_return(tmp_path, specification):
    with Pods(3, tmp_path, QUICK) as pods:
        pods.scale(3)
        pods.wait_until_ready()
        first, second, third = pods.nodes
        commit(first, specification, "order-17")
        for node in pods.nodes:
            node.kill()
        empty(first)
        pods.annotations = {}  # A release with a record would not bootstrap the second cluster.
        pods.scale(1)
        pods.wait_until_ready()
        pods.scale(3)
        wait_for_rivals(pods, first, "nodes 2, 3")
        assert pods.wait_for_leader() in (second, third)
        status = subprocess.run(
            [program("concordat"), "--server", first.url, "cluster", "status"],
            timeout=60,
            capture_output=True,
            text=True,
            check=False,
        )
        assert status.returncode != 0
        assert status.stdout.count("belongs to another cluster") == 2, status.stdout
        assert "data-nodes-2, data-nodes-3" in status.stdout + status.stderr

        empty(first)
        first.start()
        leader = pods.wait_for_leader()
        assert call("GET", f"{leader.url}/v1/inquiry/order-17").json["outcome"] == "committed"


def test_a_machine_that_was_set_up_without_members_stops_only_itself(tmp_path, specification):
    def run(*command):
        return subprocess.run(command, timeout=30, capture_output=True, text=True, check=False)

    with Cluster(3, tmp_path, QUICK) as three:
        three.start()
        first, second, third = three.nodes
        assert run(program("concordat"), "-s", first.url, "cluster", "save", tmp_path / "saved").returncode == 0
        empty(third)
        three.wait_for_leader()
        refused = run(*third.command, "--restore", tmp_path / "saved")
        assert refused.returncode == 65 and "has a leader" in refused.stderr, refused

        peer_listen = ["--peer-listen", third.members[2].split(",")[1]]
        third.command = Node(3, int(third.url.rsplit(":", 1)[1]), 0, [], tmp_path, QUICK).command
        third.command += peer_listen
        third.start()
        wait_for_rivals(three, third, "nodes 1, 2")
        assert "node.members: is missing" in third.log_since_start()
        second.kill()
        second.start()
        for node in (first, second):
            wait_until(lambda url=node.url: call("GET", f"{url}/v1/cluster").member("strangers"), "it has met node 3")
        commit(three.wait_for_leader(), specification, "order-17")
        check = call("GET", f"{first.url}/v1/check").json["guarantees"][0]
        assert [(one["condition"], one["subjects"]) for one in check["findings"]] == [("other-group", ["node 3"])]
        assert Check([first.url]).code == 7
        assert call("GET", f"{third.url}/healthz").status == 503


def test_a_former_member_joins_a_group_whose_disks_are_all_new(tmp_path):
    """Node 4 has left, and the others get new volumes. It knows none of their disks when it returns."""

    def scale(count):
        for node in pods.scale(count):
            assert node.wait_for_exit() == 0
        wanted = list(range(1, count + 1))
        wait_until(lambda: voters() == wanted, f"the members are {wanted}", explain=pods.log_tails)
        pods.wait_until_ready()

    def voters():
        nodes = call("GET", f"{pods.all[0].url}/v1/cluster", timeout=5).member("nodes") or []
        return [node["id"] for node in nodes if node.get("votes", True)]

    with Pods(4, tmp_path, QUICK | {"node.replace_after": "1s"}) as pods:
        scale(4)
        scale(3)
        for node in reversed(pods.nodes):
            empty(node)
            scale(3)
        scale(4)
        assert (pods.nodes[3].data / "former-1").is_dir()
