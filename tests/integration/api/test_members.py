"""Members come and go while the group works: disks are lost, nodes are added and removed."""

import json
import re
import shutil
import subprocess

import pytest
from api_client import Api, transaction
from stack import QUICK, Cluster, Node, call, free_ports, program, wait_until


def concordat(nodes, *arguments):
    """The command line; of several nodes it asks one after the other."""
    urls = ",".join(node.url for node in (nodes if isinstance(nodes, list) else [nodes]))
    command = [str(program("concordat")), "--server", urls, *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, timeout=90, check=False)


def members(node):
    """The ids of the nodes that vote, as this one knows them; None while it cannot say."""
    answer = call("GET", f"{node.url}/v1/cluster", timeout=5)
    return {one["id"] for one in answer.json["nodes"] if one.get("votes", True)} if answer.status == 200 else None


def is_ready(node):
    return call("GET", f"{node.url}/readyz", timeout=5).status == 200


def commit(cluster, specification, make_participant, xid, leader=None):
    one, two = make_participant(cluster), make_participant(cluster)
    leader = leader or cluster.wait_for_leader()
    got = Api(leader.url, specification)("PUT", f"/v1/transactions/{xid}", transaction(one, two))
    assert got.json["outcome"] == "committed"


def knows(node, xid):
    answer = call("GET", f"{node.url}/v1/transactions/{xid}?consistency=stale", timeout=5)
    return answer.status == 200 and answer.member("outcome") == "committed"


@pytest.mark.parametrize("loses", ["follower", "leader"])
def test_lost_disk_heals_by_itself(tmp_path, specification, make_participant, xid, loses):
    """The node comes back with an empty disk and votes again, untouched by hands; then another one may go."""
    with Cluster(3, tmp_path, {**QUICK, "node.replace_after": "2s"}) as three:
        three.start()
        commit(three, specification, make_participant, xid)
        leader = three.wait_for_leader()
        lost = leader if loses == "leader" else three.follower()
        for _ in range(2):  # its second disk is lost as well
            lost.kill()
            shutil.rmtree(lost.data)
            lost.start()
            wait_until(lambda: is_ready(lost) and knows(lost, xid), "it votes again, and knows what was decided",
                       60, three.log_tails)
        trail = json.loads(concordat(lost, "-o", "json", "audit").stdout)["actions"]
        replaced = [(one["who"], one["object"]) for one in trail if one["action"] == "cluster.replace-member"]
        assert replaced == [("node", str(lost.number))] * 2
        restarted = next(node for node in three.nodes if node is not lost)
        said = len(restarted.log_text())
        assert restarted.terminate() == 0
        restarted.start()
        wait_until(lambda: is_ready(restarted) and all(
            one.get("connected", True) for one in call("GET", f"{restarted.url}/v1/cluster").json["nodes"]),
                   "it is back", explain=three.log_tails)
        assert "with another data directory" not in restarted.log_text()[said:]  # nobody looks for the lost ones
        others = [node for node in three.nodes if node is not lost]
        others[1].kill()
        commit(three, specification, make_participant, f"{xid}-with-it")
        wait_until(lambda: members(others[0]) == {1, 2, 3}, "the other one has heard of it", explain=three.log_tails)


def test_command_replaces_at_once(tmp_path, specification, make_participant, xid):
    """Without waiting for the time after which a silent member is given up."""
    with Cluster(3, tmp_path, {**QUICK, "node.replace_after": "0s"}) as three:
        three.start()
        commit(three, specification, make_participant, xid)
        lost = three.follower()
        leader = three.wait_for_leader()
        refused = concordat(leader, "member", "add", lost.number, "--yes", "--reason", "test")
        assert "belongs to the cluster, and is there" in refused.stderr
        lost.kill()
        shutil.rmtree(lost.data)
        lost.start()
        wait_until(lambda: call("GET", f"{leader.url}/v1/cluster").json.get("newcomers") == [lost.number],
                   "the leader knows that it waits", explain=three.log_tails)
        wait_until(lambda: f"concordat member add {lost.number}" in call("GET", f"{lost.url}/readyz").member("detail"),
                   "it says what to do", explain=three.log_tails)
        both = [lost, leader]  # an operator need not know who leads, nor which one is new
        assert f"concordat member add {lost.number}" in concordat(both, "cluster", "status").stdout

        def asked():  # refused until its predecessor counts as gone
            return concordat(both, "member", "add", lost.number, "--yes", "--reason", "new disk").returncode == 0

        wait_until(asked, "it is taken in", explain=three.log_tails)
        wait_until(lambda: is_ready(lost) and knows(lost, xid), "it votes again", 60, three.log_tails)
        trail = json.loads(concordat(leader, "-o", "json", "audit", "--limit", 1).stdout)["actions"]
        assert (trail[0]["action"], trail[0]["reason"]) == ("cluster.add-member", "new disk")


def test_a_member_counts_again_if_its_disk_returns_before_its_successor_has_begun(
        tmp_path, specification, make_participant, xid):
    """The node had started without its volume."""
    with Cluster(3, tmp_path, {**QUICK, "node.replace_after": "0s"}) as three:
        three.start()
        commit(three, specification, make_participant, xid)
        lost, leader = three.follower(), three.wait_for_leader()
        lost.kill()
        volume = lost.data.rename(tmp_path / "volume")
        lost.start()

        def cluster():
            return call("GET", f"{leader.url}/v1/cluster").json

        def accepted_while_frozen():  # refused until its predecessor counts as gone
            lost.resume()
            wait_until(lambda: cluster().get("newcomers"), "the leader knows that it waits", explain=three.log_tails)
            lost.pause()
            return call("POST", f"{leader.url}/v1/cluster/members", {"id": lost.number}).status == 202

        def learners():
            nodes = cluster()["nodes"]
            assert sorted(one["id"] for one in nodes) == [1, 2, 3]
            return [one["id"] for one in nodes if not one.get("votes", True)]

        wait_until(accepted_while_frozen, "the leader accepts the successor", explain=three.log_tails)
        wait_until(lambda: learners() == [lost.number], "the successor is named", explain=three.log_tails)
        lost.kill()
        shutil.rmtree(lost.data)
        volume.rename(lost.data)
        lost.start()
        wait_until(lambda: is_ready(lost) and not learners(), "it votes again", explain=three.log_tails)
        next(node for node in three.nodes[1:] if node is not lost).kill()  # participants register at the first
        commit(three, specification, make_participant, f"{xid}-with-it")


def test_a_node_that_began_without_members_does_not_lead_three_alone(tmp_path):
    with Cluster(3, tmp_path, QUICK) as three:
        first = three.nodes[0]
        alone = Node(1, int(first.url.rsplit(":", 1)[1]), 0, [""], tmp_path, QUICK)
        alone.start()
        alone.wait_until_ready()
        alone.terminate()
        first.start()
        assert first.wait_for_exit() == 2 and "set node.grow to true" in first.log_text()
        way_out = re.search(r"run concordatd (--data .* any)", first.log_text())[1]
        subprocess.run([program("concordatd"), *way_out.split()], timeout=60, check=True)
        three.start()
        assert members(three.wait_for_leader()) == {1, 2, 3}


def test_group_grows_from_one_and_shrinks(tmp_path, specification, make_participant, xid):
    """A single node becomes three, with what it had decided; then one goes, and its leader too."""
    with Cluster(3, tmp_path, QUICK) as three:
        first = three.nodes[0]
        port = int(first.url.rsplit(":", 1)[1])
        alone = Node(1, port, 0, [""], tmp_path, QUICK)
        alone.start()
        alone.wait_until_ready()
        commit(three, specification, make_participant, xid, alone)
        alone.terminate()
        first.command += ["--set", "node.grow=true"]
        for node in three.nodes:
            node.start()
        for node in three.nodes:
            node.wait_for_url(f"{node.url}/livez")
        first.wait_until_ready()
        resized = concordat(first, "cluster", "resize", 3, "--yes", "--reason", "grow")
        assert (resized.returncode, resized.stdout) == (0, "the group has 3 nodes\n"), resized.stderr
        for node in three.nodes[1:]:
            wait_until(lambda node=node: is_ready(node) and knows(node, xid), f"node {node.number} votes", 60,
                       three.log_tails)
        leader = three.wait_for_leader()
        assert members(leader) == {1, 2, 3}
        done = concordat(leader, "member", "remove", leader.number, "--yes", "--reason", "old machine")
        assert (done.returncode, done.stdout) == (0, f"node {leader.number} has left: you may switch it off\n"), done.stderr
        rest = [node for node in three.nodes if node is not leader]
        assert any(members(node) == {node.number for node in rest} for node in rest), "two are left"
        wait_until(lambda: all(members(node) == {node.number for node in rest} for node in rest), "both know it", 60,
                   three.log_tails)
        wait_until(lambda: not is_ready(leader), "the third is not ready any more", explain=three.log_tails)
        leader.kill()
        three.nodes.remove(leader)
        commit(three, specification, make_participant, f"{xid}-without-it")
        last = max(node.number for node in rest)
        kept = concordat(rest[0], "cluster", "resize", last, "--only-shrink", "--yes", "--reason", "as it is")
        assert kept.stdout == "the group has 2 nodes\n"
        refused = concordat(rest[0], "member", "remove", 9, "--yes", "--reason", "typing mistake")
        assert "node 9 does not belong to the cluster" in refused.stderr


@pytest.mark.parametrize("goes", ["follower", "leader"])
def test_who_was_let_go_still_serves_its_clients(tmp_path, specification, make_participant, xid, goes):
    """Until it is switched off: they may not have heard of it. Also when the one that led then does not lead any more."""
    with Cluster(4, tmp_path, QUICK) as four:
        four.start()
        leader = four.wait_for_leader()
        gone = leader if goes == "leader" else four.follower()
        assert concordat(leader, "member", "remove", gone.number, "--yes", "--reason", "old machine").returncode == 0
        rest = [node for node in four.nodes if node is not gone]
        wait_until(lambda: all(members(node) == {node.number for node in rest} for node in rest), "three are left", 60,
                   four.log_tails)
        wait_until(lambda: "leader_id" not in call("GET", f"{gone.url}/v1/cluster").json, "it hears nobody any more",
                   explain=four.log_tails)
        asked = concordat([gone, *rest], "cluster", "resize", 4, "--only-shrink", "--yes", "--reason", "as it is")
        assert asked.stdout == "the group has 3 nodes\n", asked
        four.nodes = [gone, *rest]  # participants are registered at the first one
        commit(four, specification, make_participant, xid, gone)
        four.wait_for_leader().kill()
        commit(four, specification, make_participant, f"{xid}-later", gone)


def test_who_was_away_follows_a_leader_that_joined_meanwhile(tmp_path, specification, make_participant, xid):
    """Neither its log nor its settings tell of it; the other members do."""
    with Cluster(3, tmp_path, QUICK) as three:
        three.start()
        away = three.follower()
        away.terminate()
        api, peers = free_ports(2)
        fourth = Node(4, api, peers, [*three.nodes[0].members, f"4,127.0.0.1:{peers},http://127.0.0.1:{api}"], tmp_path, QUICK)
        fourth.start()
        there = [node for node in three.nodes if node is not away]
        three.nodes = [*there, fourth]
        wait_until(lambda: concordat(there[0], "member", "add", 4, "--yes", "--reason", "more").returncode == 0,
                   "it is taken in", explain=three.log_tails)
        wait_until(lambda: is_ready(fourth), "it votes", 60, three.log_tails)

        def leads():
            concordat(there[0], "cluster", "transfer", "--to", 4, "--yes", "--reason", "test")
            return three.leader() is fourth

        wait_until(leads, "it leads", explain=three.log_tails)
        commit(three, specification, make_participant, xid)
        away.start()
        wait_until(lambda: knows(away, xid), "it has the leader's log", 60, lambda: away.log_tail())


def test_fourth_node_joins_by_its_own_list(tmp_path, specification, make_participant, xid):
    """The others need not know it before: it tells them where it is, and may lead."""
    with Cluster(3, tmp_path, QUICK) as three:
        three.start()
        commit(three, specification, make_participant, xid)
        api, peers = free_ports(2)
        listed = [*three.nodes[0].members, f"4,127.0.0.1:{peers},http://127.0.0.1:{api}"]
        fourth = Node(4, api, peers, listed, tmp_path, QUICK)
        fourth.start()
        three.nodes.append(fourth)
        wait_until(lambda: concordat(three.nodes[0], "member", "add", 4, "--yes", "--reason", "more").returncode == 0,
                   "it is taken in", explain=three.log_tails)
        wait_until(lambda: is_ready(fourth) and knows(fourth, xid), "it votes", 60, three.log_tails)

        def leads():
            concordat(three.nodes[0], "cluster", "transfer", "--to", 4, "--yes", "--reason", "test")
            return three.leader() is fourth

        wait_until(leads, "it leads", 60, three.log_tails)
        forwarded = Api(three.nodes[0].url, specification)("GET", f"/v1/transactions/{xid}")
        assert forwarded.json["outcome"] == "committed"
