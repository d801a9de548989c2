"""Machines that vanish without a word, and cables that are slow: the group finds and feeds its members again."""

from clients import FAST
from machines import MachineCluster, in_own_network
from ports import free_ports
from stack import call, register_participant, wait_until

PAYLOAD = "x" * 100_000
WAITING = 80  # transactions with two branches each, whose payloads make a state of 16 MB


def seen_by(node, other) -> dict:
    """What one node tells about another."""
    view = call("GET", f"{node.url}/v1/cluster", timeout=5)
    return next((one for one in view.member("nodes") or [] if one["id"] == other.number), {})


@in_own_network
def test_a_machine_that_vanished_is_found_at_its_new_address(tmp_path):
    """No connection was closed, and nothing answers at the old address: all others must look the name up again."""
    with MachineCluster(3, tmp_path, FAST) as cluster:
        cluster.start()
        lost = cluster.follower()
        others = [node for node in cluster.nodes if node is not lost]
        lost.machine.unplug()
        lost.kill()
        lost.machine.move("10.9.0.33")
        lost.start()
        for node in others:
            wait_until(lambda node=node: seen_by(node, lost).get("connected") and "trouble" not in seen_by(node, lost),
                       f"{node.name} reaches {lost.name}", explain=cluster.log_tails)
        wait_until(lambda: call("GET", f"{lost.url}/v1/cluster", timeout=5).member("leader_id"),
                   f"{lost.name} hears the leader", explain=cluster.log_tails)


@in_own_network
def test_a_snapshot_takes_its_time_on_a_slow_cable(tmp_path):
    """It takes a hundred heartbeats, and none of them makes it begin anew."""
    settings = {**FAST, "log.snapshot_after": "4MiB", "transactions.max_pending_size": "64MiB"}
    with MachineCluster(3, tmp_path, settings) as cluster:
        cluster.start()
        register_participant(cluster, "away", f"http://127.0.0.1:{free_ports(1)[0]}")
        behind = cluster.follower()
        behind.kill()
        leader = cluster.wait_for_leader()
        body = {"branches": [{"participant": "away", "payload": PAYLOAD}] * 2, "timeout": "10m"}
        for number in range(WAITING):
            answer = call("PUT", f"{leader.url}/v1/transactions/waits-{number}", body,
                          headers={"Prefer": "respond-async"})
            assert answer.status == 202, answer.text
        # On a busy machine the leader may still be writing it, and would send an earlier one first.
        wait_until(lambda: call("GET", f"{leader.url}/v1/cluster").member("snapshot_index") > WAITING - 21,  # 21 fill snapshot_after
                   "the leader has a snapshot of most of it", explain=cluster.log_tails)
        behind.machine.slow_down(megabits=24)
        before = behind.machine.received_bytes()
        behind.start()
        wait_until(lambda: call("GET", f"{behind.url}/v1/transactions/waits-{WAITING - 1}?consistency=stale",
                                timeout=5).status == 200, "it has what it missed", explain=cluster.log_tails)
        state = WAITING * 2 * len(PAYLOAD)
        assert behind.machine.received_bytes() - before < 2 * state
