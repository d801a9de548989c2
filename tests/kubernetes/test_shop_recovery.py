"""The example shop on a cluster while buyers order: its services are replaced, and its group loses volumes.

The tests continue with one release, in their order. It needs no broker.
"""

from __future__ import annotations

import json
import subprocess
from base64 import b64decode
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import manual
import pytest
from buyers import KINDS
from cluster import PATIENTLY, PYTHON_IMAGE, RATE, SOURCE
from installed_shop import Shop, installed
from stack import wait_until

PAGE = "docs/operating/kubernetes-operations.md"
HERE = Path(__file__).parent
PLENTY = 10**12
COMMITTED, ABORTED, NOT_PLACED = 201, 409, 503


@pytest.fixture(scope="module")
def shop() -> Iterator[Shop]:
    with installed(has_kafka=False) as made:
        programs = (f"--from-file={HERE / name}" for name in ("shop.py", "buyers.py"))
        made.kubectl("create", "configmap", "customers", *programs)
        pod = (HERE / "shop.yaml").read_text(encoding="utf-8").replace("PYTHON_IMAGE", PYTHON_IMAGE)
        made.kubectl("apply", "--filename", "-", text=pod.replace("secretName: ", "secretName: shop-"))
        made.kubectl("wait", "--for=condition=Ready", "pod/customers", "--timeout=180s")
        yield made


def sql(shop: Shop, database: str, statement: str) -> list[str]:
    psql = ("psql", "--no-psqlrc", "--no-align", "--tuples-only", "--username", "postgres", database)
    return shop.kubectl("exec", "shop-postgres-0", "--", *psql, "--command", statement).split()


def rows(shop: Shop, name: str) -> dict[int, str]:
    """The xids of the orders in the database, by their amounts."""
    found = sql(shop, "orders", f"SELECT amount, id FROM customer_order WHERE customer LIKE '{name}-%'")
    return {int(amount): xid for amount, xid in (row.split("|") for row in found)}


def prepared(shop: Shop) -> list[str]:
    return sql(shop, "postgres", "SELECT gid FROM pg_prepared_xacts WHERE gid <> 'held'")


def wait_for_more_orders(shop: Shop, name: str) -> None:
    before = len(rows(shop, name))
    wait_until(lambda: len(rows(shop, name)) > before + KINDS, "orders are committed", 180)


@contextmanager
def buyers(shop: Shop, name: str) -> Iterator[list[dict]]:
    """Orders while the block runs. Afterwards the list has the answers, and the books must agree with them."""
    kinds = f"SELECT '{name}-' || kind, {PLENTY} FROM generate_series(0, {KINDS - 1}) kind"
    sql(shop, "orders", f"INSERT INTO customer_balance {kinds}")
    sql(shop, "inventory", f"INSERT INTO stock {kinds}")
    answers: list[dict] = []
    with ThreadPoolExecutor(1) as pool:
        python = ("exec", "customers", "--", "python3")
        ordering = pool.submit(shop.kubectl, *python, "/program/buyers.py", shop.namespace, name, str(RATE))
        try:
            wait_for_more_orders(shop, name)
            yield answers
            wait_for_more_orders(shop, name)
        finally:
            shop.kubectl(*python, "-c", f"open('/tmp/{name}.stop', 'w')")
        answers += json.loads(ordering.result())
    print(f"\n{name}: {Counter(answer['status'] for answer in answers)}")
    compare_books(shop, name, answers)


def compare_books(shop: Shop, name: str, answers: list[dict]) -> None:
    wait_until(lambda: not prepared(shop), lambda: f"no branch is prepared: {prepared(shop)}", 180)
    placed = rows(shop, name)
    for answer in answers:
        if answer["status"] in (COMMITTED, ABORTED, NOT_PLACED):
            assert (answer["amount"] in placed) == (answer["status"] == COMMITTED), answer
    paid = f"SELECT {PLENTY} - balance FROM customer_balance WHERE customer LIKE '{name}-%' ORDER BY customer"
    taken = f"SELECT {PLENTY} - quantity FROM stock WHERE sku LIKE '{name}-%' ORDER BY sku"
    amounts = [[amount for amount in placed if amount % KINDS == kind] for kind in range(KINDS)]
    assert sql(shop, "orders", paid) == [str(sum(some)) for some in amounts]
    assert sql(shop, "inventory", taken) == [str(len(some)) for some in amounts]


def recover(shop: Shop, command: str, code: int = 0) -> str:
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
    assert done.returncode == code
    return done.stdout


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
