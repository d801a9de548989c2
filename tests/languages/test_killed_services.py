"""Transactions over services in all languages, while the services are killed.

They use two-phase commit, three-phase commit and sagas in turn. `scripts/campaign languages` raises
CONCORDAT_TRANSACTIONS. CONCORDAT_SEED repeats the choices, not the timing.
"""

from __future__ import annotations

import os
import random
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from language import LANGUAGES, Language
from postgres import PostgresCluster
from run_seed import generator, generator_for
from secret_files import file_for
from stack import Cluster, call, free_ports, register_participant, wait_until

COUNT = int(os.environ.get("CONCORDAT_TRANSACTIONS", "42"))
KILLS = COUNT * 2 // 17  # 4 for 42, 40 for 340
CUSTOMERS = 6
PROTOCOLS = ("2pc", "3pc", "saga")
START_SECONDS = 300

pytestmark = pytest.mark.timeout(1500 + 5 * COUNT)  # without a cache, the services are built first


class Books:
    """A service in one language, with its database."""

    def __init__(self, name: str, postgres: PostgresCluster, database: str, folder: Path) -> None:
        language = Language(name)
        language.install()
        [self.port] = free_ports(1)
        self.participant = f"orders-{name}"
        self.database = database
        self.postgres = postgres
        self.url = f"http://127.0.0.1:{self.port}"
        log, secret = folder / f"{name}.log", Path(file_for(self.participant))
        self.program = language.service("service", self.port, postgres.url(database), log, secret_file=secret)

    def orders(self) -> set[str]:
        return {order for (order,) in self.postgres.execute(self.database, "SELECT id FROM orders")}


def submission(number: int, xid: str, books: list[Books], choice: random.Random) -> dict:
    """Each fourth is refused by one of the services. Some sagas fail at their last step, so all languages undo."""
    fails_last = number % 24 == 8
    protocol, refuses = PROTOCOLS[number % 3], choice.choice(books) if number % 4 == 0 and not fails_last else None
    branches = [
        {"participant": one.participant, "payload": {"order": xid, "quantity": 0 if one is refuses else 1}}
        for one in books
    ]
    branches.append({"participant": "inventory", "payload": {"sku": "lamp", "quantity": 10**6 if fails_last else 1}})
    if not fails_last:
        choice.shuffle(branches)
    if protocol != "saga":
        return {"protocol": protocol, "timeout": "60s", "branches": branches}
    return {
        "protocol": protocol,
        "timeout": "60s",
        "steps": [{"name": f"step-{at}", "compensation": {}, **branch} for at, branch in enumerate(branches)],
    }


def outcome_of(node: str, xid: str, body: dict) -> str:
    url = f"{node}/v1/transactions/{xid}"
    return wait_until(lambda: call("PUT", url, body, timeout=70).member("outcome"), f"the outcome of {xid}", 300)


def test_all_books_are_equal(
    postgres: PostgresCluster, new_database: Callable[..., str], coordinator: Cluster, stock: str, tmp_path: Path
) -> None:
    """What clients were told committed is in each of them, and nothing else."""
    choice = generator("the languages' campaign")
    [url] = coordinator.urls
    books = [Books(name, postgres, new_database(), tmp_path) for name in LANGUAGES]
    for one in books:
        one.program.start()
        one.program.wait_for_url(f"{one.url}/readyz", START_SECONDS)
        register_participant(coordinator, one.participant, one.url)
    [(before,)] = postgres.execute(stock, "SELECT quantity FROM stock")
    databases = [stock, *(one.database for one in books)]
    outcomes: dict[str, str] = {}

    victims = [one for _ in range(KILLS) for one in choice.sample(books, len(books))]  # each once in every round
    killed: list[str] = []
    share = COUNT // (KILLS + 1)  # transactions between two kills

    def customer(first: int) -> None:
        for number in range(first, COUNT, CUSTOMERS):
            # The kills set the pace, so that each one meets transactions however slowly the services start.
            due = min(number // share - 1, KILLS)
            wait_until(lambda due=due: len(killed) >= due or ended.is_set(), "the next kill", 600)
            xid = f"mixed-{number}"
            body = submission(number, xid, books, generator_for(number))
            outcomes[xid] = outcome_of(url, xid, body)
            if outcomes[xid] == "aborted" and number % 4 != 0:
                print(xid, body["protocol"], call("GET", f"{url}/v1/transactions/{xid}").member("detail"))

    ended = threading.Event()

    def killer() -> None:
        """One after the other, for a service that is killed while it starts would never do anything."""
        while len(killed) < KILLS and not ended.is_set():
            wait_until(
                lambda: len(outcomes) >= len(killed) * share + share // 2 or ended.is_set(), "more outcomes", 600
            )
            victim = victims[len(killed)]
            victim.program.kill()
            victim.program.start()
            victim.program.wait_for_url(f"{victim.url}/readyz", START_SECONDS)
            killed.append(victim.participant)

    def customers() -> None:
        try:
            list(pool.map(customer, range(CUSTOMERS)))
        finally:
            ended.set()

    with ThreadPoolExecutor(CUSTOMERS + 1) as pool:
        ordering = pool.submit(customers)
        try:
            killer()  # in this thread, because a service dies with the thread that started it
        except BaseException:
            ended.set()
            raise
        ordering.result()
    wait_until(lambda: not any(map(postgres.prepared_transactions, databases)), "nothing is prepared any more")
    committed = {xid for xid, outcome in outcomes.items() if outcome == "committed"}
    wait_until(
        lambda: all(
            call("GET", f"{url}/v1/transactions/{xid}").member("state") in ("committed", "aborted") for xid in outcomes
        ),
        "all participants have acknowledged",
        120,
    )
    print(f"{len(committed)} of {COUNT} committed, {len(killed)} kills")
    assert (len(outcomes), len(killed)) == (COUNT, KILLS) and 0 < len(committed) < COUNT
    assert {PROTOCOLS[number % 3] for number in range(COUNT) if f"mixed-{number}" in committed} == set(PROTOCOLS)
    undone = [call("GET", f"{url}/v1/transactions/mixed-{number}").member("detail") for number in range(8, COUNT, 24)]
    assert any("out of stock" in detail for detail in undone), f"no saga has reached its last step: {undone}"
    assert {one.participant: one.orders() ^ committed for one in books} == {one.participant: set() for one in books}
    assert postgres.execute(stock, "SELECT quantity FROM stock") == [(before - len(committed),)]
    for one in books:
        assert postgres.execute(one.database, "SELECT * FROM concordat_alarm") == []
        one.program.kill()
