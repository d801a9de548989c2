"""Transactions over PostgreSQL, MySQL and MariaDB while services, nodes and database servers are killed.

At the end each committed transaction has one effect in each database, no other has any, nothing is undecided, and the replicas
of MySQL and MariaDB equal their primaries. A replica notices what no answer shows. CONCORDAT_TRANSACTIONS and CONCORDAT_KILLS set
the size; `scripts/campaign mysql` runs 10,000 and 100. On a machine without MySQL the other two databases take part.

One process is down at a time: everything is ready again before the next kill.

MySQL gets its replica only in a run of a chosen size, because another server takes long to start.
"""

import contextlib
import functools
import itertools
import os
import threading
from collections import Counter
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait

import pymysql
import pytest
from mysql_branches import Database, insert
from mysql_server import MysqlServer, mysqld
from postgres import PostgresCluster
from run_seed import generator
from secret_files import file_for, node_settings
from stack import Cluster, Program, call, free_ports, program, register_participant, wait_until

TRANSACTIONS = int(os.environ.get("CONCORDAT_TRANSACTIONS", "80"))
KILLS = int(os.environ.get("CONCORDAT_KILLS", "7"))
CLIENTS = 8
SKUS = 32
STOCK = 1_000_000
PATIENCE = 400  # seconds for what a restart of everything may hold up


def transaction(number: int, names: list[str]) -> dict:
    """Of ten, six use two phases, two use three, and two are sagas. One in eleven has a no, at each participant in turn."""
    xid, sku = f"t{number}", f"s{number % SKUS}"
    do = [insert(xid), f"UPDATE stock SET quantity = quantity - 1 WHERE sku = '{sku}'"]
    undo = [f"DELETE FROM item WHERE name = '{xid}'", f"UPDATE stock SET quantity = quantity + 1 WHERE sku = '{sku}'"]
    branches = [{"participant": name,
                 "payload": {"steps": do, "release": undo, "vote": "no" if number % (11 * len(names)) == 11 * at else "yes"}}
                for at, name in enumerate(names)]
    if number % 10 < 8:
        return {"protocol": "2pc" if number % 10 < 6 else "3pc", "branches": branches}
    return {"protocol": "saga", "steps": [
        {"name": branch["participant"], "compensation": {"payload": {"steps": undo}}, **branch} for branch in branches]}


def crash_during_commits(database: Database) -> None:
    """Applications also commit outside branches, and the server's recovery must sort out both kinds."""
    has_begun = threading.Event()

    def commit_until_the_crash() -> None:
        with contextlib.suppress(pymysql.OperationalError), database.server.connect(database.name) as connection:
            while True:
                connection.query("INSERT INTO visit VALUES ()")
                has_begun.set()

    with ThreadPoolExecutor(2) as pool:
        for _ in range(2):
            pool.submit(commit_until_the_crash)
        try:
            wait_until(has_begun.is_set, "an ordinary transaction commits", PATIENCE)
        finally:
            database.server.kill()
    database.server.start()


class Stage:
    def __init__(self, stack: contextlib.ExitStack, folder, kinds: list[str]) -> None:
        self.cluster = stack.enter_context(Cluster(3, folder, node_settings()))
        self.cluster.start()
        self.postgres = stack.enter_context(PostgresCluster())
        self.postgres.execute("postgres", "CREATE TABLE item (name text); CREATE INDEX ON item (name); "
                                          "CREATE TABLE stock (sku text PRIMARY KEY, quantity bigint)")
        stock = "INSERT INTO stock VALUES " + ", ".join(f"('s{number}', {STOCK})" for number in range(SKUS))
        self.postgres.execute("postgres", stock)
        port, = free_ports(1)
        self.services = {"postgres": Program("branch_service", [
            program("branch_service"), "--database", self.postgres.url(), "--port", port, "--interval-ms", 200, "--grace-ms", 1000,
            "--secret-file", file_for("postgres"),
        ], folder / "postgres.log")}
        stack.callback(self.services["postgres"].kill)
        self.services["postgres"].start()
        self.urls = {"postgres": f"http://127.0.0.1:{port}"}
        self.databases, self.replicas = {}, {}
        for kind in kinds:
            server = stack.enter_context(MysqlServer(kind))
            if kind == "mariadb" or "CONCORDAT_KILLS" in os.environ:
                unsynced = ("--sync-binlog=0", "--innodb-flush-log-at-trx-commit=0")
                self.replicas[kind] = stack.enter_context(MysqlServer(kind, *unsynced, primary=server))
            database = self.databases[kind] = Database(server, "xa" if kind == "mysql" else "reservation", folder)
            stack.callback(database.stop_services)
            database.execute("DELETE FROM stock", stock, "CREATE TABLE visit (id serial PRIMARY KEY)")
            self.services[kind] = database.service(interval_ms=200, grace_ms=1000, lock_timeout=5, participant=kind)
            self.urls[kind] = self.services[kind].url
        self.wait_until_ready()
        for name, url in self.urls.items():
            register_participant(self.cluster, name, url)

    def wait_until_ready(self) -> None:
        """A service that loses its database during its start ends, so no server may be killed before this returns."""
        self.cluster.wait_until_ready()
        for name, service in self.services.items():
            service.wait_for_url(f"{self.urls[name]}/readyz", PATIENCE)

    def undecided(self) -> list[str]:
        return self.postgres.prepared_transactions() + [xid for database in self.databases.values() for xid in database.undecided()]

    def logs(self) -> str:
        return "\n".join([*(service.log_tail() for service in self.services.values()), self.cluster.log_tails()])

    def victims(self) -> list:
        """Functions that each kill one process and start it again."""

        def again(process):
            return lambda: (process.kill(), process.start())

        def leader():
            again(self.cluster.wait_for_leader())()

        servers = [again(self.postgres), *(functools.partial(crash_during_commits, database) for database in self.databases.values())]
        return [leader, *map(again, self.services.values()), *servers]

    def outcome(self, number: int) -> str:
        """Insists, node after node, until one says the outcome."""
        urls = itertools.cycle(self.cluster.urls)
        body = transaction(number, list(self.services))

        def told() -> str | None:
            answer = call("PUT", f"{next(urls)}/v1/transactions/t{number}", body)
            assert answer.status in (0, 200, 202, 429, 500, 503, 504), answer
            return answer.member("outcome") if answer.status == 200 else None

        return wait_until(told, f"t{number} has an outcome", PATIENCE, self.logs)

    def books(self) -> dict[str, tuple[Counter, dict]]:
        """Items, and what has left the stock, in each database."""
        readers = {"postgres": lambda sql: self.postgres.execute("postgres", sql)}
        readers |= {kind: database.execute for kind, database in self.databases.items()}
        return {kind: (Counter(name for name, in read("SELECT name FROM item")),
                       {sku: STOCK - left for sku, left in read("SELECT sku, quantity FROM stock") if left != STOCK})
                for kind, read in readers.items()}


@pytest.mark.timeout(900 + TRANSACTIONS // 2 + 30 * KILLS)
def test_books_and_replicas_are_equal_after_kills(tmp_path, request):
    rng = generator(request.node.name)
    with contextlib.ExitStack() as stack:
        stage = Stage(stack, tmp_path, ["mysql", "mariadb"] if mysqld() else ["mariadb"])
        victims = stage.victims()
        rng.shuffle(victims)
        clients = ThreadPoolExecutor(CLIENTS)
        stack.callback(clients.shutdown, wait=False, cancel_futures=True)
        answers = []

        def submit_up_to(count: int) -> None:
            answers.extend([clients.submit(stage.outcome, number) for number in range(len(answers), count)])

        # Each kill has its own share of the transactions, so that it meets clients at work however slow a restart is.
        for kill in range(KILLS):
            first = len(answers)
            submit_up_to((kill + 1) * TRANSACTIONS // (KILLS + 1))
            wait(answers[first:], return_when=FIRST_COMPLETED)
            victims[kill % len(victims)]()
            stage.wait_until_ready()
        submit_up_to(TRANSACTIONS)
        committed = [number for number, answer in enumerate(answers) if answer.result() == "committed"]
        expected = (Counter(f"t{number}" for number in committed), Counter(f"s{number % SKUS}" for number in committed))

        def differences() -> dict:
            return {kind: (items - expected[0], expected[0] - items, taken == expected[1])
                    for kind, (items, taken) in stage.books().items() if (items, taken) != expected}

        wait_until(lambda: not stage.undecided() and not differences(), "the books are equal and nothing is undecided", PATIENCE,
                   lambda: f"{stage.undecided()}\n{differences()}\n{stage.logs()}")
        assert 0 < len(committed) < TRANSACTIONS
        for database in stage.databases.values():
            assert database.execute("SELECT * FROM concordat_alarm") == []
        print(f"\n{TRANSACTIONS} transactions over {', '.join(stage.services)}, {len(committed)} committed, "
              f"{KILLS} kills")
        for kind, replica in stage.replicas.items():
            replica.wait_until_equal(stage.databases[kind].server, stage.databases[kind].name, PATIENCE)
