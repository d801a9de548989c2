"""A saga as a function. All runs with one xid share one history."""

import pytest
from partners import LOST
from stage import new_id

pytestmark = pytest.mark.timeout(func_only=True)
HOTEL, FLIGHT, REFUSED = (["step", "peer", payload] for payload in ({"city": "Köln"}, "flight", "no"))


@pytest.fixture
def run(node, peer):
    def run(store, xid, *actions, deadline_ms=60_000, timeout_ms=300_000):
        options = {"coordinators": [node.url], "deadline_ms": deadline_ms, "timeout_ms": timeout_ms}
        answer = store.post("/saga", xid=xid, do=actions, **options)
        assert answer.status == 200, answer.text
        return answer.json

    return run


def phases(node, xid):
    return {step["step"]: step["phase"] for step in node.steps(xid)}


def test_a_function_sees_results_and_refusals_in_every_run(play_clients, node, run):
    @play_clients
    def _(store):
        xid = new_id()
        for _ in range(2):
            told = run(store, xid, HOTEL, ["or", REFUSED, FLIGHT], ["hold", "peer", "seat"])
            assert (told["result"], told["value"]) == ("committed", [HOTEL[2], "flight", None]), told
            node.outcome(xid)
        assert phases(node, xid) == {"1": "done", "2": "refused", "3": "done", "4": "committed"}


def test_a_refusal_that_leaves_the_function_aborts(play_clients, node, run):
    @play_clients
    def _(store):
        for last in (["refuse"], REFUSED):
            xid = new_id()
            told = run(store, xid, HOTEL, last)
            assert (told["result"], node.outcome(xid), phases(node, xid)["1"]) == ("aborted", "aborted", "undone")
        assert "sold out" in told["error"]
        assert run(store, xid, ["fail"])["result"] == "aborted"


def test_the_next_run_continues_after_an_error(play_clients, node, run):
    @play_clients
    def _(store):
        xid = new_id()
        assert run(store, xid, HOTEL, ["fail"])["result"] == "failed"
        assert run(store, xid, HOTEL, FLIGHT)["result"] == "committed"
        assert phases(node, xid) == {"1": "done", "2": "done"}


def test_named_steps_continue_in_any_order(play_clients, node, run):
    @play_clients
    def _(store):
        xid, room, seat = new_id(), ["named", "room"], ["named", "seat"]
        for actions in ([room, FLIGHT, seat, room], [["named", "2"]]):
            assert "is a number, or is used twice" in run(store, xid, *actions)["error"]
        assert run(store, xid, seat, room, FLIGHT).get("value") == ["seat", "room", "flight"]
        assert phases(node, xid) == {"room": "done", "1": "done", "seat": "done"}


def test_a_forgotten_saga_is_already_committed(play_clients, node, run):
    @play_clients
    def _(store):
        xid = new_id()
        run(store, xid)  # like a forgotten saga, it is committed and lists no step
        node.outcome(xid)
        assert "already committed, and its results are forgotten" in run(store, xid, HOTEL)["error"]


def test_a_run_that_strays_decides_nothing(play_clients, node, run):
    @play_clients
    def _(store):
        xid, other = new_id(), ["swallow", FLIGHT]
        run(store, xid, HOTEL, ["fail"])
        unregistered = ["swallow", ["step", "nobody", 1]]
        for actions in ([FLIGHT], [other, other], [other, ["refuse"]], [], [HOTEL, unregistered]):
            assert run(store, xid, *actions)["result"] == "stopped", actions
        assert (node.ask("GET", xid).member("state"), phases(node, xid)) == ("active", {"1": "done"})


def test_a_run_waits_for_a_slow_step_and_repeats_lost_requests(play_clients, node, run):
    @play_clients
    def _(store):
        xid, running = (
            new_id(),
            (202, {"branch": 0, "step": "1", "participant": "peer", "phase": "running", "attempts": 1}),
        )
        answers = {xid: [LOST], "steps": [LOST, running], "commit": [LOST]}

        def script(sent):
            left = answers[sent.path.split("/")[-1]]
            return left and sent.send_to(node.direct) and left.pop()

        node.scripts[xid] = script
        assert (run(store, xid, FLIGHT).get("value"), phases(node, xid)) == (["flight"], {"1": "done"})


def test_the_deadline_of_a_saga_ends_its_run(play_clients, peer, run):
    @play_clients
    def _(store):
        xid = new_id()
        peer.postponed.add(xid)
        assert run(store, xid, ["swallow", ["or", HOTEL, FLIGHT]], timeout_ms=500)["result"] == "aborted"


def test_a_gateway_decides_no_saga(play_clients, node, run):
    @play_clients
    def _(store):
        for route, results in (("/steps", ["stopped"]), ("/commit", ["unknown", "stopped"])):
            xid = new_id()
            node.scripts[xid] = lambda sent, route=route: sent.path.endswith(route) and (409, "<h1>Conflict</h1>")
            told = run(store, xid, ["or", HOTEL, ["refuse"]])
            assert (told["result"] in results, node.ask("GET", xid).member("state")) == (True, "active"), told
