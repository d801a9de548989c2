"""Sagas of three services while everything is killed, one after the other: each ends as its client was told."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from run_seed import generator, generator_for
from secret_files import node_settings
from stack import QUICK, Cluster, call, register_participant, wait_until

NAMES = ("hotels", "flights", "payments")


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


@pytest.mark.timeout(300)
def test_sagas_survive_the_death_of_everything(group, databases, request):
    rng = generator(request.node.name)
    services = {name: database.service(undo="true", participant=name) for name, database in zip(NAMES, databases, strict=True)}
    for name, service in services.items():
        register_participant(group, name, service.base_url)
    told, stop = {}, threading.Event()

    def client(worker):
        """Insists under the same xid until somebody says the outcome."""
        numbers = itertools.count()
        while not stop.is_set():
            xid = f"trip-{worker}-{next(numbers)}"
            urls = itertools.cycle(group.urls)

            def outcome(xid=xid, urls=urls):
                got = call("PUT", f"{next(urls)}/v1/transactions/{xid}", trip(xid), timeout=10)
                return got.status == 200 and got.member("outcome")

            told[xid] = wait_until(outcome, f"{xid} has an outcome", 240)

    with ThreadPoolExecutor(4) as pool:
        clients = [pool.submit(client, worker) for worker in range(4)]
        try:
            victims = [*group.nodes, *services.values()]
            for victim in rng.sample(victims, len(victims)):
                before = len(told)
                wait_until(lambda before=before: len(told) > before + 4, "sagas go on")
                victim.kill()
                victim.start()  # A service's start returns when it listens.
                group.wait_until_ready()
        finally:
            stop.set()
        for one in clients:
            one.result()
    assert set(told.values()) == {"committed", "aborted"}
    outcomes = {xid: ended(group, xid).member("outcome") for xid in told}
    assert outcomes == told
    for database in databases:
        booked = dict(database.execute("SELECT name, count(*) FROM item WHERE name <> 'undone' GROUP BY name"))
        assert booked == {xid: 1 for xid, outcome in told.items() if outcome == "committed"}
