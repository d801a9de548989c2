"""The caller of a joined transaction. The scene plays the endpoints that it calls."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from partners import LOST
from stack import call, wait_until
from stage import new_id, repeat
from test_joining_callee import receipts, request

pytestmark = pytest.mark.timeout(func_only=True)


@pytest.fixture
def transaction(peer):
    """Runs actions at a store. On a busy machine the pool may time out before the work begins: that is repeated."""

    def run(store, *actions, headers=None, **options):
        for _ in range(10):
            begun = []
            body = {"do": [peer.reads(begun.append), *actions], **options}
            answer = call("POST", f"{store.url}/transaction", body, 120, headers)
            if begun:
                assert (answer.status, answer.member("xid")) == (200, begun[0].xid), answer.text
                return answer.json
        raise AssertionError(f"the work never began: {answer.text}")

    return run


@pytest.fixture
def aborts(transaction, node):
    """Asserts that the actions abort a transaction in which the caller has written. Returns the caller's error."""

    def run(store, *actions, **options):
        item = new_id()
        told = transaction(store, ["insert", item], *actions, **options)
        assert told["result"] in ("aborted", "failed"), told
        assert (node.outcome(told["xid"]), store.items(item), store.prepared()) == ("aborted", [], [])
        return told

    return run


def test_a_caller_commits_its_work_with_its_calls(play, node, peer, transaction):
    @play
    def _(store):
        item = new_id()
        told = transaction(store, ["insert", item], ["hooks", item], ["transaction", peer.call(peer.writes)])
        assert (told["result"], told["value"], node.outcome(told["xid"])) == ("committed", 42, "committed"), told
        steps = [(one["participant"], one["joined"]["callers"]) for one in node.steps(told["xid"])]
        assert (steps, store.items(item)) == ([("peer", [store.participant]), (store.participant, [])], [item])
        commits = [sent for sent in node.requests[told["xid"]] if sent.path.endswith("/commit")]
        assert commits[0].body["wait_for"] == "completion"
        assert wait_until(lambda: store.notes(item), "the hook runs") == [":commit"]


def test_an_xid_begins_with_the_time(play, transaction):
    @play
    def _(store):
        milliseconds = int(transaction(store)["xid"].replace("-", "")[:12], 16)
        assert milliseconds / 1000 == pytest.approx(time.time(), abs=3600)


def test_a_request_joins_while_callers_have_all_places(play, node, peer, transaction):
    """Otherwise two services that call each other would wait for each other."""

    @play
    def _(store):
        places = 8 if store.name.startswith("cpp/") else 4
        calling, served = [], threading.Event()

        def wait(sent):
            calling.append(sent.xid)
            served.wait()

        with ThreadPoolExecutor(places) as threads:
            try:
                actions = [(["insert", new_id()], peer.reads(wait)) for _ in range(places)]
                callers = [threads.submit(transaction, store, *own) for own in actions]
                wait_until(lambda: len(calling) == places, "callers have all places")
                xid = node.open()
                answer = request(store, xid, ["insert", xid])
            finally:
                served.set()
        assert node.commit(xid, receipts(answer)) == "committed"
        assert [caller.result()["result"] for caller in callers] == ["committed"] * places


def test_a_caller_needs_no_database(play, node, peer, transaction):
    @play
    def _(store):
        for database in (False, True):
            told = transaction(store, peer.call(peer.writes), database=database)
            assert (told["result"], len(node.steps(told["xid"]))) == ("committed", 1), told


@pytest.mark.parametrize(("last", "result"), [(["echo", 1], "committed"), (["fail", "text", "no"], "failed")])
def test_a_caller_without_sql_leaves_no_transaction_open(play, peer, transaction, last, result):
    """With open-in-view, the ORM's session outlives the transaction. `play` checks the connections afterwards."""

    @play
    def _(store):
        told = transaction(store, peer.call(peer.writes), last, headers={"X-Open-In-View": "yes"})
        assert told["result"] == result, told


def test_an_error_of_the_caller_aborts_and_reaches_it(play, peer, aborts):
    @play
    def _(store):
        note = new_id()
        told = aborts(store, ["hooks", note], peer.call(peer.writes), ["fail", "text", "out of stock"])
        assert (told["result"], "out of stock" in told["error"]) == ("failed", True), told
        assert ("abort", None) in peer.calls[told["xid"]]
        assert wait_until(lambda: store.notes(note), "the hook runs") == [":abort"]


@pytest.mark.sample("web")
def test_a_swallowed_failure_aborts_unless_it_was_a_get(play, peer, transaction, aborts):
    @play
    def _(store):
        lost = peer.call(lambda sent: peer.writes(sent) and LOST)
        for failure in (peer.call(lambda _: (500, {})), lost, ["transaction", ["fail", "text", "no"]]):
            assert aborts(store, ["try", failure], ["try", peer.call(peer.writes)])["result"] == "aborted"
        missing = peer.call(lambda _: (404, {}, {"Concordat-Steps": "-"}), "GET")
        assert transaction(store, ["try", missing])["result"] == "committed"


@pytest.mark.sample("web")
def test_a_callee_without_the_middleware_aborts_and_is_named(play, peer, aborts):
    @play
    def _(store):
        for headers in ({}, {"Concordat-Steps": '"], "x'}):
            plain = peer.call(lambda _, headers=headers: (200, {"value": 1}, headers))
            assert plain[2].removeprefix(peer.url) in aborts(store, plain)["error"]


@pytest.mark.sample("web")
def test_receipts_must_be_those_of_the_steps(play, peer, aborts):
    @play
    def _(store):
        doubled = peer.call(lambda sent: peer.writes(sent) and peer.writes(sent))
        from_a_cache = peer.call(lambda _: (200, {"value": 1}, {"Concordat-Steps": "old"}))
        assert [aborts(store, one)["result"] for one in (doubled, from_a_cache)] == ["aborted"] * 2


@pytest.mark.sample("web")
def test_a_call_under_way_aborts(play, peer, aborts):
    @play
    def _(store):
        arrived, ended = threading.Event(), threading.Event()
        slow = peer.call(lambda _: arrived.set() or (ended.wait(60) and (409, {})))
        try:
            aborts(store, ["detach", slow], peer.reads(lambda _: arrived.wait(60)))
        finally:
            ended.set()
        assert arrived.is_set()
        store.post("/detached")


@pytest.mark.sample("web")
def test_a_call_without_the_context_is_not_sent(play, peer, transaction, aborts):
    @play
    def _(store):
        seen = []
        write = peer.call(lambda sent: seen.append(sent) or (200, {"value": 1}))
        aborts(store, ["no-context", write])
        assert seen == []
        told = transaction(store, ["outside", peer.reads(seen.append)], ["outside", write])
        assert (told["result"], [sent.xid for sent in seen]) == ("committed", [None, None]), told


def test_the_deadline_aborts(play, node, peer, transaction, aborts):
    @play
    def _(store):
        waiting = set()
        late = peer.reads(lambda sent: waiting.add(sent.xid) or node.outcome(sent.xid))
        # After a stall the deadline interrupts an earlier action, whose own error reaches the caller.
        told = repeat(
            lambda: aborts(store, late, brief=True), lambda told: told["result"] == "aborted" or told["xid"] in waiting
        )
        assert told["result"] == "aborted", told
        assert transaction(store, peer.reads(lambda sent: node.abort(sent.xid)))["result"] == "aborted"


@pytest.mark.sample("databases")
def test_a_commit_without_an_outcome_is_repeated_or_unknown(play, node, peer, transaction):
    """The commit arrives. A gateway then loses the answer, or answers in the node's place."""

    def replacing(answer):
        def install(first):
            def script(sent):
                if not sent.path.endswith("/commit"):
                    return None
                sent.send_to(node.direct)
                node.scripts.pop(first.xid, None)
                return answer

            node.scripts[first.xid] = script

        return peer.reads(install)

    @play
    def _(store):
        for answer, result in ((LOST, "committed"), ((409, "<h1>Conflict</h1>"), "unknown")):
            item = new_id()
            told = transaction(store, ["insert", item], replacing(answer))
            assert told["result"] in (result, "committed"), told
            assert (node.outcome(told["xid"]), store.items(item)) == ("committed", [item])
        forgotten = 404, {"code": "transaction-not-found", "status": 404, "effect": "none", "retryable": False}
        forgets = peer.reads(
            lambda first: node.scripts.update({first.xid: lambda sent: sent.path.endswith("/commit") and forgotten})
        )
        told = transaction(store, forgets)
        node.abort(told["xid"])
        assert (told["result"], told["xid"] in told["error"]) == ("unknown", True), told


@pytest.mark.sample("databases")
def test_the_work_does_not_run_without_a_transaction(play, node, peer, monkeypatch):
    monkeypatch.setattr(node, "rejects_openings", True)

    @play
    def _(store):
        ran = []
        assert (store.post("/transaction", do=[peer.reads(ran.append)]).member("result"), ran) == ("not_begun", [])


def test_one_chain_mixes_all_languages(stores, node, transaction):
    """Each language takes its last store that can join."""
    chain = list({store.name.split("/")[0]: store for store in stores if store.joins}.values())
    if not chain:
        pytest.skip("CONCORDAT_STORES names no store that can join")
    for last, outcome in ((["echo", 7], "committed"), (["fail", "text", "no"], "aborted")):
        item = new_id()
        actions = [["insert", item], ["echo", 7]]
        for callee in reversed(chain[1:]):
            actions = [["insert", item], ["call", "POST", f"{callee.url}/joined", actions]]
        told = transaction(chain[0], *actions, last)
        assert node.outcome(told["xid"]) == outcome, told
        assert [store.items(item) for store in chain] == [[item] * (outcome == "committed")] * len(chain)
        if chain[1:]:
            assert node.steps(told["xid"])[0]["joined"]["callers"] == [store.participant for store in chain[:-1]]
