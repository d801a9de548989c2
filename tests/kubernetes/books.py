"""Buyers who order from the example services on a cluster, and the comparison of their answers with both databases."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from buyers import KINDS
from cluster import PYTHON_IMAGE, RATE
from installed_shop import Shop
from stack import wait_until

HERE = Path(__file__).parent
PLENTY = 10**12
COMMITTED, ABORTED, NOT_PLACED = 201, 409, 503


def start_buyers_pod(shop: Shop) -> None:
    programs = (f"--from-file={HERE / name}" for name in ("shop.py", "buyers.py"))
    shop.kubectl("create", "configmap", "customers", *programs)
    pod = (HERE / "shop.yaml").read_text(encoding="utf-8").replace("PYTHON_IMAGE", PYTHON_IMAGE)
    shop.kubectl("apply", "--filename", "-", text=pod)
    shop.kubectl("wait", "--for=condition=Ready", "pod/customers", "--timeout=180s")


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
