"""Purchases through a chain of five languages with two replicas each, under kills and a faulty load balancer."""

import contextlib
import os
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from partners import LOST, Request
from postgres import PostgresCluster
from replicas import USUAL_STORES, create_template, replicas, start
from run_seed import generator, generator_for
from secret_files import node_settings
from stack import Cluster, call, wait_until
from stub import Stub

COUNT = int(os.environ.get("CONCORDAT_TRANSACTIONS", "2000"))
PURCHASES_PER_KILL = 33
CUSTOMERS = 4
ACCOUNTS = 500
FAULTS = {None: 190, "lost request": 1, "lost response": 1, "repeated": 1, "doubled": 2, "late copy": 2, "delayed": 3}


class Balancer(Stub):
    """Stands before the replicas of a service, for callers and coordinators."""

    def __init__(self, stores, faults=FAULTS, tls=None):
        super().__init__(self._respond, tls=tls)
        self._weights = faults
        self.stores, self.healthy, self.faults = stores, list(stores), Counter()
        self._choice, self._copies = generator(stores[0].name), []

    def _respond(self, *parts):
        def send():
            return Request(*parts).send_to(self._choice.choice(self.healthy[:]).url)

        [fault] = self._choice.choices(list(self._weights), self._weights.values())
        self.faults[fault] += fault is not None
        if fault in ("doubled", "late copy"):
            self._copies.append(copy := threading.Timer(self._choice.random() * (fault == "late copy"), send))
            copy.start()
        elif fault == "delayed":
            threading.Event().wait(self._choice.random())
        elif fault in ("lost response", "repeated"):
            send()
        return self._choice.choice((LOST, (502, "Bad Gateway"))) if str(fault).startswith("lost") else send()

    def wait_for_copies(self):
        for copy in self._copies:
            copy.join()


def purchase(number, services):
    """Each language takes every place in the chain. A tenth fails somewhere, and half of the callers swallow errors."""
    choice = generator_for(number)
    chain, failing = choice.sample(services, len(services)), choice.randrange(10 * len(services))
    work = [
        ["sql", f"INSERT INTO note VALUES ('{number}')"],
        ["sql", f"UPDATE account SET total = total + {number} WHERE id = {choice.randrange(ACCOUNTS)}"],
    ]
    calls = []
    for place, service in reversed(list(enumerate(chain))):
        actions = work + calls + [["fail", "text", "refused"]] * (place == failing)
        calls = [["call", "POST", f"{service.url}/joined", actions]]
        calls = choice.choice((calls, [["try", calls[0]]]))
    result = choice.choice(chain[0].healthy[:]).post("/transaction", do=actions).member("result")
    assert result != "committed" or failing >= len(chain)
    return result or "unanswered"


def kill(victim, cluster, postgres, choice):
    """Returns when the victim serves again."""
    if victim == "leader":
        cluster.wait_for_leader().kill()
        cluster.restart_the_dead()
    elif victim == "PostgreSQL":
        postgres.kill()
        postgres.start()
    else:
        store = choice.choice(victim.stores)
        store.service.kill()
        victim.healthy.remove(store)
        start(store)
        victim.healthy.append(store)


def purchases_under_kills(services, cluster, postgres, purchase=purchase, kill=kill, per_kill=PURCHASES_PER_KILL):
    """The kills set the pace, so each one meets purchases. Returns what each caller was told, and the kills."""
    told, kills, choice = {}, Counter(), generator("the chain's kills")
    victims = [*services, "leader", *services, "leader", "PostgreSQL"]
    with ThreadPoolExecutor(CUSTOMERS) as customers:
        for turn, first in enumerate(range(0, COUNT, per_kill)):
            numbers = range(first, min(first + per_kill, COUNT))
            running = [customers.submit(purchase, number, services) for number in numbers]
            running[len(running) // 2].result()
            victim = victims[turn % len(victims)]
            kill(victim, cluster, postgres, choice)  # in this thread: a process dies with the thread that started it
            kills[victim if isinstance(victim, str) else victim.stores[0].name] += 1
            told |= {number: one.result() for number, one in zip(numbers, running, strict=True)}
    return told, kills


def come_to_rest(services, cluster, postgres, told, kills):
    for service in services:
        service.wait_for_copies()
    unfinished = f"{cluster.urls[0]}/v1/transactions?order=newest&limit=1"
    wait_until(lambda: call("GET", unfinished).member("unfinished") == 0, "all transactions end", 300)
    wait_until(lambda: postgres.prepared_transactions() == [], "nothing stays prepared")
    faults = sum((service.faults for service in services), Counter())
    print(f"callers: {dict(Counter(told.values()))}\nkills: {dict(kills)}\nbalancers: {dict(faults)}")


def audit(services, told):
    books = {one.stores[0].name: sorted(map(int, one.stores[0].notes(""))) for one in services}
    booked = set().union(*books.values())
    assert books == dict.fromkeys(books, sorted(booked))
    certain = {number: result for number, result in told.items() if result not in ("unknown", "unanswered")}
    assert {number: result for number, result in certain.items() if (number in booked) != (result == "committed")} == {}
    for store in (one.stores[0] for one in services):
        assert store.sql("SELECT sum(total) FROM account") == [(sum(booked),)]
        assert store.sql("SELECT * FROM concordat_alarm") == []
    assert COUNT // 3 < len(booked) < COUNT


def test_each_purchase_is_in_all_books_once_or_in_none(tmp_path):
    with (
        PostgresCluster() as postgres,
        Cluster(3, tmp_path, node_settings()) as cluster,
        contextlib.ExitStack() as stack,
    ):
        cluster.start()
        create_template(postgres)
        services = []
        for language, name in USUAL_STORES.items():
            stores = replicas(language, name, name, 2, postgres, cluster.urls, tmp_path)
            for store in stores:
                stack.callback(store.service.kill)
            stores[0].sql(f"CREATE TABLE account AS SELECT generate_series(0, {ACCOUNTS}) AS id, 0::bigint AS total")
            services.append(stack.enter_context(Balancer(stores)))
            stores[0].register(cluster.urls[0], services[-1].url)
        told, kills = purchases_under_kills(services, cluster, postgres)
        come_to_rest(services, cluster, postgres, told, kills)
        audit(services, told)
