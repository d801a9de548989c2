"""A node of this version goes on with the disk and the backup of each released one."""

import subprocess

import pytest
import released
import stored
from fake_participant import FakeParticipant, answer
from plain_service import PlainService
from stack import Cluster, call, program, register_participant, wait_until


@pytest.mark.parametrize("version", stored.since("0.1.0"))
def test_the_disk_of_a_released_version_is_opened_whole(version, tmp_path):
    known = stored.unpack(version, tmp_path)
    assert known["outcomes"]["refused"] == "aborted"
    with FakeParticipant() as orders, Cluster(1, tmp_path, stored.SETTINGS) as cluster:
        (node,) = cluster.nodes
        cluster.start()
        for xid, outcome in known["outcomes"].items():
            assert call("GET", f"{node.url}/v1/transactions/{xid}").member("outcome") == outcome, xid
        assert call("GET", f"{node.url}/v1/transactions/kept-3").json["metadata"] == {"order": "3"}
        view = call("GET", f"{node.url}/v1/cluster").json
        assert (view["level"], view.get("group_id"), "stamp" in view) == (6, known.get("group_id"), True)
        register_participant(cluster, "orders", orders.url)  # it has moved since
        wait_until(lambda: sum(one.xid == stored.UNHEARD and one.operation == "commit" for one in orders.calls) >= 2,
                   "the decision is delivered to both branches", explain=cluster.log_tails)
        if known["token"]:
            claim = {"owner": "job", "key": "another-key", "ttl": "15s", "claim": "another-claim", "locks": [{"name": "daily"}]}
            assert call("POST", f"{node.url}/v1/locks", claim).json["locks"][0]["token"] > known["token"]


@pytest.mark.parametrize("version", stored.since("0.4.0"))
def test_plain_sagas_and_locks_of_a_released_version_go_on(version, tmp_path):
    """The cluster of 0.4.0 has no id. Its unfinished sagas must keep their keys, although it now gets a stamp."""
    known = stored.unpack(version, tmp_path)["level_4"]
    with PlainService() as cards, Cluster(1, tmp_path, stored.SETTINGS) as cluster:
        cards.books.update({order: 1 for part in known.values() for order in part["unanswered"]})
        cluster.start()
        url = cluster.urls[0]

        def read(path):
            return call("GET", f"{url}/v1/{path}").json

        moved = call("PUT", f"{url}/v1/participants/cards", {"base_url": cards.url, "plain": stored.CARDS})
        assert moved.status == 200, moved
        for suffix, part in known.items():
            assert call("POST", url + part["hook"], {"done": True}).status == 200
            for name, state in (("paying", "committed"), ("refunding", "aborted"), ("accepted", "committed")):
                path = f"transactions/{name}{suffix}"
                wait_until(lambda path=path, state=state: read(path)["state"] == state, f"{path} is {state}",
                           explain=lambda path=path: str(read(path)))
            asked = {question.target for question in cards.questions}
            assert asked >= {f"/find?order={order}&key={key}" for order, key in part["unanswered"].items()}
            assert read(f"transactions/delayed{suffix}")["state"] == "committing"
            lock = read(f"locks/eu%2Fa{suffix}")
            assert (lock["slots"], lock["holders"][0]["metadata"]) == (3, {"url": "http://moved"})
            assert read(f"locks/report/done?name=monday{suffix}")["done"]
        assert read("participants/tenants")["metadata"] == {"tenant": "X-Tenant"}


@pytest.mark.parametrize("suffix", ["-snapshot", "-log"])
@pytest.mark.parametrize("version", stored.since("0.5.0"))
def test_what_a_released_version_has_stored_at_level_5_goes_on(version, suffix, tmp_path):
    known = stored.unpack(version, tmp_path)
    snapshot = max(tmp_path.glob("node-1/snapshot-*")).read_bytes()
    assert (b"CCS5" if version == "0.5.0" else b"CCS6") in snapshot
    for name in ("joined", "paused", "/jobs/7"):
        assert (f"{name}{suffix}".encode() in snapshot) == (suffix == "-snapshot")
    with (FakeParticipant() as account, PlainService() as films, PlainService() as tickets,
          Cluster(1, tmp_path, stored.SETTINGS) as cluster):
        cluster.start()

        def read(path):
            return call("GET", f"{cluster.urls[0]}/v1/{path}").json

        def ends_as(name, state):
            path = f"transactions/{name}{suffix}"
            wait_until(lambda: read(path)["state"] == state, lambda: f"{state}: {read(path)}")
            return read(path)

        assert read("cluster")["group_id"] == known["group_id"]
        assert read(f"participants/paused{suffix}")["paused"]

        register_participant(cluster, f"account{suffix}", account.url)
        joined = ends_as("joined", "committed")
        assert (joined["joined"], joined["branches"][0]["joined"]) == (True, stored.JOINED)
        assert account.of(f"joined{suffix}", "commit")

        films.script(*[(200, {"state": "ready", "url": "film.mp4"}, {})] * 20)
        register_participant(cluster, f"films{suffix}", films.url, plain=read(f"participants/films{suffix}")["plain"])
        assert ends_as("films", "committed")["branches"][0]["result"] == "film.mp4"
        assert {(seen.method, seen.target) for seen in films.calls} == {("GET", f"/jobs/7{suffix}")}

        register_participant(cluster, f"tickets{suffix}", tickets.url, plain=read(f"participants/tickets{suffix}")["plain"])
        ends_as("tickets", "aborted")
        assert {seen.target for seen in tickets.calls} == {"/undo"}


@pytest.mark.parametrize("version", stored.since("0.6.0"))
def test_what_a_released_version_has_stored_at_level_6_is_kept(version, tmp_path):
    known = stored.unpack(version, tmp_path)
    snapshot = max(tmp_path.glob("node-1/snapshot-*")).read_bytes()
    with Cluster(1, tmp_path, stored.SETTINGS) as cluster:
        cluster.start()

        def read(path):
            return call("GET", f"{cluster.urls[0]}/v1/{path}").json

        for suffix in ("-snapshot", "-log"):
            for name in ("stock", "lost", "resolved", "nightly"):
                assert (f"{name}{suffix}".encode() in snapshot) == (suffix == "-snapshot")
            assert read(f"participants/stock{suffix}").items() >= {"database": stored.DATABASE, "pinned": True}.items()
            assert [one["xid"] for one in read(f"participants/stock{suffix}/recheck")["lost"]] == [f"lost{suffix}"]
            assert read(f"transactions/resolved{suffix}")["outcome"] == "committed"
        assert read("cluster")["level"] == 6
        assert read(f"g/{known['stamp']}/v1/inquiry/{stored.UNHEARD}")["outcome"] == "committed"
        assert read("restore-point")["name"] == "nightly-log"
        assert read("transactions/owned")["caller"] == "shop"
        assert {"refused", "resolve"} <= {one["action"] for one in read("audit?limit=200")["actions"]}


@pytest.mark.parametrize("shard", ["shard-snapshot", "shard-log"])
@pytest.mark.parametrize("version", stored.since("0.6.0"))
def test_the_list_of_groups_of_a_released_version_is_kept(version, shard, tmp_path):
    stored.unpack(version, tmp_path)
    snapshots = b"".join(path.read_bytes() for path in tmp_path.glob(f"{shard}/node-1/snapshot-*"))
    assert (stored.SHARDS[1].encode() in snapshots) == (shard == "shard-snapshot")
    with Cluster(1, tmp_path / shard, stored.SETTINGS) as cluster:
        cluster.start()
        groups = call("GET", f"{cluster.urls[0]}/v1/groups").json["groups"]
        assert [one["name"] for one in groups] == stored.SHARDS


@pytest.mark.parametrize("version", stored.since("0.7.0"))
def test_a_replica_takes_over_only_an_address_that_was_stored_as_announced(version, tmp_path):
    stored.unpack(version, tmp_path)
    snapshot = max(tmp_path.glob("node-1/snapshot-*")).read_bytes()
    with FakeParticipant() as replica, Cluster(1, tmp_path, stored.SETTINGS) as cluster:
        cluster.start()
        url, headers = f"{cluster.urls[0]}/v1/participants", {"Concordat-Database": stored.DATABASE}
        replica.script("learn", answer(421, headers))  # a service answers the node's probe with its database id

        def address_of(name):
            return call("GET", f"{url}/{name}").json["base_url"]

        for suffix in ("-snapshot", "-log"):
            chosen, announced = f"chosen{suffix}", f"announced{suffix}"
            assert (announced.encode() in snapshot) == (suffix == "-snapshot")
            for name in (chosen, announced):  # the node answers before it has logged a change
                assert call("PUT", f"{url}/{name}?renew=true", {"base_url": replica.url}, headers=headers).status == 204
            wait_until(lambda name=announced: address_of(name) == replica.url, "the address has moved")
            assert address_of(chosen).endswith("/balancer")


def restore(cluster, *options):
    """The stored backups grow older than --restore accepts by itself."""
    return subprocess.run([*cluster.nodes[0].command, "--force", "--restore", *options], capture_output=True, text=True, timeout=60, check=False)


@pytest.mark.parametrize("version", stored.since("0.2.0"))  # 0.1.0 makes no backups
def test_the_backup_of_a_released_version_is_restored_whole(version, tmp_path):
    known = stored.unpack(version, tmp_path / "lost")
    with FakeParticipant() as orders, Cluster(1, tmp_path, stored.SETTINGS) as cluster:
        done = restore(cluster, stored.backup(version, tmp_path))
        assert done.returncode == 0, done.stderr
        assert ("below level 6, so it is unprotected" in done.stdout) == ("stamp" not in known)
        cluster.start()
        url = f"{cluster.urls[0]}/v1"
        for xid, outcome in known["outcomes"].items():
            assert call("GET", f"{url}/transactions/{xid}").member("outcome") == outcome, xid
        assert call("GET", f"{url}/transactions/kept-3").json["metadata"] == {"order": "3"}
        view = call("GET", f"{url}/cluster").json
        assert (view["level"], view.get("group_id")) == (6, known.get("group_id"))
        register_participant(cluster, "orders", orders.url)
        wait_until(lambda: len(orders.of(stored.UNHEARD, "commit")) >= 2, "the decision is delivered", explain=cluster.log_tails)
        # The lost cluster may have committed this branch, and may have granted this lock.
        asked = call("GET", f"{url}/g/{view['stamp']}/v1/inquiry/later", headers={"Concordat-Branch": "0 orders"})
        assert asked.status == 404, asked
        claim = {"owner": "job", "claim": "another-claim", "locks": [{"name": "daily"}]}
        assert call("POST", f"{url}/locks", claim, headers={"Prefer": "wait=0"}).member("state") == "waiting"


def test_the_backup_of_an_upgraded_node_names_its_url(tmp_path):
    """The log of 0.5.0 does not have it. A restore looks for the original cluster there."""
    stored.unpack("0.5.0", tmp_path)
    (tmp_path / "copy").mkdir()
    with Cluster(1, tmp_path, stored.SETTINGS) as cluster:
        cluster.start()
        subprocess.run([program("concordat"), "-s", cluster.urls[0], "cluster", "save", tmp_path / "saved"], timeout=60, check=True)
        assert f"still, at {cluster.urls[0]}" in restore(Cluster(1, tmp_path / "copy"), tmp_path / "saved").stdout


def test_replay_grants_no_lock_that_waited_after_a_restore(tmp_path):
    """Version 0.9.0 has restored a backup from before the first lock. Its log then has a claim, which waits."""
    with Cluster(1, tmp_path) as cluster:
        stored.unpack("special/restored-below-level-3", tmp_path)
        cluster.start()
        lock = call("GET", f"{cluster.urls[0]}/v1/locks/daily").json
        assert (lock["holders"], lock["waiting"]) == ([], 1)


def test_a_restore_point_that_does_not_name_itself_is_restored(tmp_path):
    """`concordat restore-point nightly --state FILE` of version 0.5.0 has written the file."""
    file = stored.backup("special/restore-point", tmp_path)
    with Cluster(1, tmp_path) as cluster:
        assert "leave --point out" in restore(cluster, file, "--point", "nightly").stderr
        assert restore(cluster, file).returncode == 0
        cluster.start()
        assert call("GET", f"{cluster.urls[0]}/v1/transactions/order-1").member("outcome") == "committed"


def test_there_is_a_disk_of_each_released_version():
    assert list(released.VERSIONS.values()) == stored.since("0.1.0")
