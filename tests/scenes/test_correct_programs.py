"""Correct programs that look like violations. No library may refuse them.

tests/house/snippets.txt names the tests of the manual's code, which must not be refused either.
"""

import pytest
import stage
from comparison import UNTOUCHED, Run
from handlers import BALANCE, DEBIT, DEBIT_LAST, LOCK, NOTE, ORPHAN, POSTGRES
from stage import new_id
from test_comparing import play  # noqa: F401 - fixture
from test_joining_callee import receipts, request
from test_joining_caller import transaction  # noqa: F401 - fixture

# ruff: noqa: F811

pytestmark = pytest.mark.timeout(func_only=True)

PARENT = ["write", "INSERT INTO account VALUES ('{k}-parent', 0)"]
DEBITED = ["account 90", "ledger 100"]


def commits_as_function(store, *actions):
    xid = new_id()
    store.prepare(xid, *actions)
    store.end("commit", xid)


def commits_joined(store, node, *actions):
    xid = node.open()
    steps = receipts(request(store, xid, *actions, path="/handler" if store.has("block") else "/joined"))
    assert node.commit(xid, steps) == "committed"


def children(run):
    return len(run.store.sql(f"SELECT k FROM child WHERE k = '{run.key}-parent'"))


def test_a_handler_inserts_the_parent_after_a_nested_transaction(play, peer):
    """The key is deferred, as all of Django's are. Without the parent, the prepare must still fail."""

    @play
    def _(store):
        if store.kind == POSTGRES and store.has("block", "function"):
            whole, orphaned = Run(store, peer, POSTGRES), Run(store, peer, POSTGRES)
            commits_as_function(store, *whole.with_key([whole.block(ORPHAN), PARENT]))
            assert store.vote(new_id(), orphaned.with_key(orphaned.block(ORPHAN))).member("vote") == "no"
            assert (children(whole), children(orphaned)) == (1, 0)


def test_a_caller_inserts_the_parent_after_a_nested_transaction(play, node, peer, transaction):
    @play
    def _(store):
        if store.kind == POSTGRES and store.has("block"):
            run = Run(store, peer, POSTGRES)
            told = transaction(store, *run.with_key([run.block(ORPHAN), run.block(PARENT)]))
            assert (told["result"], node.outcome(told["xid"]), children(run)) == ("committed", "committed", 1), told


@pytest.mark.sample("web")
def test_a_handler_sends_a_get_through_the_instrumented_client(play, peer):
    @play
    def _(store):
        seen, item = [], new_id()
        price = peer.call(lambda sent: seen.append(sent.xid) or (200, {"value": 42}), "GET")
        commits_as_function(store, price, ["insert", item])
        assert (set(seen), store.items(item)) == ({None}, [item])


def test_work_reads_on_another_connection_before_it_writes(play, node, peer):
    @play
    def _(store):
        if store.has("block", "bypass"):
            joined, function = Run(store, peer, store.kind), Run(store, peer, store.kind)
            commits_joined(store, node, *joined.with_key([["bypass", BALANCE], joined.block(DEBIT)]))
            commits_as_function(store, *function.with_key([["bypass", BALANCE], ["sql", DEBIT[1]]]))
            assert (joined.data(), function.data()) == (DEBITED, DEBITED)


def test_an_audit_row_in_an_outside_block_survives_the_abort(play, node, peer):
    @play
    def _(store):
        if not store.has("block", "bypass"):
            return
        joined, function, audit = Run(store, peer, store.kind), Run(store, peer, store.kind), ["bypass", NOTE[1]]
        xid = node.open()
        receipts(request(store, xid, *joined.with_key([joined.block(DEBIT), ["outside", audit]]), path="/handler"))
        node.abort(xid)
        xid = new_id()
        store.prepare(xid, *function.with_key([["sql", DEBIT[1]], ["outside", audit]]))
        store.end("abort", xid)
        assert joined.data() == function.data() == sorted([*UNTOUCHED, "fact note"])


def test_an_advisory_lock_of_the_transaction_guards_a_write(play, node, peer):
    """The message of `early-unlock` names this cure."""

    @play
    def _(store):
        if store.kind == POSTGRES and store.has("block"):
            run, lock = Run(store, peer, POSTGRES), ["read", "SELECT concat(pg_advisory_xact_lock(hashtext('{k}')))"]
            commits_joined(store, node, run.with_key(run.block(lock, LOCK, DEBIT_LAST)))
            assert run.data() == DEBITED


@pytest.mark.sample("web")
def test_a_get_to_a_service_without_the_library_runs_in_an_outside_block(play, node, peer):
    @play
    def _(store):
        item, price = new_id(), peer.call(lambda _: (200, {"value": 42}), "GET")
        commits_joined(store, node, ["outside", price], ["insert", item])
        assert store.items(item) == [item]


@pytest.mark.sample("databases")
def test_work_submits_a_transaction_in_an_outside_block(play, node):
    @play
    def _(store):
        in_function, in_endpoint = new_id(), new_id()
        commits_as_function(store, ["outside", ["submit", in_function]])
        commits_joined(store, node, ["outside", ["submit", in_endpoint]])
        assert (node.outcome(in_function), node.outcome(in_endpoint)) == ("committed", "committed")


def test_an_xid_may_end_with_a_number_and_is_no_attempt_of_another(stores, node):
    """Each attempt meets a conflict. The result of the unrelated X.2 must not become that of X."""

    def scene(store):
        def submit(xid, **options):
            branches = [{"participant": store.participant, "payload": {"do": [["conflict"]]}}]
            call = {"coordinators": [node.url], "deadline_ms": 60_000, "method": "submit", "branches": branches}
            return store.post("/client", xid=xid, **call | options).json

        xid = new_id()
        assert submit(f"{xid}.2")["result"] == "conflict"
        told = submit(xid, conflict_retries=1)
        assert (told["result"], told["xid"], f"{xid}.2" in told["error"]) == ("unknown", xid, True), told

    stage.play([store for store in stores if store.declared.get("client")], "", scene, with_substitutes=True)
