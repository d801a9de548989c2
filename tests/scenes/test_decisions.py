"""A decision never waits for the application, and three-phase commit does not wait for the coordinators."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor, wait

import pytest
from stack import wait_until
from stage import POOL, new_id

pytestmark = pytest.mark.timeout(func_only=True)


@contextlib.contextmanager
def full_pool(store, item):
    """Ordinary requests wait for the locked item, and take every connection of the application."""
    filled, update = threading.Event(), f"UPDATE item SET quantity = quantity + 1 WHERE id = '{item}'"

    def request():
        """A pool may open its connections more slowly than requests time out."""
        wait_until(lambda: store.post("/sql", sql=update).status == 200 or filled.is_set(), "a connection")

    with ThreadPoolExecutor(POOL + 3) as threads:
        for _ in range(POOL + 2):
            threads.submit(request)
        try:
            available = POOL - store.declared.get("pinned", 0)
            wait_until(lambda: store.lock_waits() >= available, "the requests wait for the lock")
            filled.set()
            yield threads
        except BaseException:
            store.dialect.roll_back_all()
            raise


def test_recovery_starts_before_migrations(play):
    """Each service has started beside a prepared branch that blocks its migration."""

    @play
    def _(store):
        assert store.sql("SELECT id, label FROM item WHERE id = 'left-behind'") == [("left-behind", None)]


@pytest.mark.parametrize("decision", ["commit", "abort", "inquiry"])
def test_a_decision_passes_a_full_pool(play, decision):
    @play
    def _(store):
        xid = new_id()
        store.sql(f"INSERT INTO item (id) VALUES ('{xid}')")
        store.prepare(xid, ["sql", f"UPDATE item SET version = 7 WHERE id = '{xid}'"])
        with full_pool(store, xid):
            assert store.state(xid) == "prepared"
            if decision == "inquiry":
                store.group.outcomes[xid] = "committed"
                wait_until(lambda: store.prepared() == [], "recovery commits the branch")
            else:
                store.end(decision, xid)
        assert store.sql(f"SELECT version FROM item WHERE id = '{xid}'") == [(0 if decision == "abort" else 7,)]


def test_a_lost_vote_is_repeated_past_a_full_pool(play):
    """The requests wait for the branch, and the coordinator waits for its vote."""

    @play
    def _(store):
        xid = new_id()
        store.sql(f"INSERT INTO item (id) VALUES ('{xid}')")
        update = ["sql", f"UPDATE item SET version = 7 WHERE id = '{xid}'"]
        store.prepare(xid, update)
        with full_pool(store, xid):
            store.prepare(xid, update, attempt=2)
            store.end("commit", xid)


def test_a_full_pool_refuses_no_work(play):
    @play
    def _(store):
        holder, xid = new_id(), new_id()
        store.sql(f"INSERT INTO item (id) VALUES ('{holder}')")
        store.prepare(holder, ["sql", f"UPDATE item SET version = 7 WHERE id = '{holder}'"])
        with full_pool(store, holder) as threads:
            vote = threads.submit(store.send, "prepare", xid, payload={"do": [["insert", xid]]})
            wait([vote], timeout=9.5)  # a pool without a time-out answers only when it is free
            store.end("abort", holder)
        assert vote.result().status == 503 or vote.result().member("vote") == "yes", vote.result().text
        store.prepare(xid, ["insert", xid])
        store.end("commit", xid)
        assert store.items(xid) == [xid]


def test_a_decision_arrives_after_the_server_has_ended_all_sessions(play):
    @play
    def _(store):
        xid, later = new_id(), new_id()
        store.prepare(xid, ["insert", xid])
        store.dialect.end_sessions()
        store.end("commit", xid)
        assert store.work("commit-one-phase", later, ["insert", later]).member("outcome") == "committed"
        assert store.items(xid) + store.items(later) == [xid, later]


@pytest.mark.parametrize(("pre_committed", "outcome"), [((), "aborted"), ((0, 2), "committed")])
@pytest.mark.sample("databases")
def test_three_phase_commit_ends_without_the_group(play, pre_committed, outcome):
    """The store has all three branches. The group rejects inquiries once they have voted.

    An inquiry that times out starts a ballot earlier, which rejects a later call. Such a transaction must still end
    as a whole, and the scene begins another.
    """

    def run(store):
        xid = new_id()
        peers = [{"branch": one, "participant": store.participant, "base_url": store.url} for one in range(3)]
        members, is_staged = {"protocol": "3pc", "quorum": 2, "participants": peers}, True
        for branch in range(3):
            is_staged &= store.vote(xid, ["insert", f"{xid}{branch}"], branch=branch, **members).member("vote") == "yes"
        for branch in pre_committed:
            is_staged = (
                is_staged and store.until_answered("pre-commit", xid, branch=branch, protocol="3pc").status == 200
            )
        store.group.acceptor_of.add(xid)
        wait_until(lambda: store.dialect.undecided() == [], "the ballots end all branches")
        assert len(store.items(xid)) in (0, 3)
        return is_staged and xid

    @play
    def _(store):
        xid = wait_until(lambda: run(store), "all votes and pre-commits succeed", 180)
        assert len(store.items(xid)) == (3 if outcome == "committed" else 0)


def test_a_ballot_counts_the_group_as_an_acceptor(play, nobody):
    """Of two participants the other one is dead. The group has accepted the commit, and rejects inquiries."""

    @play
    def _(store):
        xid = new_id()
        peers = [{"branch": one, "participant": "p", "base_url": url} for one, url in enumerate((store.url, nobody))]
        members = {"protocol": "3pc", "quorum": 2, "participants": peers, "coordinator_is_acceptor": True}
        store.prepare(xid, ["insert", xid], coordinators=[nobody, store.group.url], **members)
        store.group.acceptor_of.add(xid)
        wait_until(lambda: store.dialect.undecided() == [], "the ballot ends the branch")
        assert store.items(xid) == [xid]


def test_a_stop_waits_for_prepared_branches(play):
    @play
    def _(store):
        xid = new_id()
        store.prepare(xid, ["insert", xid])
        with ThreadPoolExecutor(1) as threads:
            stopped = threads.submit(lambda: (store.post("/stop").status, store.prepared()))

            def takes_no_work():
                return store.send("commit-one-phase", new_id(), payload={"do": []}).status == 503

            wait_until(takes_no_work, "the service puts new work off")
            store.end("commit", xid)
        assert stopped.result() == (200, [])
