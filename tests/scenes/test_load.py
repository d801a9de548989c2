"""More calls arrive than a service has places."""

import contextlib
import http.client
import json
import select
from functools import partial

import pytest
from retries import BLOCKERS_LIMIT, succeeds
from stage import new_id, players

pytestmark = pytest.mark.timeout(func_only=True)

PLACES = 8  # at most
CALLS = 80  # more than places and queue


@pytest.fixture
def libraries(stores):
    """One store of each library. They take turns, because a call waits only briefly. C++ has tests of its own."""
    on_postgres = [store for store in stores if store.kind == "postgresql" and not store.name.startswith("cpp/")]
    return {store.name.partition("/")[0]: store for store in players(on_postgres)}.values()


class Burst:
    """Sends prepares whose work waits for the lock of a prepared branch."""

    def __init__(self, store):
        self.store, self.holder, self.xid, self.answers = store, new_id(), new_id(), {}
        store.sql(f"INSERT INTO item (id) VALUES ('{self.holder}')")
        self.hold = ["sql", f"UPDATE item SET version = 7 WHERE id = '{self.holder}'"]
        store.prepare(self.holder, self.hold)
        self.open = {branch: http.client.HTTPConnection("127.0.0.1", store.port, timeout=60) for branch in range(CALLS)}
        for connection in self.open.values():
            connection.connect()
        headers = store.credentials | {"Content-Type": "application/json"}
        for branch, connection in self.open.items():
            wait = ["sql", f"SELECT id FROM item WHERE id = '{self.holder}' FOR SHARE"]
            body = {"operation": "prepare", "epoch": 1, "attempt": 1, "participant": store.participant}
            body |= {"coordinators": [store.group.url], "payload": {"do": [wait, ["insert", f"{self.xid}-{branch}"]]}}
            path = f"/v1/branches/{self.xid}/{branch}/prepare"
            connection.request("POST", path, json.dumps(body).encode(), headers)

    def read(self, count):
        """Waits until so many calls are answered."""
        while len(self.answers) < count:
            ready, _, _ = select.select([connection.sock for connection in self.open.values()], [], [], 60)
            branch = next(branch for branch, connection in self.open.items() if connection.sock is ready[0])
            with contextlib.closing(self.open.pop(branch)) as connection:
                self.answers[branch] = json.load(connection.getresponse())

    def statuses(self):
        return {answer["status"] for answer in self.answers.values()}

    def release(self):
        """Commits the holder, and then all branches that vote yes. Returns these."""
        self.store.end("commit", self.holder)
        self.read(CALLS)
        voted = [branch for branch, answer in self.answers.items() if answer.get("vote") == "yes"]
        for branch in voted:
            self.store.end("commit", self.xid, branch=branch)
        assert self.store.items(self.xid) == sorted(f"{self.xid}-{branch}" for branch in voted), self.store.name
        return voted


def test_prepares_wait_for_a_place_and_share_a_commit(libraries):
    """The first refusal shows that the queue is full. On a busy machine it may have timed out, so the scene repeats."""

    def has_waited(store):
        burst = Burst(store)
        burst.read(1)
        is_full = burst.statuses() == {503}
        voted = burst.release()
        records = store.sql(f"SELECT branch, xmin::text FROM concordat_branch WHERE xid = '{burst.xid}'")
        commits = [dict(records)[branch] for branch in voted]
        return is_full and len(voted) > PLACES and max(map(commits.count, commits)) > PLACES

    for store in libraries:
        assert succeeds(store.name, partial(has_waited, store), 40, BLOCKERS_LIMIT), store.name


def test_no_call_waits_long_for_a_place(libraries):
    """The refusals come before the lock time-out frees a place. A machine that stands still can reverse that."""

    def is_refused_in_time(store):
        burst = Burst(store)
        burst.read(CALLS - PLACES)
        statuses = burst.statuses()
        burst.release()
        return statuses == {503}

    for store in libraries:
        assert succeeds(store.name, partial(is_refused_in_time, store)), store.name


def test_a_lost_vote_is_repeated_without_a_place(libraries):
    """The work in all places waits for the branch, and the coordinator waits for its vote.

    On a machine that stands still the repetition can find no connection in time, so the scene repeats.
    """

    def has_voted_at_once(store):
        burst = Burst(store)
        burst.read(CALLS - PLACES)
        repeated = store.send("prepare", burst.holder, attempt=2, payload={"do": [burst.hold]})
        burst.release()
        return repeated.status == 200 and repeated.member("vote") == "yes"

    assert [
        store.name
        for store in libraries
        if not succeeds(store.name, partial(has_voted_at_once, store), limit=BLOCKERS_LIMIT)
    ] == []
