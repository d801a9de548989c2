"""The coordinators lose their disks; the services keep theirs. Nothing may contradict what the services did."""

import shutil
import subprocess
import threading

import manual
import pytest
from postgres import UNSYNCED, PostgresCluster
from shop import Customers, Order, Shop
from stack import QUICK, Cluster, Node, call, free_ports, program, wait_until

STOCK = {"lamp": 100}
BALANCES = {"ada": 10_000}


@pytest.fixture
def own_shop(tmp_path):
    """Coordinators that the test may destroy, with services and databases of their own."""
    with PostgresCluster(settings=UNSYNCED) as postgres, Cluster(3, tmp_path, QUICK) as cluster:
        cluster.start()
        shop = Shop(cluster, postgres, tmp_path)
        try:
            shop.start()
            shop.fill(STOCK, BALANCES)
            yield shop
        finally:
            shop.close()


def order(name):
    return Order(name, "ada", "lamp", 1)


def commit(shop, *names):
    assert {shop.submit(order(name)) for name in names} == {"committed"}


def concordat(node, *arguments):
    done = subprocess.run([str(program("concordat")), "--server", node.url, *map(str, arguments)],
                          capture_output=True, text=True, timeout=90, check=False)
    return done.returncode == 0


def run(node, *arguments):
    """concordatd with the node's settings, as a command that ends."""
    return subprocess.run([*node.command, *map(str, arguments)], capture_output=True, text=True, timeout=90,
                          check=False)


def take_in(cluster, nodes):
    command = manual.block("docs/operating/members-and-backup.md", "member add 2")
    for node in nodes:
        node.start()
        _, *words = command.replace("2", str(node.number)).split()
        wait_until(lambda words=words: concordat(cluster.nodes[0], *words),
                   f"node {node.number} is taken in", explain=cluster.log_tails)
        node.wait_until_ready()


def commit_without(shop, name, absent):
    """Committed at one service; the other has voted and does not hear of it."""
    service, participant = absent
    first = next(one for one in shop.services if one is not service)
    first.pause()
    asking = threading.Thread(target=shop.submit, args=(order(name),))
    asking.start()
    shop.wait_for_vote(order(name), participant)
    service.kill()
    first.resume()
    asking.join()


def test_services_settle_what_a_saved_state_does_not_know(own_shop, tmp_path):
    """All coordinators lose their disks and begin again from a state that was saved before the last orders."""
    shop, cluster = own_shop, own_shop.cluster
    commit(shop, "before")
    saved = tmp_path / "saved"
    assert concordat(cluster.follower(), "cluster", "save", saved)
    commit(shop, "lost")
    commit_without(shop, "half", (shop.inventory, shop.INVENTORY_PARTICIPANT))
    shop.inventory.start()
    shop.wait_until_ready()
    for service in shop.services:  # from now on both vote, and hear no decision
        service.pause()
    asking = threading.Thread(target=shop.submit_once, args=(order("undecided"), cluster.wait_for_leader().url, 5))
    asking.start()
    wait_until(lambda: call("GET", f"{cluster.wait_for_leader().url}/v1/transactions/undecided").status == 200,
               "it is begun")
    for node in cluster.nodes:
        node.kill()
        shutil.rmtree(node.data)
    asking.join()

    first, *others = cluster.nodes
    done = run(first, "--restore", saved)
    assert done.returncode == 0, done.stderr
    first.start()
    first.wait_until_ready()
    for service in shop.services:
        service.resume()
    take_in(cluster, others)
    shop.wait_until_settled()
    assert shop.imbalances({"before", "lost", "half"}) == []
    commit(shop, "lost", "half", "after")  # the first two again, by clients that never heard
    shop.wait_until_settled()
    assert shop.imbalances({"before", "lost", "half", "after"}) == []


def begin_anew(cluster, survivor, folder):
    """As docs/operating/members-and-backup.md has it for a lost majority; the survivor becomes the first of the cluster's nodes."""
    saved = folder / "saved"
    done = run(survivor, "--save", saved)
    assert done.returncode == 0, done.stderr
    assert run(survivor, "--inspect", saved).returncode == 0
    survivor.data.rename(folder / "old")
    assert run(survivor, "--restore", saved).returncode == 0
    cluster.nodes.sort(key=lambda node: node is not survivor)
    survivor.start()
    survivor.wait_until_ready()


def test_one_disk_of_three_is_enough(own_shop, tmp_path):
    """The majority is lost for good: the node that is left begins a new group with all that it knows."""
    shop, cluster = own_shop, own_shop.cluster
    commit(shop, "one", "two")
    survivor = cluster.wait_for_leader()
    names = {"one", "two"}
    for node in cluster.nodes:
        node.kill()
        if node is not survivor:
            shutil.rmtree(node.data)
    begin_anew(cluster, survivor, tmp_path)
    take_in(cluster, cluster.nodes[1:])
    for name in names:
        assert call("GET", f"{cluster.nodes[2].url}/v1/transactions/{name}").json["outcome"] == "committed"
    commit(shop, "three")
    shop.wait_until_settled()
    assert shop.imbalances(names | {"three"}) == []

    survivor.kill()  # its old disk comes back: the group has nothing to do with it
    shutil.move(survivor.data, tmp_path / "new")
    shutil.move(tmp_path / "old", survivor.data)
    survivor.start()
    survivor.wait_for_url(f"{survivor.url}/livez")
    commit(shop, "four")
    assert call("GET", f"{survivor.url}/readyz").status == 503


def test_orders_go_on_through_all_changes(own_shop, tmp_path):
    """Two of three disks are lost, the group begins anew, grows to five and shrinks to three; every answer was right."""
    shop, cluster = own_shop, own_shop.cluster
    shop.fill({"chair": 1_000_000}, {"ben": 100_000_000})
    customers = Customers(shop, 4, lambda worker, number: Order(f"c{worker}-{number}", "ben", "chair", 1))
    try:
        customers.resume()
        assert customers.wait_for_outcomes(20, 60)
        survivor = cluster.wait_for_leader()
        for node in cluster.nodes:
            node.kill()
            if node is not survivor:
                shutil.rmtree(node.data)
        begin_anew(cluster, survivor, tmp_path)
        take_in(cluster, cluster.nodes[1:])
        listed = cluster.nodes[0].members
        for number in (4, 5):
            api, peers = free_ports(2)
            listed = [*listed, f"{number},127.0.0.1:{peers},http://127.0.0.1:{api}"]
            newcomer = Node(number, api, peers, listed, tmp_path, QUICK)
            take_in(cluster, [newcomer])
            cluster.nodes.append(newcomer)
        assert customers.wait_for_outcomes(20, 60)
        for _ in range(2):
            leaving = cluster.wait_for_leader()
            rest = [node for node in cluster.nodes if node is not leaving]
            wait_until(lambda leaving=leaving, rest=rest: concordat(
                rest[0], "member", "remove", leaving.number, "--yes", "--reason", "old"), "it may go")
            wait_until(lambda leaving=leaving: call("GET", f"{leaving.url}/readyz").status == 503, "it has gone",
                       explain=cluster.log_tails)
            cluster.nodes = rest
            leaving.kill()
        assert customers.wait_for_outcomes(20, 60)
        customers.pause()
    finally:
        customers.close()
    shop.wait_until_settled()
    assert shop.imbalances(customers.committed()) == []
