"""Disks that go back, vanish or rot under a group: no decision disappears without a word."""

import shutil
import signal
import subprocess

import pytest
from api_client import Api
from stack import QUICK, Cluster, call, program, wait_until

SETTINGS = QUICK | {"log.trailing_entries": "1"}


def commit(node, specification, xid):
    api = Api(node.url, specification)
    api("PUT", f"/v1/transactions/{xid}", {"mode": "interactive"})
    assert api("POST", f"/v1/transactions/{xid}/commit", {}).json["outcome"] == "committed"


def take_snapshot(node, folder):
    command = [program("concordat"), "--server", node.url, "cluster", "save", folder / "saved"]
    subprocess.run(command, timeout=60, check=True, capture_output=True)


def view(node):
    return call("GET", f"{node.url}/v1/cluster", timeout=5)


def test_a_snapshot_does_not_replace_decisions_that_its_sender_lacks(tmp_path, specification):
    with Cluster(3, tmp_path, SETTINGS) as three:
        three.start()
        witness = three.wait_for_leader()
        back, away = (node for node in three.nodes if node is not witness)
        away.kill()
        back.terminate()
        shutil.copytree(back.data, tmp_path / "copy")
        back.start()
        wait_until(lambda: witness.is_serving_leader() or back.is_serving_leader(), "two nodes decide")
        commit(witness, specification, "lost")
        back.kill()
        witness.terminate()
        shutil.rmtree(back.data)
        (tmp_path / "copy").rename(back.data)
        back.start()
        away.start()
        leader = three.wait_for_leader()
        for number in range(8):
            commit(leader, specification, f"later-{number}")
        take_snapshot(leader, tmp_path)
        witness.start()
        wait_until(
            lambda: "decisions are lost" in (call("GET", f"{witness.url}/readyz", timeout=5).member("detail") or ""),
            "the node reports the loss",
            explain=three.log_tails,
        )
        assert "which the cluster has lost" in view(leader).json["nodes"][witness.number - 1]["trouble"]
        assert view(witness).json["snapshot_index"] == 0


def test_a_damaged_or_deleted_snapshot_is_written_again(tmp_path, specification):
    with Cluster(3, tmp_path, SETTINGS) as three:
        three.start()
        away = three.follower()
        away.kill()
        leader = three.wait_for_leader()
        for number in range(4):
            commit(leader, specification, f"order-{number}")
        take_snapshot(leader, tmp_path)
        (snapshot,) = leader.data.glob("snapshot-*")
        snapshot.write_bytes(snapshot.read_bytes()[:-1])
        away.start()
        wait_until(lambda: view(away).member("snapshot_index"), "the node gets a snapshot", explain=three.log_tails)
        assert "this node writes a new snapshot" in leader.log_text()

        (snapshot,) = away.data.glob("snapshot-*")
        snapshot.unlink()
        wait_until(
            lambda: [file for file in away.data.glob("snapshot-*") if file.suffix != ".tmp"],
            "the node has a snapshot again",
            explain=away.log_tail,
        )
        away.terminate()
        away.start()
        away.wait_until_ready()


def replace_by_a_copy(data):
    shutil.copytree(data.rename(data.with_name("moved")), data)


@pytest.mark.parametrize(
    ("accident", "is_stopped"),
    [(shutil.rmtree, True), (lambda data: next(data.glob("*.segment")).unlink(), False), (replace_by_a_copy, False)],
    ids=["deleted-and-stopped", "segment-deleted", "replaced"],
)
def test_a_node_whose_files_vanish_saves_its_state_and_ends(tmp_path, specification, accident, is_stopped):
    with Cluster(1, tmp_path, {"log.segment_size": "16MiB"}) as one:
        one.start()
        node = one.nodes[0]
        commit(node, specification, "order-17")
        node.pause()
        accident(node.data)
        if is_stopped:
            node.send_signal(signal.SIGTERM)
        node.resume()
        assert node.wait_for_exit() == 70
        assert "was deleted, moved or replaced while the node was running" in node.log_text()
        node.start()
        assert node.wait_for_exit() != 0, "it must not found an empty group"
        assert "vanished while the node was running" in node.log_since_start()

        rescued = node.data.rename(tmp_path / "old") / "rescued.state"
        subprocess.run([*map(str, node.command), "--restore", rescued], timeout=60, check=True, capture_output=True)
        one.start()
        assert call("GET", f"{node.url}/v1/inquiry/order-17").json["outcome"] == "committed"
