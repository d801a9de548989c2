"""Sagas of three services while everything is killed, one after the other: each ends as its client was told."""

import itertools
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest
from branch_process import Database
from postgres import UNSYNCED, PostgresCluster
from run_seed import generator, generator_for
from secret_files import node_settings
from stack import QUICK, Cluster, call, register_participant, wait_until
from standby import Standby

NAMES = ("hotels", "flights", "payments")
ROUNDS = int(os.environ.get("CONCORDAT_ROUNDS", "1"))  # in each, every process dies once


def trip(xid):
    """Hotel and flight side by side, then the payment, which may be refused. Every other hotel is on hold until then."""
    choice = generator_for(xid)
    refused, on_hold = choice.randrange(3) == 0, choice.randrange(2) == 0
    add, remove = f"INSERT INTO item VALUES ('{xid}', 1)", f"DELETE FROM item WHERE name = '{xid}'"

    def step(name, **members):
        return {"name": name, "participant": name, "payload": {"steps": [add], "result": "7"},
                "compensation": {"payload": {"steps": [remove]}}, **members}

    pay = {"steps": [add], "vote": "no" if refused else "yes"}
    hotels = step("hotels", after=[])
    if on_hold:
        hotels["hold"] = hotels.pop("compensation") is not None
    return {"protocol": "saga", "timeout": "60s", "steps": [
        hotels, step("flights", after=[]),
        {"name": "payments", "participant": "payments", "payload": pay, "after": ["hotels", "flights"], "compensation": None}]}


@pytest.fixture
def group(tmp_path):
    with Cluster(3, tmp_path, QUICK | node_settings()) as group:
        group.start()
        yield group


def ended(group, xid):
    def state():
        answers = [call("GET", f"{url}/v1/transactions/{xid}") for url in group.urls]
        return next((got for got in answers if got.status == 200 and got.member("finished_at")), None)
    return wait_until(state, f"{xid} has ended")


def submit_while_killing(group, saga, victims, clients, between_kills):
    """Returns the outcomes that the clients were told, which are those that the nodes have in the end."""
    told, stop = {}, threading.Event()

    def client(worker):
        """Insists under the same xid until somebody says the outcome."""
        numbers = itertools.count()
        while not stop.is_set():
            xid = f"trip-{worker}-{next(numbers)}"
            urls = itertools.cycle(group.urls)

            def outcome(xid=xid, urls=urls):
                got = call("PUT", f"{next(urls)}/v1/transactions/{xid}", saga(xid), timeout=10)
                return got.status == 200 and got.member("outcome")

            told[xid] = wait_until(outcome, f"{xid} has an outcome", 240)

    with ThreadPoolExecutor(clients) as pool:
        running = [pool.submit(client, worker) for worker in range(clients)]
        try:
            for victim in victims:
                before = len(told)
                wait_until(lambda before=before: len(told) > before + between_kills, "sagas go on")
                victim.kill()
                victim.start()  # A service's start returns when it listens.
                group.wait_until_ready()
        finally:
            stop.set()
        for one in running:
            one.result()
    assert set(told.values()) == {"committed", "aborted"}
    outcomes = {xid: ended(group, xid).member("outcome") for xid in told}
    assert outcomes == told
    return told


@pytest.mark.timeout(300)
def test_sagas_survive_the_death_of_everything(group, databases, request):
    services = {name: database.service(undo="true", participant=name) for name, database in zip(NAMES, databases, strict=True)}
    for name, service in services.items():
        register_participant(group, name, service.base_url)
    victims = [*group.nodes, *services.values()]
    told = submit_while_killing(group, trip, generator(request.node.name).sample(victims, len(victims)), 4, 4)
    for database in databases:
        booked = dict(database.execute("SELECT name, count(*) FROM item WHERE name <> 'undone' GROUP BY name"))
        assert booked == {xid: 1 for xid, outcome in told.items() if outcome == "committed"}


def transfer(xid):
    """Each step counts up one of a few accounts, and publishes the new count. One in eight is refused at the end."""
    choice = generator_for(xid)
    account = f"account-{choice.randrange(20)}"
    count = {"require": "UPDATE account SET changes = changes + 1 WHERE name = $1", "values": [account], "reason": "no account"}
    publish = {"add": "INSERT INTO concordat_outbox (topic, key, type) SELECT 'changes', convert_to(name, 'UTF8'), changes"
                      " FROM account WHERE name = $1", "values": [account]}

    def step(name, is_refused):
        work = [count, publish, {"add": "INSERT INTO item VALUES ($1, 1)", "values": [xid]}] + [count | {"values": ["none"]}] * is_refused
        undo = [count, publish, {"add": "DELETE FROM item WHERE name = $1", "values": [xid]}]
        return {"name": name, "participant": name, "payload": {"steps": work}, "compensation": {"payload": {"steps": undo}}}

    return {"protocol": "saga", "timeout": "60s", "steps": [step("hotels", False), step("flights", choice.randrange(8) == 0)]}


@pytest.mark.timeout(600)
def test_steps_that_share_commits_survive_the_death_of_everything(group, request):
    with PostgresCluster(settings=UNSYNCED) as primary, Standby(primary) as standby, ExitStack() as stack:
        primary.reload(synchronous_standby_names=Standby.NAME)
        databases = [stack.enter_context(closing(Database(primary))) for _ in range(2)]
        services = [database.service(participant=name) for name, database in zip(NAMES, databases, strict=False)]
        for name, database, service in zip(NAMES, databases, services, strict=False):
            database.execute("CREATE TABLE account AS SELECT 'account-' || n AS name, 0 AS changes FROM generate_series(0, 19) n")
            register_participant(group, name, service.base_url)
        victims = [*group.nodes, *services, primary, standby] * ROUNDS
        told = submit_while_killing(group, transfer, generator(request.node.name).sample(victims, len(victims)), 16, 80)
        for database in databases:
            booked = dict(database.execute("SELECT name, count(*) FROM item GROUP BY name"))
            assert booked == {xid: 1 for xid, outcome in told.items() if outcome == "committed"}
            published = database.execute("SELECT convert_from(key, 'UTF8'), array_agg(type::int ORDER BY id) FROM concordat_outbox GROUP BY 1")
            counted = database.execute("SELECT name, changes FROM account WHERE changes > 0")
            assert dict(published) == {name: list(range(1, changes + 1)) for name, changes in counted}
            (steps, commits), = database.execute("SELECT count(*), count(DISTINCT xid::text) FROM concordat_outbox")
            print(f"{steps} steps and undos in {commits} commits")
            assert commits < steps
