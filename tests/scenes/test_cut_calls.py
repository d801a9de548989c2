"""The call `cut` of each client hands out only the result of a confirmed cut."""

import pytest
from partners import LOST
from retries import succeeds
from stack import wait_until
from stage import new_id
from stub import Stub

pytestmark = pytest.mark.timeout(func_only=True)
PAGE = (200, "<h1>Welcome</h1>")


def problem(code, status=409):
    return status, {"status": status, "code": code, "detail": f"about {code}", "effect": "none", "retryable": False}


def failure(code):
    return {"code": code, "error": f"about {code}"}


def value(number):
    return {"id": f"1001-{number}", "sagas": ["trip-17", f"trip-{number}"], "restored": True}


def cut(store, url, **members):
    usual = {"deadline_ms": 60_000, "participants": ["a", "b"], "limit_ms": 2000, "attempts": 3, "fails": False}
    answer = store.post("/cut", coordinators=[url], **usual | members)
    assert answer.status == 200, answer.text
    return answer.json


class ScriptedCuts(Stub):
    """Each attempt takes the next entry of the script: "confirmed", a code of the coordinators, or an odd answer."""

    def __init__(self, *script):
        super().__init__(self._respond)
        self.script, self.openings, self.released = script, [], set()

    def _respond(self, method, path, _headers, body):
        if (method, path) == ("POST", "/v1/cuts"):
            self.openings.append(body)
            number = len(self.openings)
            entry = self._entry(number)
            if entry in ("cut-busy", "participant-behind", "forbidden"):
                return problem(entry, 403 if entry == "forbidden" else 409)
            opened = value(number)
            return 201, {"cut": opened.pop("id"), **opened}
        assert method == "DELETE"
        number = int(path.removeprefix("/v1/cuts/1001-"))
        entry, is_first = self._entry(number), number not in self.released
        self.released.add(number)
        if entry == "confirmed":
            return 200, {"cut": f"1001-{number}", "held_ms": 1}
        return entry if entry in (LOST, PAGE) and is_first else problem("cut-broken")

    def _entry(self, number):
        return self.script[min(number, len(self.script)) - 1]


@pytest.mark.parametrize(
    ("script", "expected", "released"),
    [
        (["cut-broken", "cut-busy", "confirmed"], value(3), {1, 3}),
        (["participant-behind", LOST, "cut-broken"], failure("cut-broken"), {2, 3}),
        (["forbidden"], failure("forbidden"), set()),
    ],
    ids=["repeated", "bounded", "rejected"],
)
def test_a_cut_is_repeated_until_it_is_confirmed(play_clients, script, expected, released):
    @play_clients
    def _(store):
        with ScriptedCuts(*script) as node:
            assert cut(store, node.url) == expected
        assert node.openings == [{"participants": ["a", "b"], "limit": "2000ms"}] * len(script)
        assert node.released == released


def test_the_page_of_a_proxy_confirms_no_cut(play_clients):
    @play_clients
    def _(store):
        with ScriptedCuts(PAGE) as node:
            assert cut(store, node.url, attempts=1).keys() == {"code", "error"}


def test_a_function_that_fails_releases_its_cut(play_clients):
    """The release has a time limit, which can end on a busy machine. The scene then starts again."""

    @play_clients
    def _(store):
        def releases():
            with ScriptedCuts("cut-broken") as node:
                assert cut(store, node.url, fails=True, participants=[]) == {"error": "as the scene says"}
            assert node.openings == [{"limit": "2000ms"}]
            return node.released == {1}

        assert succeeds(store.name, releases, 10), "the hold is not released"


def test_a_cut_at_a_real_node_lists_an_unfinished_saga(play_clients, node, peer):
    name, xid = new_id(), new_id()
    node.register(name, peer.url)
    assert node.ask("PUT", xid, protocol="saga", mode="interactive", timeout="5m").status == 201
    step = {"name": "one", "participant": name, "payload": {}, "compensation": {}}
    wait_until(lambda: node.ask("POST", f"{xid}/steps", **step).member("phase") == "done", "the step is done")

    @play_clients
    def _(store):
        answer = cut(store, node.direct, participants=[name], attempts=20)
        assert (answer.get("sagas"), answer.get("restored")) == ([xid], False), answer
        assert cut(store, node.direct, participants=["nobody"])["code"] == "unknown-participant"

    node.commit(xid, ["one"])
