"""Calls that wait for a row leave its holder what it needs. docs/internals/places.md has the rules."""

from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest
from retries import BLOCKERS_LIMIT, succeeds
from stack import wait_until
from stage import new_id, players

pytestmark = [pytest.mark.timeout(func_only=True), pytest.mark.sample("databases")]

WAITERS = 10  # more than the places, and fewer than the queue holds
PLACES = 4  # of a scene service


def take(item):
    return ["sql", f"UPDATE item SET quantity = quantity + 1 WHERE id = '{item}'"]


class HotRow:
    """A row that branch 0 of `holder` has locked. As a context it fills all places with prepares that wait for it."""

    def __init__(self, store, at_another_replica):
        self.store, self.holder, self.waiters = store, new_id(), [new_id() for _ in range(WAITERS)]
        self.threads, self.calls = ThreadPoolExecutor(WAITERS + 1), []
        store.sql(f"INSERT INTO item (id) VALUES ('{self.holder}')")
        if at_another_replica:
            call = {"operation": "prepare", "epoch": 1, "attempt": 1, "participant": store.participant}
            store.dialect.prepare(self.holder, call | {"coordinators": [store.group.url]}, take(self.holder)[1])
        else:
            store.prepare(self.holder, take(self.holder))

    def wait(self, xid, branch=0):
        def prepare_and_abort():
            answer = self.store.send("prepare", xid, branch, payload={"do": [take(self.holder)]})
            self.store.end("abort", xid, branch=branch)
            return answer

        self.calls.append(self.threads.submit(prepare_and_abort))

    def has_waiting(self, count):
        """False if a call has ended first, which a machine that stands still can cause."""
        wait_until(
            lambda: self.store.dialect.lock_waits() >= count or any(call.done() for call in self.calls),
            f"{count} prepares wait for the row",
        )
        return self.store.dialect.lock_waits() >= count

    def __enter__(self):
        for xid in self.waiters:
            self.wait(xid)
        return self

    def __exit__(self, *_):
        self.store.end("abort", self.holder, branch=1)
        self.store.end("abort", self.holder)
        self.threads.shutdown()

    def lets_holder_go_on(self):
        """Its second branch votes, and no waiter has had to time out for that."""
        answer = self.store.send("prepare", self.holder, 1, payload={"do": [["insert", new_id()]]})
        has_timed_out = any(call.done() and call.result().status == 200 for call in self.calls)
        return answer.status == 200 and answer.member("vote") == "yes" and not has_timed_out


def failing(cast, scene, kinds=("postgresql", "mysql")):
    """The stores take turns, because a call waits only briefly."""
    return [
        store.name
        for store in players(cast)
        if store.kind in kinds and not succeeds(store.name, partial(scene, store), limit=BLOCKERS_LIMIT)
    ]


@pytest.mark.parametrize("at_another_replica", [False, True], ids=["same_replica", "another_replica"])
def test_the_second_branch_of_a_holder_passes_the_waiters(cast, at_another_replica):
    def scene(store):
        with HotRow(store, at_another_replica) as row:
            return row.has_waiting(PLACES) and row.lets_holder_go_on()

    assert failing(cast, scene) == []


def test_a_holder_passes_although_a_waiter_has_the_spare_place(cast):
    def scene(store):
        rival = new_id()
        store.prepare(rival, ["insert", rival])
        try:
            with HotRow(store, at_another_replica=False) as row:
                if not row.has_waiting(PLACES):
                    return False
                row.wait(rival, branch=1)
                spare = 1 - store.declared.get("pinned", 0)  # the pool's last connection is for the holder
                return row.has_waiting(PLACES + spare) and row.lets_holder_go_on()
        finally:
            store.end("abort", rival)

    assert failing(cast, scene, kinds=("postgresql",)) == []


def test_a_repeated_prepare_gets_the_vote_of_the_one_that_waits(cast):
    def scene(store):
        row, xid = HotRow(store, at_another_replica=False), new_id()
        work = {"payload": {"do": [take(row.holder)]}}
        with row.threads:
            row.calls.append(row.threads.submit(store.send, "prepare", xid, **work))
            row.has_waiting(1)
            row.calls.append(row.threads.submit(store.send, "prepare", xid, attempt=2, **work))
            store.prepare(later := new_id(), ["insert", later])  # arrives after the repetition
            store.end("abort", later)
            store.end("commit", row.holder)
        answers = [call.result() for call in row.calls]
        store.end("abort", xid)
        return all(answer.status == 200 and answer.member("vote") == "yes" for answer in answers)

    assert failing(cast, scene) == []


def test_no_call_is_refused_while_the_queue_moves(cast):
    """The last calls wait for 0.6 s, which is longer than a call waits at a service that stands still."""

    def scene(store):
        def step(_):
            return store.send("commit-one-phase", new_id(), payload={"do": [["sql", "SELECT 1 FROM pg_sleep(0.2)"]]})

        with ThreadPoolExecutor(4 * PLACES) as threads:
            return {answer.status for answer in threads.map(step, range(4 * PLACES))} == {200}

    assert failing(cast, scene, kinds=("postgresql",)) == []
