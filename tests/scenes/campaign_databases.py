"""Transactions over five languages and three databases, while services, the leader and database servers are killed.

Each language has one process, with a store on each database that it supports. Each transaction has one branch on each
database, at stores that the seed chooses. One process is down at a time.
"""

import contextlib
import itertools
import os
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import needs
import pytest
import stage
from mysql_server import MysqlServer
from postgres import PostgresCluster
from replicas import create_template
from run_seed import generator, generator_for
from secret_files import node_settings
from stack import Cluster, call, free_ports, register_participant, wait_until

COUNT = int(os.environ.get("CONCORDAT_TRANSACTIONS", "10000"))
KILLS = int(os.environ.get("CONCORDAT_KILLS", "100"))
CLIENTS = 8
ACCOUNTS = 64
PATIENCE = 400  # seconds


def start_language(language, declared, servers, cluster, folder):
    """Serves the language's last store of each database."""
    chosen = dict({stage.kind_of(store): (name, store) for name, store in declared["stores"].items()}.values())
    stores = [
        stage.Store(language, name, store, port, servers[stage.kind_of(store)], None)
        for (name, store), port in zip(chosen.items(), free_ports(len(chosen)), strict=True)
    ]
    log = folder / f"{language}.log"
    service = stage.scene_service(language, declared | {"stores": chosen}, stores, cluster.urls, log)
    for store in stores:
        store.service = service
        store.dialect.create()
        store.sql("CREATE TABLE wallet (id integer PRIMARY KEY, total bigint NOT NULL)")
        store.sql("CREATE TABLE entry (id integer PRIMARY KEY)")
        store.sql("INSERT INTO wallet VALUES " + ", ".join(f"({one}, 0)" for one in range(ACCOUNTS)))
        for name in (store.participant, f"{store.participant}-seats"):
            register_participant(cluster, name, store.url)
    service.start()
    return stores


def wait_until_ready(stores):
    for store in stores:
        store.service.wait_for_url(f"{store.url}/readyz", PATIENCE)


def branch(store, number, protocol, refuses):
    """No undo or confirmation is idempotent, so the totals show one that is repeated or lost."""

    def add(amount):
        return ["sql", f"UPDATE wallet SET total = total + {amount} WHERE id = {number % ACCOUNTS}"]

    enter, remove = ["sql", f"INSERT INTO entry VALUES ({number})"], ["sql", f"DELETE FROM entry WHERE id = {number}"]
    refusal = [["refuse", "no"]] * refuses
    work = {"participant": store.participant, "payload": {"do": [enter, add(number), *refusal]}}
    if protocol == "saga":
        undo = {"compensation": {"payload": {"do": [remove, add(-number)]}}}
        return work | {"name": store.kind} | ({"hold": True} if store.kind == "postgresql" else undo)
    if store.prepares:
        return work
    functions = {"reserve": [enter, *refusal], "confirm": [add(number)], "release": [remove]}
    return {"participant": f"{store.participant}-seats", "payload": functions}


def transact(number, stores, cluster):
    """Returns the protocol, and the stores at which the transaction has committed. A tenth is refused somewhere."""
    choice, kinds = generator_for(number), sorted({store.kind for store in stores})
    choice.shuffle(kinds)
    cast = [choice.choice([store for store in stores if store.kind == kind]) for kind in kinds]
    protocol, refusing = choice.choice(("2pc", "2pc", "2pc", "3pc", "saga")), choice.randrange(10 * len(cast))
    branches = [branch(store, number, protocol, place == refusing) for place, store in enumerate(cast)]
    body = {"protocol": protocol, "timeout": "15s", "steps" if protocol == "saga" else "branches": branches}
    urls = itertools.cycle(cluster.urls)

    def outcome():
        answer = call("PUT", f"{next(urls)}/v1/transactions/t{number}", body)
        assert answer.status in (0, 200, 202, 429, 500, 503, 504), answer
        return answer.status == 200 and answer.member("outcome")

    commits = wait_until(outcome, f"t{number} has an outcome", PATIENCE, cluster.log_tails) == "committed"
    assert refusing >= len(cast) or not commits
    return protocol, cast if commits else []


def transact_under_kills(stores, servers, cluster):
    """Each kill has its share of the transactions, and comes when half of them are answered."""
    victims = ["leader", *servers.values(), *dict.fromkeys(store.service for store in stores)]
    generator("the databases' kills").shuffle(victims)
    told = {}
    with ThreadPoolExecutor(CLIENTS) as clients:
        for turn, victim in zip(range(KILLS), itertools.cycle(victims), strict=False):
            numbers = range(len(told) + 1, (turn + 1) * COUNT // KILLS + 1)
            running = [clients.submit(transact, number, stores, cluster) for number in numbers]
            running[len(running) // 2].result()
            process = cluster.wait_for_leader() if victim == "leader" else victim
            process.kill()
            process.start()
            wait_until_ready(stores)
            told |= {number: one.result() for number, one in zip(numbers, running, strict=True)}
    return told


def audit(store, told):
    def is_undecided():
        return store.prepared() or (store.kind == "mariadb" and store.dialect.server.undecided(store.database))

    wait_until(lambda: not is_undecided(), f"{store.name} ends all branches", PATIENCE, store.service.log_tail)
    committed = {number for number, (_, cast) in told.items() if store in cast}
    assert committed, store.name
    assert {number for (number,) in store.sql("SELECT id FROM entry")} == committed, store.name
    totals = {one: sum(number for number in committed if number % ACCOUNTS == one) for one in range(ACCOUNTS)}
    assert dict(store.sql("SELECT id, total FROM wallet")) == totals, store.name
    assert store.sql("SELECT * FROM concordat_alarm") == [], store.name


@pytest.mark.timeout(900 + COUNT // 2 + 60 * KILLS)
def test_books_and_replicas_are_equal_after_kills(tmp_path):
    needs.mysql()
    with (
        PostgresCluster() as postgres,
        Cluster(3, tmp_path, node_settings()) as cluster,
        contextlib.ExitStack() as stack,
    ):
        cluster.start()
        create_template(postgres)
        servers, replicas, stores = {"postgresql": postgres}, {}, []
        for kind in ("mysql", "mariadb"):
            servers[kind] = stack.enter_context(MysqlServer(kind, "--innodb-lock-wait-timeout=5"))
            unsynced = ("--sync-binlog=0", "--innodb-flush-log-at-trx-commit=0")
            replicas[kind] = stack.enter_context(MysqlServer(kind, *unsynced, primary=servers[kind]))
        for language, declared in stage.declarations().items():
            stores += start_language(language, declared, servers, cluster, tmp_path)
            stack.callback(stores[-1].service.kill)
        assert {store.kind for store in stores} == set(servers)
        wait_until_ready(stores)
        told = transact_under_kills(stores, servers, cluster)
        unfinished = f"{cluster.urls[0]}/v1/transactions?order=newest&limit=1"
        wait_until(
            lambda: call("GET", unfinished).member("unfinished") == 0,
            "all transactions end",
            PATIENCE,
            lambda: call("GET", f"{unfinished}&unfinished=true").text,
        )
        committed = Counter(protocol for protocol, cast in told.values() if cast)
        print(f"\n{len(told)} transactions, {KILLS} kills, committed: {dict(committed)}")
        print("stores:", *(store.name for store in stores))
        for store in stores:
            audit(store, told)
            if store.kind in replicas:
                replicas[store.kind].wait_until_equal(servers[store.kind], store.database, PATIENCE)
        assert len(committed) == 3 and committed.total() > COUNT // 3
