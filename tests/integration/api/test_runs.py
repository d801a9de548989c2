"""When a group keeps the run of its stamp, which nodes a prepare names, and what a restore finds of the original."""

import hashlib
import subprocess
import urllib.request

import pytest
from api_client import Api, transaction
from stack import QUICK, Cluster, Node, call, program, wait_until
from test_cut_routes import during_a_cut


def stamp_of(group):
    """Once all running nodes have caught up with the leader."""

    def agreed():
        views = [call("GET", f"{node.url}/v1/cluster") for node in group.nodes if node.is_running()]
        is_level = len({(view.member("applied_index"), view.member("leader_id")) for view in views}) == 1
        return is_level and any(view.member("serving") for view in views) and views[0].member("stamp")

    return wait_until(agreed, "all nodes have the leader's stamp", explain=group.log_tails)


def offline(node, *arguments):
    return subprocess.check_output([*node.command, *arguments], text=True, timeout=60)


def test_elections_keep_the_run_and_a_start_of_a_majority_does_not(tmp_path):
    with Cluster(3, tmp_path, QUICK) as three:
        three.start()
        stamps = [stamp_of(three)]
        for node in three.nodes:
            assert node.terminate() == 0
            assert stamp_of(three) == stamps[0]
            three.restart_the_dead()
            assert stamp_of(three) == stamps[0]
        three.wait_for_leader().kill()
        assert stamp_of(three) == stamps[0]

        three.wait_for_leader().kill()
        three.restart_the_dead()
        stamps.append(stamp_of(three))
        three.close()
        three.start()
        stamps.append(stamp_of(three))

        three.close()
        first = three.nodes[0]
        offline(first, "--save", tmp_path / "saved")
        first.data.rename(tmp_path / "old")
        assert "the original cluster was not found" in offline(first, "--restore", tmp_path / "saved")
        first.start()
        stamps.append(stamp_of(three))
    assert len(set(stamps)) == 4
    assert len({stamp.split("-")[0] for stamp in stamps}) == 1


def test_another_group_at_the_address_of_a_removed_node_decides_nothing(tmp_path, make_participant):
    def named_for(xid):
        call("PUT", f"{three.wait_for_leader().url}/v1/transactions/{xid}", transaction(orders, orders))
        return orders.of(xid, "prepare")[0].body["coordinators"]

    with Cluster(3, tmp_path, QUICK) as three:
        three.start()
        orders = make_participant(three)
        stamp = stamp_of(three)
        stamped = [f"{url}/v1/g/{stamp}" for url in three.urls]
        assert named_for("before") == stamped
        removed = three.nodes[0]
        remove = [program("concordat"), "-s", three.urls[1], "member", "remove", "1", "--yes", "--reason", "moved"]
        subprocess.run(remove, timeout=90, check=True)
        removed.kill()
        wait_until(
            lambda: all(len(call("GET", f"{url}/v1/cluster").json["nodes"]) == 2 for url in three.urls[1:]),
            "both know of it",
        )
        assert named_for("after") == stamped[1:]

        removed.data.rename(tmp_path / "old")
        removed.command = Node(1, int(removed.url.rsplit(":", 1)[1]), 0, [], tmp_path, {}).command
        removed.start()
        wait_until(removed.is_serving_leader, "the other group serves", explain=removed.log_tail)
        assert call("GET", f"{stamped[0]}/v1/inquiry/before").status == 421
        assert call("GET", f"{stamped[1]}/v1/inquiry/before").json["outcome"] == "committed"


def download(url, file, headers=None):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(urllib.request.Request(url, headers=headers or {}), timeout=60) as answer:
        file.write_bytes(answer.read())


@pytest.mark.parametrize("original_is", ["running", "saved in a cut", "replaced by another group"])
def test_a_copy_leaves_the_participants_to_the_original(tmp_path, specification, make_participant, original_is):
    (tmp_path / "copy").mkdir()
    with Cluster(1, tmp_path) as original, Cluster(1, tmp_path / "copy") as copy:
        original.start()
        (node,) = original.nodes
        orders = make_participant(original)
        source = "node"
        if original_is == "saved in a cut":
            source = "cuts/" + during_a_cut(Api(node.url, specification), {"save": True}, lambda begun: begun["cut"])
        download(f"{node.url}/v1/{source}/state", tmp_path / "saved")
        is_gone = original_is == "replaced by another group"
        if is_gone:
            node.kill()
            node.data.rename(tmp_path / "lost")
            original.start()
        said = offline(copy.nodes[0], "--restore", tmp_path / "saved")
        assert ("was not found" if is_gone else f"still, at {node.url}") in said
        copy.start()
        call(
            "POST",
            f"{copy.urls[0]}/v1/transactions",
            transaction(orders, orders, timeout="30s" if is_gone else "300ms"),
        )
        assert bool(orders.calls) == is_gone


def test_a_restore_notices_a_node_that_wants_a_token(tmp_path):
    callers = tmp_path / "callers"
    callers.write_text(f"token operator admin {hashlib.sha256(b'secret').hexdigest()}\n")
    (tmp_path / "copy").mkdir()
    with Cluster(1, tmp_path, {"api.access_file": callers}) as original:
        (node,) = original.nodes
        node.start()
        node.wait_for_url(f"{node.url}/healthz")
        download(f"{node.url}/v1/node/state", tmp_path / "saved", {"Authorization": "Bearer secret"})
        (copy,) = Cluster(1, tmp_path / "copy").nodes
        listing_it = [*copy.command, "--member", node.members[0], "--restore", tmp_path / "saved"]
        assert (
            "has a leader" in subprocess.run(listing_it, capture_output=True, text=True, timeout=60, check=False).stderr
        )
        assert f"still, at {node.url}" in offline(copy, "--restore", tmp_path / "saved")
