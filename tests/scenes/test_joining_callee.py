"""An endpoint that joins. The scene plays its caller."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

import pytest
from partners import LOST
from stack import call, wait_until
from stage import new_id
from test_decisions import full_pool

pytestmark = pytest.mark.timeout(func_only=True)

GROUPED = "SELECT count(*) FROM (SELECT 1 UNION SELECT 2) AS two"  # MySQL writes it to a temporary table


def request(store, xid, *actions, method="POST", path="/joined", headers=None):
    """On a busy machine the pool may time out before the work begins. Such a request is repeated."""
    headers = ({"Concordat-Transaction": xid} if xid else {}) | (headers or {})
    query, body = (f"?do={quote(json.dumps(actions), safe='')}", None) if method == "GET" else ("", {"do": actions})
    for _ in range(10):
        answer = call(method, store.url + path + query, body, 90, headers)
        if answer.status != (503 if xid else 500):
            break
    return answer


def receipts(answer):
    assert 0 < answer.status < 400, answer.text
    return [name for name in answer.headers["concordat-steps"].replace(",", " ").split() if name != "-"]


def rejection(answer):
    assert "concordat-steps" not in answer.headers, answer
    return answer.status, answer.member("code")


def test_a_joined_request_waits_for_the_decision(play, node):
    @play
    def _(store):
        for commits in (True, False):
            xid, callers = node.open(), {"Concordat-Callers": "shop,<b>,orders"}
            answer = request(store, xid, ["insert", xid], ["answer", 201, 70_000], ["echo", "ü"], headers=callers)
            assert (answer.status, answer.json) == (201, {"value": "ü", "padding": answer.member("padding")})
            assert (len(answer.json["padding"]), answer.headers["x-scene"]) == (70_000, "yes")
            assert "no-store" in answer.headers["cache-control"]
            [step] = node.steps(xid)
            assert ([step["step"]], step["phase"], store.items(xid)) == (receipts(answer), "prepared", [])
            assert step["joined"] == {"callers": ["shop", "orders"], "endpoint": "POST /joined"}
            node.commit(xid, receipts(answer)) if commits else node.abort(xid)
            assert (store.items(xid), store.prepared()) == ([xid] * commits, [])


def test_an_endpoint_that_requires_a_transaction_commits_nothing_by_itself(play, node):
    @play
    def _(store):
        item = new_id()
        assert rejection(request(store, None, ["insert", item], path="/required")) == (400, "transaction-required")
        assert store.items(item) == []
        xid = node.open()
        node.commit(xid, receipts(request(store, xid, ["insert", item], path="/required")))
        assert store.items(item) == [item]


def test_without_the_header_an_endpoint_commits_by_itself(play, peer):
    @play
    def _(store):
        for path in ("/joined", "/unlisted"):
            item, calls = new_id(), peer.call(lambda sent: (200, {"value": str(sent.xid)}))
            answer = request(store, None, ["insert", item], calls, path=path)
            assert (rejection(answer), answer.member("value"), store.items(item)) == ((200, None), "None", [item])


def test_a_service_is_read_first_and_written_once(play, node, peer):
    """A copy of the request is rejected in the same way, before its handler runs."""

    @play
    def _(store):
        xid, ran = node.open(), []
        for method in ("GET", "POST"):
            assert receipts(request(store, xid, ["sql", GROUPED], method=method)) == []
        steps = receipts(request(store, xid, ["insert", xid]))
        for method in ("GET", "POST"):
            assert rejection(request(store, xid, peer.reads(ran.append), method=method)) == (409, "already-joined")
        assert (ran, node.commit(xid, steps), store.items(xid)) == ([], "committed", [xid])


@pytest.mark.sample("web")
def test_a_call_back_is_rejected_at_once(play, node, peer):
    @play
    def _(store):
        xid, inner = node.open(), []
        request(store, xid, ["insert", xid], peer.reads(lambda _: inner.append(request(store, xid, method="GET"))))
        assert rejection(inner[0]) == (409, "already-joined")
        node.abort(xid)


def test_a_get_that_writes_is_a_step(play, node):
    @play
    def _(store):
        xid = node.open()
        assert len(receipts(request(store, xid, ["insert", xid], method="GET"))) == 1
        assert rejection(request(store, xid, method="GET")) == (409, "already-joined")
        assert (node.commit(xid, []), store.items(xid), store.prepared()) == ("aborted", [], [])


def test_a_get_that_writes_in_a_stored_function_is_a_step(play, node):
    @play
    def _(store):
        xid = node.open()
        store.sql(f"INSERT INTO account VALUES ('{xid}', 100)")
        steps = receipts(request(store, xid, ["sql", f"SELECT pay('{xid}')"], method="GET"))
        assert (len(steps), node.commit(xid, steps)) == (1, "committed")
        assert store.sql(f"SELECT v FROM account WHERE k = '{xid}'") == [(90,)]


def test_a_get_with_only_hooks_lets_the_service_write(play, node):
    @play
    def _(store):
        xid = node.open()
        steps = receipts(request(store, xid, ["hooks", xid], method="GET"))
        steps += receipts(request(store, xid, ["insert", xid]))
        assert (len(steps), node.commit(xid, steps), store.items(xid)) == (2, "committed", [xid])
        assert wait_until(lambda: store.notes(xid), "the hook runs") == [":commit"]


@pytest.mark.sample("web")
def test_a_get_that_finds_nothing_has_a_receipt(play, node):
    @play
    def _(store):
        xid, missing = node.open(), ["answer", 404, 3]
        answer = request(store, xid, ["sql", GROUPED], missing, method="GET")
        assert (answer.status, answer.headers.get("concordat-steps")) == (404, "-")
        assert rejection(request(store, xid, ["insert", xid], missing, method="GET")) == (404, None)
        assert rejection(request(store, xid, missing)) == (404, None)
        assert (node.steps(xid), store.items(xid)) == ([], [])


@pytest.mark.sample("databases")
def test_vote_and_decision_need_no_call_to_the_service(play, node, nobody):
    """The node cannot reach the service, as if requests that wait for the part's row had taken all its threads."""

    @play
    def _(store):
        node.register_store(store, nobody)
        try:
            ended = []
            for verb, items in (("commit", 1), ("abort", 0)):
                ended.append(xid := node.open())
                steps = receipts(request(store, xid, ["insert", xid]))
                node.ask("POST", f"{xid}/{verb}", **{"steps": steps} if items else {})
                wait_until(lambda: store.prepared() == [], "the part fetches its decision")
                assert len(store.items(xid)) == items
        finally:
            node.register_store(store)
        assert [node.outcome(xid) for xid in ended] == ["committed", "aborted"]


@pytest.mark.sample("databases")
def test_a_part_carries_no_vote_for_another_database(play, node):
    @play
    def _(store):
        xid = node.open()

        def name_another(sent):
            status, body, headers = sent.send_to(node.direct)
            body.get("prepare", {})["database"] = "0123456789abcdef"
            return status, body, headers

        node.scripts[xid] = name_another
        steps = receipts(request(store, xid, ["insert", xid]))
        preferences = [sent.headers.get("Prefer") or sent.headers.get("prefer", "") for sent in node.requests[xid]]
        assert ("carry-vote" in preferences[0], "voted" in "".join(preferences)) == (True, False)
        assert (node.commit(xid, steps), store.items(xid)) == ("committed", [xid])


def test_each_call_of_an_independent_endpoint_is_a_branch(play, node):
    @play
    def _(store):
        for seen, outcome, items in ((2, "committed", 2), (1, "aborted", 0)):
            xid = node.open()
            steps = [receipts(request(store, xid, ["insert", xid + one], path="/independent"))[0] for one in "ab"]
            same_row = ["sql", store.dialect.impatient.format(item=xid + "a")], ["insert", xid + "a"]
            assert rejection(request(store, xid, *same_row, path="/independent"))[0] in (409, 500)
            assert (node.commit(xid, steps[:seen]), len(store.items(xid))) == (outcome, items)


def test_a_failed_handler_gives_no_receipt(play, node):
    @play
    def _(store):
        xid = node.open()
        insert = ["sql", f"INSERT INTO item (id) VALUES ('{xid}')"]
        assert rejection(request(store, xid, insert, ["fail", "text", "no"]))[0] == 500
        own = request(store, xid, insert, ["answer", 402, 3])
        assert (rejection(own), own.headers["x-scene"], len(own.json["padding"])) == ((402, None), "yes", 3)
        assert rejection(request(store, xid, insert, ["answer", 200, 2**20 + 1])) == (500, "response-too-large")
        assert rejection(request(store, xid, ["sql", "SELECT 1"], ["answer", 302, 3], method="GET")) == (302, None)
        assert (node.steps(xid), store.items(xid), store.prepared()) == ([], [], [])


def test_a_joined_handler_cannot_escape(play, node):
    """A store may fail the request, or make the escape harmless."""

    @play
    def _(store):
        for escape in (["commit"], ["sql", "COMMIT"], ["rollback"], ["sql", "ROLLBACK"], ["sql", "SELECT 1 / 0"]):
            xid = node.open()
            answer = request(store, xid, ["sql", f"INSERT INTO item (id) VALUES ('{xid}')"], ["try", escape])
            assert store.items(xid) == [], escape
            if "concordat-steps" in answer.headers:
                assert (node.commit(xid, receipts(answer)), store.items(xid)) == ("committed", [xid]), escape
            else:
                assert answer.status in (409, 500), escape


@pytest.mark.sample("web")
def test_a_forged_or_late_header_commits_nothing(play, node):
    @play
    def _(store):
        item, aborted, committed, expired = new_id(), node.open(), node.open(), node.open(timeout="1ms")
        node.abort(aborted)
        assert (node.commit(committed, []), node.outcome(expired)) == ("committed", "aborted")
        for xid in (new_id(), aborted, committed, expired, node.open(joined=False)):
            assert rejection(request(store, xid, ["insert", item])) == (409, "transaction-closed")
        for xid in ("a/commit?", "..", "x" * 65):
            assert rejection(request(store, xid, ["insert", item])) == (400, "invalid-xid")
        known = node.open()
        assert rejection(request(store, known, ["insert", item], path="/unlisted")) == (400, "endpoint-does-not-join")
        assert receipts(request(store, known, ["insert", item]))
        assert (node.commit(known, []), store.items(item), store.prepared()) == ("aborted", [], [])


def test_an_abort_between_step_and_claim_leaves_nothing(play, node):
    @play
    def _(store):
        xid = node.open()

        def abort_before_the_answer(sent):
            answer = sent.send_to(node.direct)
            node.abort(xid)
            return answer

        node.scripts[xid] = abort_before_the_answer
        assert rejection(request(store, xid, ["insert", xid])) == (409, "transaction-closed")
        assert (store.items(xid), store.prepared()) == ([], [])


@pytest.mark.sample("databases")
def test_a_step_whose_answer_is_lost_is_added_once(play, node):
    @play
    def _(store):
        xid = node.open()
        node.scripts[xid] = lambda sent: node.scripts.pop(xid) and sent.send_to(node.direct) and LOST
        steps = receipts(request(store, xid, ["insert", xid]))
        assert (len(node.steps(xid)), node.commit(xid, steps), store.items(xid)) == (1, "committed", [xid])


@pytest.mark.sample("web")
def test_a_callee_passes_the_receipts_of_its_callees_on(play, node, peer):
    @play
    def _(store):
        for own in ([["insert", new_id()]], []):
            xid = node.open()
            answer = request(store, xid, *own, peer.call(peer.writes), headers={"Concordat-Callers": "shop"})
            assert node.steps(xid)[0]["joined"]["callers"] == ["shop", store.participant]
            steps = 2 if own else 1
            assert (len(receipts(answer)), node.commit(xid, receipts(answer))) == (steps, "committed")
        xid = node.open()
        answer = request(store, xid, ["insert", xid], peer.call(peer.writes), ["try", peer.call(lambda _: (500, {}))])
        assert (rejection(answer), node.commit(xid, [])) == ((409, "part-failed"), "aborted")


def test_hooks_and_events_of_a_callee_follow_the_outcome(play, node):
    @play
    def _(store):
        without, committed, aborted = store.declared.get("without", {}), node.open(), node.open()
        actions, notes, items = [["hooks", committed], ["publish", committed, "key", 1]], [":commit"], []
        if "commit_hooks_of_the_orm_follow_the_outcome" not in without:
            actions, notes = [*actions, ["orm-hooks", committed]], notes * 2
        if "what_the_orm_does_before_a_commit_is_prepared" not in without:
            actions, items = [*actions, ["before-commit", committed]], [committed]
        steps = receipts(request(store, committed, *actions))
        assert receipts(request(store, aborted, ["hooks", aborted]))
        assert store.notes(committed) + store.notes(aborted) + store.items(committed) == []
        assert store.dialect.events(committed) == []
        node.commit(committed, steps)
        node.abort(aborted)
        wait_until(lambda: (store.notes(committed), store.notes(aborted)) == (notes, [":abort"]), "the hooks run")
        assert (store.items(committed), len(store.dialect.events(committed))) == (items, 1)


def test_any_replica_votes_past_a_full_pool(play, node):
    @play
    def _(store):
        xid = node.open()
        assert store.send("prepare", xid, joined=True, payload=None).status == 503
        store.sql(f"INSERT INTO item (id) VALUES ('{xid}')")
        store.dialect.prepare_joined(xid, store.participant, f"UPDATE item SET version = 7 WHERE id = '{xid}'")
        with full_pool(store, xid):
            node.ask("POST", f"{xid}/steps", name="a", participant=store.participant, joined={})
            assert node.commit(xid, ["a"]) == "committed"
        assert store.sql(f"SELECT version FROM item WHERE id = '{xid}'") == [(7,)]


@pytest.mark.sample("databases")
def test_recovery_only_aborts_a_branch_that_has_not_voted(play, node):
    @play
    def _(store):
        xid = new_id()
        node.scripts[xid] = lambda _: (200, {"xid": xid, "outcome": "committed"})
        store.dialect.prepare_joined(xid, store.participant, f"INSERT INTO item (id) VALUES ('{xid}')")
        wait_until(lambda: len(node.requests[xid]) > 1, "recovery asks a second time")
        del node.scripts[xid]
        wait_until(lambda: store.prepared() == [], "recovery aborts the branch")
        assert (store.items(xid), {sent.headers.get("Concordat-Branch") for sent in node.requests[xid]}) == ([], {None})


def test_a_copy_during_the_request_is_rejected(play, node, peer):
    @play
    def _(store):
        xid, inside, leave = node.open(), threading.Event(), threading.Event()
        actions = peer.reads(lambda _: inside.set() or leave.wait(60)), ["insert", xid]
        with ThreadPoolExecutor(1) as threads:
            first = threads.submit(request, store, xid, *actions)
            assert inside.wait(60)
            copy = request(store, xid, *actions)
            leave.set()
        assert rejection(copy) == (409, "already-joined")
        assert (node.commit(xid, receipts(first.result())), store.items(xid)) == ("committed", [xid])
