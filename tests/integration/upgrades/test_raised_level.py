"""Level 6 rises only by command. Until then a group can go back to 0.5.0, whatever it has been used for."""

import subprocess

import pytest
import released
from checks import Check
from postgres import UNSYNCED, PostgresCluster
from shop import Customers, Order, Shop
from stack import Cluster, call, program, wait_until

EARLIER = released.commit_of("0.5.0")
BUYERS = (("ada", "lamp"), ("ben", "chair"))


def change(group, node, version):
    assert node.terminate() == 0, node.log_tail()
    node.command[0] = str(version)
    node.start()
    group.wait_until_ready()


def raise_level(node):
    return call("PUT", f"{node.url}/v1/cluster/level", {"level": 6})


def wait_for_commits(customers):
    wanted = len(customers.committed()) + 5
    wait_until(
        lambda: customers.failures or len(customers.committed()) >= wanted,
        "orders commit",
        explain=customers.shop.log_tails,
    )
    assert not customers.failures


def go_up_back_and_up(shop, customers, earlier):
    group = shop.cluster
    first, second, last = group.nodes
    for node in group.nodes:
        change(group, node, program("concordatd"))
        wait_for_commits(customers)
    customers.pause()
    for verb in ("pause", "resume"):
        command = [program("concordat"), "-s", first.url, "participant", verb, shop.INVENTORY_PARTICIPANT]
        command += ["--reason", "backup"]
        wait_until(lambda run=command: subprocess.run(run, timeout=60, check=False).returncode == 0, f"{verb} works")
    customers.resume()
    for node in group.nodes:
        change(group, node, earlier)
        wait_for_commits(customers)
    for node in (first, second):
        change(group, node, program("concordatd"))
    assert raise_level(first).status != 200
    assert call("GET", f"{first.url}/v1/cluster").json["level"] == 5
    change(group, last, program("concordatd"))


@pytest.mark.programs_of(EARLIER)
def test_the_way_back_ends_when_the_level_is_raised(tmp_path, monkeypatch):
    programs = released.build(EARLIER, "concordatd", "order-service", "inventory-service")
    with PostgresCluster(settings=UNSYNCED) as postgres:
        with monkeypatch.context() as environment:
            environment.setenv("CONCORDAT_BUILD_DIR", str(programs.parent))
            group = Cluster(3, tmp_path)
            shop = Shop(group, postgres, tmp_path)
        customers = Customers(shop, 2, lambda worker, number: Order(f"order-{worker}-{number}", *BUYERS[worker], 1))
        try:
            group.start()
            shop.start()
            shop.fill({item: 1_000_000 for _, item in BUYERS}, {name: 100_000_000 for name, _ in BUYERS})
            customers.resume()
            go_up_back_and_up(shop, customers, programs / "concordatd")
            node = group.wait_for_leader()
            assert {"level", "no-facts"} <= set(Check(group.urls).findings)
            wait_until(lambda: raise_level(node).status == 200, "the level is raised", explain=group.log_tails)
            wait_for_commits(customers)
            assert "level" not in Check(group.urls).findings
            node.kill()
            node.command[0] = str(programs / "concordatd")
            node.start()
            assert node.wait_for_exit() != 0
            assert "a newer version wrote it" in node.log_since_start()
            wait_for_commits(customers)
            customers.pause()
            node.command[0] = str(program("concordatd"))
            group.restart_the_dead()
            shop.wait_until_settled()
            assert shop.imbalances(customers.committed()) == []
        finally:
            customers.close()
            shop.close()
            group.close()


@pytest.mark.programs_of(EARLIER)
def test_a_released_founder_keeps_the_group_below_level_6(tmp_path):
    with Cluster(3, tmp_path) as group:
        new, _, old = group.nodes
        old.command[0] = str(released.program(EARLIER, "concordatd"))
        old.command += ["--set", "log.election_timeout=10s"]  # so a new node is the first leader
        group.start()
        assert call("GET", f"{group.wait_for_leader().url}/v1/cluster").json["level"] == 5
        save = [program("concordat"), "-s", new.url, "cluster", "save", tmp_path / "saved"]
        subprocess.run(save, timeout=60, check=True)
    new.data.rename(tmp_path / "lost")
    said = subprocess.check_output([*new.command, "--restore", tmp_path / "saved"], text=True, timeout=60)
    assert "below level 6, so it is unprotected" in said


@pytest.mark.programs_of(EARLIER)
def test_the_backup_of_an_upgraded_single_node_names_its_url(tmp_path):
    """The log of 0.5.0 does not have it."""
    (tmp_path / "copy").mkdir()
    with Cluster(1, tmp_path) as group:
        (node,) = group.nodes
        node.command[0] = str(released.program(EARLIER, "concordatd"))
        group.start()
        change(group, node, program("concordatd"))
        assert raise_level(node).status == 200
        wait_until(lambda: call("GET", f"{node.url}/v1/cluster").member("stamp"), "it shows its stamp")
        save = [program("concordat"), "-s", node.url, "cluster", "save", tmp_path / "saved"]
        subprocess.run(save, timeout=60, check=True)
        restore = [*Cluster(1, tmp_path / "copy").nodes[0].command, "--restore", tmp_path / "saved"]
        assert f"still, at {node.url}" in subprocess.check_output(restore, text=True, timeout=60)
