"""`concordat cluster save`: a backup is current, says what it holds, and destroys no better one."""

import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from stack import QUICK, Cluster, call, program, register_participant, wait_until
from stub import Stub

SETTINGS = QUICK | {"api.leader_wait": "500ms"}


def save(url, *arguments, cwd=None):
    done = subprocess.run(
        [program("concordat"), "-s", url, "cluster", "save", *arguments],
        cwd=cwd,
        capture_output=True,
        timeout=90,
        check=False,
    )
    done.stderr = done.stderr.decode()
    return done


def saved(url, *arguments):
    """What the command says. A busy machine may be electing a leader."""
    return wait_until(lambda: (done := save(url, *arguments)).returncode == 0 and done.stderr, "the state is saved")


def offline(node, *arguments):
    return subprocess.run([*map(str, node.command), *arguments], capture_output=True, text=True, timeout=60, check=True)


def assert_refused(node, file, *options):
    before = file.read_bytes()
    done = save(node.url, file, *options)
    assert done.returncode == 7 and file.read_bytes() == before, done.stderr
    return done.stderr


def test_only_a_current_node_gives_a_backup(tmp_path):
    file = tmp_path / "backup"
    with Cluster(3, tmp_path, SETTINGS) as group:
        group.start()
        behind = group.follower()
        behind.pause()
        others = Cluster(0, tmp_path)
        others.nodes = [node for node in group.nodes if node is not behind]
        register_participant(others, "stock", "http://127.0.0.1:9")
        behind.resume()
        assert ", 1 participant, " in saved(behind.url, file)

        removed = group.follower()
        rest = [node for node in group.nodes if node is not removed]
        wait_until(
            lambda: call("DELETE", f"{rest[0].url}/v1/cluster/members/{removed.number}").status == 202,
            "the removal begins",
        )
        wait_until(lambda: call("GET", f"{removed.url}/readyz").status == 503, "the node knows of its removal")
        assert_refused(removed, file)
        assert f"from {rest[0].url}" in saved(f"{removed.url},{rest[0].url}", file)

        removed.kill()
        survivor = group.wait_for_leader()
        group.follower().kill()
        assert "--stale" in assert_refused(survivor, file)
        assert call("GET", f"{survivor.url}/v1/node/state").status == 503
        with ThreadPoolExecutor(4) as pool:  # no later entry wakes a request that waits for a snapshot
            states = pool.map(lambda _: call("HEAD", f"{survivor.url}/v1/node/state?consistency=stale"), range(4))
            assert [state.status for state in states] == [200] * 4
        rescued = saved(survivor.url, "--stale", tmp_path / "rescued")
        assert ", 1 participant, " in rescued and "may be old" in rescued


def test_a_node_that_restarted_without_a_majority_gives_nothing(tmp_path):
    file = tmp_path / "backup"
    file.write_bytes(b"earlier")
    with Cluster(3, tmp_path, SETTINGS) as group:
        group.start()
        register_participant(group, "stock", "http://127.0.0.1:9")
        survivor = group.wait_for_leader()
        group.close()
        survivor.start()
        survivor.wait_for_url(f"{survivor.url}/livez")
        assert_refused(survivor, file)
        assert "concordatd --save" in assert_refused(survivor, file, "--stale")
        survivor.kill()
        assert ", 1 participant, " in offline(survivor, "--save", file).stdout


def test_a_backup_says_what_it_holds_and_keeps_a_better_one(cluster, tmp_path):
    folder = tmp_path / "backups"
    folder.mkdir()
    file = folder / "backup"
    with Cluster(1, tmp_path) as one:
        node = one.nodes[0]
        one.start()
        assert node.terminate() == 0
        offline(node, "--save", tmp_path / "early")
        one.start()
        register_participant(one, "stock", "http://127.0.0.1:9")
        for xid in ("a", "b", "c"):
            assert (
                call("PUT", f"{node.url}/v1/transactions/{xid}", {"mode": "interactive", "timeout": "60s"}).status
                == 201
            )
        assert call("POST", f"{node.url}/v1/transactions/c/abort", {}).status == 200
        for claim, names in (("claim-0001", "xy"), ("claim-0002", "y")):
            locks = [{"name": name, "mode": "shared"} for name in names]
            assert call("POST", f"{node.url}/v1/locks", {"owner": "me", "claim": claim, "locks": locks}).status == 200
        group = call("GET", f"{node.url}/v1/cluster").member("group_id")
        content = f" of group {group}: 2 unfinished and 1 finished transactions, 1 participant, 2 locks\n"
        for _ in range(2):
            said = saved(node.url, file)
            assert content in said and "warning" not in said, said
        entry = re.search(r"entry (\d+)", said)[1]
        assert f"entry {entry}{content}" in offline(node, "--inspect", file).stdout
        piped = save(node.url, "-", cwd=folder)
        assert piped.stdout.startswith(b"CCDTSNP\n") and content in piped.stderr
        assert list(folder.iterdir()) == [file]

        best = file.read_bytes()
        kept = folder / f"backup.{group}-{entry}"

        def assert_kept(said, reason):
            assert reason in said and str(kept) in said, said
            assert kept.read_bytes() == best != file.read_bytes()
            kept.replace(file)

        assert_kept(saved(cluster.nodes[0].url, file), "another cluster")
        node.kill()
        node.data.rename(tmp_path / "lost")
        offline(node, "--restore", tmp_path / "early")
        one.start()
        assert_kept(saved(node.url, file), "before the cluster was restored")
        saved(node.url, tmp_path / "later")
        node.kill()
        node.data.rename(tmp_path / "restored")
        (tmp_path / "lost").rename(node.data)
        assert "a later entry" in offline(node, "--save", tmp_path / "later").stdout


def test_an_incomplete_answer_replaces_nothing(cluster, tmp_path):
    file = tmp_path / "backup"
    saved(cluster.nodes[0].url, file)
    whole = file.read_bytes()
    with Stub(lambda *_: (200, whole[:-1], {"Content-Length": None, "Content-Type": None})) as proxy:
        done = save(proxy.url, file)
    assert done.returncode == 7 and "cut off" in done.stderr and file.read_bytes() == whole
