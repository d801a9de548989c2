"""Holders in every language compete for locks, while nodes are killed and nodes and holders stand still."""

import contextlib
import os
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import psycopg
import stage
from replicas import replicas
from run_seed import generator
from secret_files import node_settings
from stack import SOURCE, Cluster, call
from test_held_locks import Owner

sys.path.insert(0, str(SOURCE / "tests/fault/linearizability"))

from lock_history import LOCKS, TTL_SECONDS, Hold, LockClient, LockHistory

HOLDS = int(os.environ.get("CONCORDAT_HOLDS", "500"))
SHAPES = ({}, {}, {"shared": True}, {"slots": 2}, {"slots": 3})


class Holder(LockClient):
    """A hold lasts from the grant until the last question that the library has answered with "held"."""

    def __init__(self, history, seed, store):
        super().__init__(history, seed)
        self.owner, self.ends = Owner(store, history.urls, int(TTL_SECONDS * 1000)), Counter()

    def run(self, until):
        with psycopg.connect(self.history.database, autocommit=True) as database:
            while not until.is_set():
                name, shape = self.rng.choice(LOCKS), self.rng.choice(SHAPES)
                lock = self.owner.acquire(name, 2000, **shape)
                if lock["result"] == "held":
                    self.keep(name, shape, lock, database, until)
                    self.owner("release", id=lock["id"])

    def keep(self, name, shape, lock, database, until):
        slot = lock["slot"] if "slots" in shape else 0
        begins, ends, held = time.monotonic(), None, None
        planned_end = begins + self.rng.choices((0.2, 1.5 * TTL_SECONDS), (30, 1))[0]
        question = {"call": "state", "owner": self.owner.name, "id": lock["id"]}
        while held is None or (held and ends < planned_end):
            asked = time.monotonic()  # with a short time-out, a paused holder is asked just as it continues
            held = call("POST", f"{self.owner.store.url}/locks", question, 0.5).member("held")
            ends = asked if held else ends
            self._write(database, f"{name}/{slot}" if slot else name, lock["token"])
            until.wait(0.05)
        self.ends["released" if held else "lost"] += 1
        if ends:
            mode = "shared" if shape else "exclusive"
            self.history.holds.append(Hold(name, mode, shape.get("slots", 0), slot, lock["token"], begins, ends))


def cause_trouble(turn, cluster, stores, choice, is_over):
    if turn % 4 == 0:
        cluster.wait_for_leader().kill()
        cluster.restart_the_dead()
        return
    services = [store.service for store in stores]
    paused = (
        choice.choice(([cluster.wait_for_leader()], cluster.nodes)) if turn % 4 == 2 else choice.sample(services, 3)
    )
    for program in paused:
        program.pause()
    is_over.wait(1.7 * TTL_SECONDS)
    for program in paused:
        program.resume()


def test_no_two_holders_have_one_lock(postgres, tmp_path):
    choice, is_over, stores = generator("holders of locks"), threading.Event(), []
    postgres.create_database("journal", "scenes")
    postgres.execute("journal", "CREATE TABLE journal (number bigserial PRIMARY KEY, resource text, token bigint)")
    with Cluster(3, tmp_path, node_settings()) as cluster, contextlib.ExitStack() as stack:
        cluster.start()
        for language, declared in stage.declarations().items():
            for name in (name for name, store in declared["stores"].items() if store.get("client")):
                stores += replicas(language, name, name, 1, postgres, cluster.urls, tmp_path)
                stack.callback(stores[-1].service.kill)
        history, turn = LockHistory(cluster.urls, postgres.url("journal")), 0
        holders = [Holder(history, choice.randrange(2**32), store) for store in stores]
        threads = stack.enter_context(ThreadPoolExecutor(len(holders)))
        stack.callback(is_over.set)
        runs = [threads.submit(holder.run, is_over) for holder in holders]
        while len(history.holds) < HOLDS or not all(holder.ends["lost"] for holder in holders):
            assert turn < 50 + HOLDS // 5, "the holders make no progress"
            assert [run.result() for run in runs if run.done()] == []
            is_over.wait(TTL_SECONDS)
            cause_trouble(turn := turn + 1, cluster, stores, choice, is_over)
    print(f"{len(history.holds)} holds, {turn} faults, {history.late_writes} late writes refused")
    print({holder.owner.store.name: dict(holder.ends) for holder in holders})
    assert history.violations() == []
