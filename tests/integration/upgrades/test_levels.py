"""Nodes of two versions in one group, of which the later one understands more of the replicated state.

concordatd-next takes transactions that this version would overlook (programs/next_level.cpp). Whatever order the nodes are
upgraded in, they refuse such a transaction until the last one is there. Until the first one every node can go back, and
afterwards none can without a word. CONCORDAT_UPGRADES says how many orders are tried.
"""

import itertools
import json
import os
import subprocess

import pytest
from fake_participant import FakeParticipant
from stack import Cluster, call, program, register_participant, wait_until

FILLING = "x" * 20_000  # a few of them make a snapshot
ORDERS = list(itertools.permutations(range(3)))
ROUNDS = int(os.environ.get("CONCORDAT_UPGRADES", "1"))


def submit(node, xid, **metadata):
    return call("PUT", f"{node.url}/v1/transactions/{xid}",
                {"branches": [{"participant": "orders", "payload": {"filling": FILLING}}] * 2, "metadata": metadata})


def change(group, node, name):
    """The node goes on as that program."""
    assert node.terminate() == 0, node.log_tail()
    node.command[0] = str(program(name))
    node.start()
    node.wait_until_ready()
    group.wait_for_leader()
    wait_until(lambda: all(call("GET", f"{url}/v1/cluster").member("leader_id") for url in group.urls),
               "all nodes know the leader", explain=group.log_tails)


def refuse_what_is_new(group, later, xid):
    """All of them, and they say for whom it waits."""
    earlier = [node for node in group.nodes if node not in later]
    for node in later:
        answer = submit(node, f"{xid}-{node.number}", next="yes")
        assert (answer.status, answer.member("code")) == (503, "not-ready"), (answer, group.log_tails())
        assert answer.member("detail").startswith(tuple(f"node {other.number} " for other in earlier)), answer


def level(group):
    """None while that node knows no leader."""
    command = [program("concordat"), "-o", "json", "--server", group.urls[0], "cluster", "status"]
    ran = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
    return json.loads(ran.stdout)["level"] if ran.returncode == 0 else None


@pytest.mark.parametrize("round_", range(min(ROUNDS, len(ORDERS))))
def test_what_is_new_waits_for_the_last_node(tmp_path, rng, round_):
    order = ORDERS[round_] if ROUNDS > 1 else rng.choice(ORDERS)
    with FakeParticipant() as orders, Cluster(3, tmp_path, {"log.snapshot_after": "64KiB"}) as group:
        group.start()
        register_participant(group, "orders", orders.url)
        wait_until(lambda: (level(group) or 1) > 1, "the node has applied the first entry", explain=group.log_tails)
        at_first = wait_until(lambda: level(group), "cluster status knows the leader", explain=group.log_tails)
        later = []
        for number in order:
            refuse_what_is_new(group, later, f"early-{len(later)}")
            change(group, group.nodes[number], "concordatd-next")
            later.append(group.nodes[number])
            assert submit(later[0], f"known-{number}").member("outcome") == "committed", group.log_tails()

        first = later.pop(0)
        change(group, first, "concordatd")  # nothing new was used: it may go back
        refuse_what_is_new(group, later, "back")
        change(group, first, "concordatd-next")
        assert wait_until(lambda: level(group), "cluster status knows the leader", explain=group.log_tails) == at_first

        wait_until(lambda: submit(first, "new", next="yes").member("outcome") == "committed",
                   "all nodes are known to understand it", explain=group.log_tails)
        wait_until(lambda: (level(group) or 1) > at_first, "cluster status tells it", explain=group.log_tails)
        assert first.terminate() == 0, first.log_tail()
        first.command[0] = str(program("concordatd"))
        first.start()
        assert first.wait_for_exit() == 2
        assert "a newer version wrote it" in first.log_text()
        assert submit(later[0], "without-it").member("outcome") == "committed", group.log_tails()
