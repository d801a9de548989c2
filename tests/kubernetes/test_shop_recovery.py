"""The example shop on a cluster while buyers order: its services are replaced, and its group loses volumes.

The tests continue with one release, in their order. It needs no broker.
"""

from __future__ import annotations

import re
import subprocess
from base64 import b64decode
from collections.abc import Iterator

import manual
import pytest
from books import ABORTED, COMMITTED, buyers, prepared, rows, sql, start_buyers_pod
from cluster import PATIENTLY, SOURCE
from installed_shop import Shop, installed
from stack import wait_until

PAGE = "docs/operating/kubernetes-operations.md"


@pytest.fixture(scope="module")
def shop() -> Iterator[Shop]:
    with installed(has_kafka=False) as made:
        start_buyers_pod(made)
        yield made


def recover(shop: Shop, command: str, code: int | None = 0) -> str:
    script, *words = command.split()
    done = subprocess.run(
        [SOURCE / script, "--namespace", shop.namespace, *words],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=1500,
        check=False,
    )
    print(done.stdout)
    assert code in (None, done.returncode)
    return done.stdout


def restore_backup(shop: Shop, command: str) -> None:
    """A volume may be tied to another machine than the backups."""
    if other := re.search(r"Name node (\d) instead", recover(shop, command, code=None)):
        recover(shop, command.replace("1", other[1]))


def status_at(shop: Shop, node: int) -> str:
    token = b64decode(shop.kubectl("get", "secret", "shop-operator", "--output", "jsonpath={.data.token}")).decode()
    command = ["kubectl", "--namespace", shop.namespace, "exec", "--stdin", f"shop-{node}", "--", "/usr/bin/concordat"]
    command += ["--server", "https://localhost:8700", "--ca", "/etc/concordat/tls/ca.crt", "--token-file", "/dev/stdin"]
    done = subprocess.run(
        [*command, "cluster", "status"], input=token, capture_output=True, text=True, timeout=60, check=False
    )
    return done.stdout + done.stderr


def lose_volumes(shop: Shop, *nodes: int) -> None:
    shop.kubectl("delete", "persistentvolumeclaim", *(f"data-shop-{node}" for node in nodes), "--wait=false")
    shop.kubectl("delete", "pod", *(f"shop-{node}" for node in nodes), "--grace-period=1")


def test_a_rolling_update_of_the_services_leaves_no_order_without_an_outcome(shop):
    def pods() -> set[str]:
        selector = "app.kubernetes.io/component in (order, inventory)"
        return set(shop.kubectl("get", "pods", "--selector", selector, "--output", "name").split())

    old = pods()
    with buyers(shop, "rollout") as answers:
        shop.upgrade("--set", "order.resources.limits.memory=300Mi,inventory.resources.limits.memory=300Mi", *PATIENTLY)
        wait_until(lambda: old.isdisjoint(pods()), "the old pods have ended", 180)
    assert [answer for answer in answers if answer["status"] not in (COMMITTED, ABORTED)] == []


def test_the_group_recovers_from_one_volume(shop):
    history = shop.helm("history", "shop")
    with buyers(shop, "disk"):
        early = rows(shop, "disk")
        # Orders of one customer wait for this row, and have prepared their goods when the nodes die.
        lock = "SELECT FROM customer_balance WHERE customer = 'disk-0' FOR UPDATE"
        sql(shop, "orders", f"BEGIN; {lock}; PREPARE TRANSACTION 'held'")
        wait_until(lambda: prepared(shop), "orders are in flight")
        lose_volumes(shop, 1, 3)
        sql(shop, "orders", "ROLLBACK PREPARED 'held'")
        wait_until(
            lambda: "recover.sh" in status_at(shop, 2), "the status names the way", 180, lambda: status_at(shop, 2)
        )
        print(f"\nprepared without a group: {prepared(shop)}")
        assert "holds no log" in recover(shop, manual.block(PAGE, "shop disk").replace("2", "1"), code=1)
        assert "former-1" in recover(shop, manual.block(PAGE, "shop disk"))
    assert shop.knows(early[min(early)])
    assert shop.helm("history", "shop") == history


def test_only_the_newest_backups_stay(shop):
    first, _, third = (shop.back_up() for _ in range(3))
    assert (len(first), len(third)) == (1, 2)
    assert first[0] not in third


def test_a_backup_replaces_newer_volumes_only_by_force_and_only_once(shop):
    def machines(component: str) -> list[str]:
        selector = f"app.kubernetes.io/component={component}"
        return shop.kubectl("get", "pods", "--selector", selector, "--output", "jsonpath={..nodeName}").split()

    def some_order(name: str) -> str:
        with buyers(shop, name):
            pass
        return min(rows(shop, name).values())

    saved, lost = min(rows(shop, "disk").items())[1], some_order("lost")
    nodes, backups = machines("coordinator"), machines("backup")[0]
    node = nodes.index(backups) + 1 if backups in nodes else 1  # a volume may be tied to its machine
    command = manual.block(PAGE, "shop backup").replace("1", str(node))
    volume = shop.kubectl("get", "pvc", "shop-backups", "--output", "jsonpath={.spec.volumeName}")
    is_local = shop.kubectl("get", "pv", volume, "--output", "jsonpath={.spec.local}")
    for far in (number for number, machine in enumerate(nodes, 1) if is_local and machine != backups):
        assert f"Name node {node} instead" in recover(shop, command.replace(str(node), str(far)), code=1)
        assert machines("coordinator") == nodes
    assert "no such file" in recover(shop, f"{command} missing.state --force", code=1)
    assert "may hold decisions" in recover(shop, command, code=1)
    assert recover(shop, f"{command} --force").count("the old files are in") == 3
    later = some_order("later")

    # Neither a rollback nor the loss of the restored volume restores again.
    shop.helm("rollback", "shop", "1", *PATIENTLY)
    lose_volumes(shop, node)
    shop.kubectl("wait", f"pod/shop-{node}", "--for=create", "--timeout=5m")
    shop.kubectl("wait", f"pod/shop-{node}", "--for=condition=Ready", "--timeout=5m")
    assert [shop.knows(xid) for xid in (saved, lost, later)] == [True, False, True]

    assert "no node would keep" in recover(shop, "helm/concordat/recover.sh shop set-aside 1 2 3", code=1)
    assert "the old files are in" in recover(shop, "helm/concordat/recover.sh shop set-aside 3")
    assert shop.knows(later)
    assert shop.restarts() == {}


def test_lost_volumes_wait_for_the_backup(shop):
    with buyers(shop, "saved"):
        pass
    shop.back_up()
    cluster = shop.record()
    shop.upgrade(*PATIENTLY)
    shop.helm("rollback", "shop", "1", *PATIENTLY)
    lose_volumes(shop, 1, 2, 3)
    wait_until(
        lambda: f"had the cluster {cluster}" in status_at(shop, 1), "the nodes wait", 180, lambda: status_at(shop, 1)
    )
    restore_backup(shop, manual.block(PAGE, "shop backup"))
    assert shop.knows(max(rows(shop, "saved").values()))
    assert shop.record() == cluster
    with buyers(shop, "restored"):
        pass
