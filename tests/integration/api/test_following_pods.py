"""The group follows the number of pods, whoever changes it."""

import json
import shutil
import signal
import subprocess

import pytest
from api_client import Api, transaction
from pods import CLUSTER_ID, Pods
from stack import QUICK, Cluster, call, metric, program, wait_until


@pytest.fixture
def pods(tmp_path):
    with Pods(5, tmp_path, QUICK) as there:
        yield there


def members(node):
    """The ids of those that vote, as this node knows them."""
    answer = call("GET", f"{node.url}/v1/cluster", timeout=5)
    return {one["id"] for one in answer.json["nodes"] if one.get("votes", True)} if answer.status == 200 else None


def wait_for_members(pods, count):
    wanted = set(range(1, count + 1))
    wait_until(lambda: all(members(node) == wanted for node in pods.nodes), f"the members are {wanted}",
               explain=pods.log_tails)
    for node in pods.nodes:
        node.wait_until_ready()


def lose_first_node(pods):
    """Returns the leader. It counts a member as present for 2 s after that member's last message."""

    def views():
        return [call("GET", f"{node.url}/v1/cluster").json["nodes"][0] for node in pods.all[1:3]]

    wait_until(lambda: all(view.get("connected") for view in views()), "node 1 is connected", explain=pods.log_tails)
    pods.all[0].kill()
    wait_until(lambda: all(view.get("last_contact_ms", 0) > 2000 for view in views()), "node 1 is missed",
               explain=pods.log_tails)
    return pods.wait_for_leader()


def test_group_grows_and_shrinks_with_the_pods(pods, specification, make_participant, xid):
    """Nothing that was decided is lost. Nodes that come back after they have left join with a new disk."""
    pods.scale(1)
    wait_for_members(pods, 1)
    one, two = make_participant(pods), make_participant(pods)
    decided = []
    for count in (3, 5, 1, 3):
        decided.append(f"{xid}-{count}")
        committed = Api(pods.nodes[0].url, specification)("PUT", f"/v1/transactions/{decided[-1]}", transaction(one, two))
        assert committed.json["outcome"] == "committed"
        gone = pods.scale(count)
        assert [node.wait_for_exit() for node in gone] == [0] * len(gone)
        wait_for_members(pods, count)
        for name in decided:
            assert all(call("GET", f"{node.url}/v1/transactions/{name}").json["outcome"] == "committed" for node in pods.nodes)
    trail = json.loads(call("GET", f"{pods.nodes[0].url}/v1/audit?limit=100").text)["actions"]
    changes = [one["action"] for one in trail if one["who"] == "node" and one["action"].startswith("cluster.")]
    assert (changes.count("cluster.add-member"), changes.count("cluster.remove-member")) == (6, 4)


def test_a_restart_is_no_farewell(pods):
    """Whatever the API server says: the number of pods is the same, or it is not known."""
    pods.scale(3)
    wait_for_members(pods, 3)
    for refusal in (0, 403):
        pods.refusal = refusal
        node = pods.follower()
        assert node.terminate() == 0
        others = [other for other in pods.nodes if other is not node]
        assert all(members(other) == {1, 2, 3} for other in others)
        assert ("refused" in node.log_text()) == (refusal == 403)
        assert ("not_left" in node.log_text()) == (refusal == 403)
        node.start()
        node.wait_until_ready()


def test_pods_that_ended_without_a_word_leave_later(pods):
    """Their machines are gone, and the number was lowered."""
    pods.scale(5)
    wait_for_members(pods, 5)
    for node in pods.all[3:]:
        node.kill()
    pods.scale(3)
    wait_for_members(pods, 3)


def test_nobody_leaves_below_a_majority(pods):
    """Nodes 2 and 3 have what node 1 may lack, so they wait for it."""
    pods.scale(3)
    wait_for_members(pods, 3)
    first = pods.nodes[0]
    lose_first_node(pods)
    leaving = pods.stop_beyond(1)
    wait_until(lambda: any("has to wait" in node.log_text() for node in leaving), "they say so", explain=pods.log_tails)
    assert all(node.is_running() for node in leaving)
    first.start()
    assert [node.wait_for_exit() for node in leaving] == [0, 0]
    pods.nodes = [first]
    wait_for_members(pods, 1)


def test_a_leader_that_has_handed_over_is_said_to_wait(pods):
    """Its heir accepts the removal before it can know that node 1 is missing."""
    pods.scale(3)
    wait_for_members(pods, 3)
    leader = lose_first_node(pods)
    pods.replicas = 1
    leader.send_signal(signal.SIGTERM)
    (heir,) = (node for node in pods.all[1:3] if node is not leader)
    wait_until(lambda: "has to wait" in heir.log_text(), "the heir says so", explain=pods.log_tails)
    assert leader.is_running()


def test_stopping_pods_wait_for_a_busy_api_server(pods):
    """Meanwhile they are not ready, but they vote."""
    pods.scale(3)
    wait_for_members(pods, 3)
    assert metric(pods.nodes[0].url, "concordat_pods_unknown") == 0
    pods.refusal = 429
    leaving = pods.stop_beyond(1)
    for node in leaving:
        wait_until(lambda node=node: call("GET", f"{node.url}/readyz").status == 503, "it drains")
        assert metric(node.url, "concordat_pods_unknown") == 1
    pods.wait_for_leader()
    pods.refusal = 0
    assert [node.wait_for_exit() for node in leaving] == [0, 0]
    pods.nodes = pods.all[:1]
    wait_for_members(pods, 1)


def test_a_restart_ends_although_the_api_server_stays_down(tmp_path):
    with Pods(3, tmp_path, {**QUICK, "node.leave_deadline": "1s"}) as pods:
        pods.scale(3)
        wait_for_members(pods, 3)
        leader = pods.wait_for_leader()
        pods.refusal = 503
        assert leader.terminate() == 0
        log = leader.log_text()
        assert log.index("draining") < log.index("not_left")


def test_a_group_with_too_few_pods_says_how_many_it_needs(pods, specification):
    """A node says it whether it was ready before or has just started."""
    advice = "This cluster has members 1, 2, 3; Kubernetes wants 1 pod: scale to 3"
    pods.scale(3)
    wait_for_members(pods, 3)
    first = pods.nodes[0]
    for killed in (pods.all[1:3], [first]):
        for node in killed:
            node.kill()
        pods.scale(1)
        first.wait_for_url(f"{first.url}/livez")
        wait_until(lambda: advice in call("GET", f"{first.url}/readyz").text, "it advises", explain=pods.log_tails)
        assert Api(first.url, specification)("GET", "/v1/cluster").json["advice"] == advice
        assert advice in first.log_since_start()
    pods.scale(3)
    wait_for_members(pods, 3)


def cluster_id(node):
    return call("GET", f"{node.url}/v1/cluster").member("group_id")


def wait_for_record(pods):
    wait_until(lambda: pods.record.get(CLUSTER_ID, "") == cluster_id(pods.nodes[0]), "the leader records its cluster",
               explain=pods.log_tails)
    return pods.record[CLUSTER_ID]


def lose_volumes(*nodes):
    for node in nodes:
        node.kill()
        shutil.rmtree(node.data)
    for node in nodes:
        node.start()


@pytest.mark.parametrize("count", [1, 3])
def test_nodes_that_have_lost_all_volumes_start_no_other_cluster_by_themselves(pods, count):
    pods.scale(count)
    wait_for_members(pods, count)
    lost = wait_for_record(pods)
    lose_volumes(*pods.nodes)
    way_out = f"kubectl annotate --namespace shop configmap nodes-cluster {CLUSTER_ID}-"
    for node in pods.nodes:
        wait_until(lambda node=node: way_out in call("GET", f"{node.url}/readyz").text, "it waits", 20, pods.log_tails)
        assert all(words in node.log_since_start() for words in (lost, "recover.sh --namespace shop nodes backup 1"))
        assert call("GET", f"{node.url}/v1/cluster").json["is_new"]
    del pods.record[CLUSTER_ID]
    wait_for_members(pods, count)
    assert wait_for_record(pods) != lost


def test_one_lost_volume_is_no_lost_cluster(tmp_path):
    with Pods(3, tmp_path, {**QUICK, "node.replace_after": "6s"}) as pods:
        pods.scale(3)
        wait_for_members(pods, 3)
        recorded = wait_for_record(pods)
        lose_volumes(pods.nodes[0])
        wait_until(lambda: cluster_id(pods.nodes[0]) == recorded, "node 1 has joined", explain=pods.log_tails)
        assert "recover.sh" not in pods.nodes[0].log_text()


def test_a_missing_record_proves_nothing(pods):
    pods.record = None
    pods.scale(1)
    (node,) = pods.nodes
    wait_until(lambda: "nodes-cluster" in call("GET", f"{node.url}/readyz").text, "it says why", 20, pods.log_tails)
    assert call("GET", f"{node.url}/v1/cluster").json["is_new"]
    pods.record = {}
    wait_for_members(pods, 1)


def test_a_cluster_of_an_earlier_chart_gets_its_record(pods):
    annotations, pods.annotations = pods.annotations, {}
    pods.scale(1)
    wait_for_members(pods, 1)
    assert not pods.record
    pods.annotations = annotations
    wait_for_record(pods)


def test_a_removed_node_rejoins_without_an_api_server(tmp_path):
    """This is how the chart's jobs shrink a group, and grow it again over the kept volumes."""
    with Cluster(3, tmp_path, {**QUICK, "node.rejoin": "true"}) as three:
        three.start()
        first, last = three.nodes[0], three.nodes[2]

        def resize(count):
            command = [program("concordat"), "--server", first.url, "cluster", "resize", str(count)]
            subprocess.run([*command, "--wait", "60", "--yes", "--reason", "test"], check=True, timeout=90)

        resize(2)
        assert last.terminate() == 0
        assert not (last.data / "former-1").exists()
        last.start()
        resize(3)
        wait_for_members(three, 3)
        assert (last.data / "former-1").exists()
