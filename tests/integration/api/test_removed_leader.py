"""A leader never removes itself. It hands over, and its heir answers the request."""

import pytest
from stack import QUICK, Cluster, call, wait_until
from test_members import members


def remove(asked, leaving):
    return call("DELETE", f"{asked.url}/v1/cluster/members/{leaving.number}?reason=moving")


@pytest.mark.parametrize("asked", ["leader", "follower"])
def test_one_request_removes_the_leader(tmp_path, asked):
    with Cluster(3, tmp_path, {"api.leader_wait": "30s"}) as group:
        group.start()
        leader, follower = group.wait_for_leader(), group.follower()
        answer = remove(leader if asked == "leader" else follower, leader)
        assert answer.status == 202 and answer.json["leader_id"] != leader.number, answer
        rest = [node for node in group.nodes if node is not leader]
        wait_until(lambda: members(rest[0]) == {node.number for node in rest}, "two are left", explain=group.log_tails)
        group.nodes = [*rest, leader]

        def removals():
            actions = call("GET", f"{rest[0].url}/v1/audit").json.get("actions", [])
            return [one["reason"] for one in actions if one["action"] == "cluster.remove-member"]

        assert wait_until(removals, "the heir has recorded it") == ["moving"]


def test_two_nodes_elect_a_leader_although_one_crashed_just_before_the_removal_of_the_other(tmp_path):
    with Cluster(2, tmp_path, QUICK) as group:
        group.start()
        leader, other = group.wait_for_leader(), group.follower()
        other.kill()
        assert remove(leader, leader).status in (409, 503)
        other.start()
        group.wait_until_ready()
        assert members(other) == {1, 2}
