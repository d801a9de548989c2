"""What a function tells the client: the result of prepared work, and the code and details of a refusal."""

import pytest
from stack import wait_until
from stage import new_id

pytestmark = pytest.mark.timeout(func_only=True)
ORDER = {"number": 4711, "note": "it's \\ ü\U0001f600", "lines": [1, 2]}
MISSING = {"missing": [{"sku": f"article-{number}", "note": "ü"} for number in range(80)]}
styles = pytest.mark.parametrize("reserves", [False, True], ids=["prepared", "reserved"])


def call_for(store, reserves, *actions):
    if reserves or not store.prepares:
        return {"participant": f"{store.participant}-seats", "payload": {"reserve": actions}}
    return {"participant": store.participant, "payload": {"do": actions}}


@styles
def test_every_yes_repeats_the_result(play, reserves):
    @play
    def _(store):
        for value in (ORDER, None):
            xid = new_id()
            members = call_for(store, reserves, ["insert", xid], ["echo", value]) | {"wants_result": True}
            votes = [store.until_answered("prepare", xid, epoch=epoch, **members) for epoch in (1, 1, 2)]
            store.end("commit", xid, epoch=2, participant=members["participant"])
            votes.append(store.until_answered("prepare", xid, epoch=3, **members))
            assert [(one.json["vote"], one.json["result"]) for one in votes] == [("yes", value)] * 4
            assert store.items(xid) == [xid]


@styles
def test_a_single_branch_repeats_its_result_to_a_seal(play, reserves):
    @play
    def _(store):
        for value in (ORDER, None):
            xid, members = new_id(), call_for(store, reserves, ["echo", value])
            answers = [store.until_answered("commit-one-phase", xid, wants_result=True, **members) for _ in range(2)]
            answers.append(store.until_answered("seal", xid, wants_result=True, participant=members["participant"]))
            assert [(one.json["outcome"], one.json["result"]) for one in answers] == [("committed", value)] * 3


@styles
def test_only_a_result_that_is_asked_for_has_a_limit(play, reserves):
    @play
    def _(store):
        unasked, asked = new_id(), new_id()
        members = call_for(store, reserves, ["echo", "x" * 20_000])
        for _ in range(2):
            vote = store.until_answered("prepare", unasked, **members).json
            assert vote["vote"] == "yes" and "result" not in vote
        store.end("abort", unasked, participant=members["participant"])
        vote = store.until_answered("prepare", asked, wants_result=True, **members).json
        assert vote["vote"] == "no" and "16" in vote["reason"], vote


def test_work_that_has_swallowed_an_error_votes_as_it_does_without_a_result(play):
    """On PostgreSQL its transaction has failed, which must not look like a lost connection."""

    @play
    def _(store):
        members, votes = call_for(store, False, ["try", ["sql", store.dialect.failing]], ["echo", 1]), []
        for asks in ({}, {"wants_result": True}):
            xid = new_id()
            votes.append(store.until_answered("prepare", xid, **members, **asks).member("vote"))
            store.end("abort", xid, participant=members["participant"])
        assert votes[0] == votes[1]


@pytest.mark.sample("databases")
def test_a_node_collects_results_in_each_protocol(play, node):
    @play
    def _(store):
        def work(name, *actions):
            return call_for(store, False, ["insert", name], ["echo", name], *actions) | {"result": True}

        node.register(f"{store.participant}-seats", store.url)
        for protocol in ("2pc", "3pc"):
            xid = new_id()
            node.ask("PUT", xid, protocol=protocol, branches=[work(f"{xid}-a"), work(f"{xid}-b")])
            assert node.outcome(xid) == "committed"
            wait_until(lambda xid=xid: len(store.items(xid)) == 2, "both branches commit")
            assert [branch["result"] for branch in node.steps(xid)] == store.items(xid)


@pytest.mark.parametrize("operation", ["prepare", "commit-one-phase"])
@styles
def test_a_refusal_repeats_its_code_and_details(play, reserves, operation):
    @play
    def _(store):
        def refusals(*refusal):
            xid, members = new_id(), call_for(store, reserves, ["refuse", *refusal])
            answers = [store.until_answered(operation, xid, **members) for _ in range(2)]
            answers.append(store.until_answered("seal", xid, participant=members["participant"]))
            return [(one.member("reason"), one.member("code") or None, one.member("details")) for one in answers]

        assert refusals("sold out", "no_stock", MISSING) == [("sold out", "no_stock", MISSING)] * 3
        assert refusals('sold out\n{"code": "forged"}') == [("sold out", None, None)] * 3
        too_long = "sold out (its details have more than 16384 bytes)"
        assert refusals("sold out", "no_stock", "x" * 20_000) == [(too_long, "no_stock", None)] * 3


def test_a_saga_function_gets_held_results_and_codes(play_clients, node, peer):
    @play_clients
    def _(store):
        xid = new_id()
        actions = [["hold-result", "peer", {"seat": 17}], ["code-of", ["step", "peer", "no"]]]
        for _ in range(2):
            told = store.post(
                "/saga", xid=xid, do=actions, coordinators=[node.url], deadline_ms=60_000, timeout_ms=300_000
            )
            assert (told.json["result"], told.json["value"]) == (
                "committed",
                [{"seat": 17}, ["no_stock", {"left": 2}]],
            ), told.text
            node.outcome(xid)
