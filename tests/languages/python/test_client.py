"""What a program that starts transactions hears, whatever the coordinators answer."""

from __future__ import annotations

import http.server
import json
import socket
import threading
from collections.abc import Iterator

import pytest
from concordat_sdk import Aborted, Client, NotBegun, OutcomeUnknown

BRANCHES = [{"participant": "orders", "payload": {"order": "A-1"}}]
BUSY = (503, {"code": "overloaded", "effect": "none", "retryable": True, "detail": "busy"})
LOST = (504, {"code": "outcome-unknown", "effect": "unknown", "retryable": True, "detail": "the leader is gone"})
WRONG = (400, {"code": "invalid", "effect": "none", "retryable": False, "detail": "no such participant"})
DONE = (200, {"xid": "x", "outcome": "committed", "branches": [{"branch": 0, "step": "hotel", "result": {"booking": 7}}, {"branch": 1, "step": "pay"}]})
NO = (200, {"xid": "x", "outcome": "aborted", "conflict": True, "detail": "orders: retryable: SQLSTATE 40P01: deadlock detected"})


class Clock:
    """Replaces the module `time` in the client, so that a slow machine changes no result."""

    def __init__(self) -> None:
        self.now = 0.0

    def monotonic(self) -> float:
        return self.now

    def advance(self, seconds: float) -> None:
        self.now += seconds

    sleep = advance


@pytest.fixture(autouse=True)
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    clock = Clock()
    monkeypatch.setattr("concordat_sdk.client.time", clock)
    return clock


class Coordinator:
    """Answers from a list, of which the last one stays, and keeps what it was sent."""

    def __init__(self, clock: Clock) -> None:
        outer = self
        self.answers: list[tuple[int, dict]] = []
        self.seconds = 0.0  # until it answers
        self.missing = 0  # bytes of the body that it announces and does not send
        self.sent: list[tuple[str, dict]] = []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_PUT(self) -> None:
                outer.sent.append((self.path, json.loads(self.rfile.read(int(self.headers["Content-Length"])))))
                clock.advance(outer.seconds)
                status, body = outer.answers.pop(0) if len(outer.answers) > 1 else outer.answers[0]
                self.send_response(status)
                self.send_header("Content-Length", str(len(json.dumps(body)) + outer.missing))
                self.end_headers()
                self.wfile.write(json.dumps(body).encode())

            def log_message(self, *_: object) -> None:
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_address[1]}"
        self.thread = threading.Thread(target=self.server.serve_forever, args=(0.02,))
        self.thread.start()


@pytest.fixture
def coordinator(clock: Clock) -> Iterator[Coordinator]:
    coordinator = Coordinator(clock)
    yield coordinator
    coordinator.server.shutdown()
    coordinator.server.server_close()
    coordinator.thread.join()


@pytest.fixture
def nobody() -> Iterator[str]:
    """A URL where nothing listens, and nothing will."""
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{bound.getsockname()[1]}"


def test_it_goes_on_until_there_is_an_outcome(coordinator: Coordinator, nobody: str) -> None:
    """To the next coordinator, and with the same submission."""
    coordinator.answers = [BUSY, (202, {"xid": "x", "state": "preparing"}), LOST, DONE]
    done = Client([nobody, coordinator.url]).submit("x", steps=[], locks=[{"name": "till"}], timeout=60)
    assert (done.xid, done.results, done.answer["outcome"]) == ("x", {"hotel": {"booking": 7}}, "committed")
    assert coordinator.sent == [("/v1/transactions/x", {"protocol": "saga", "steps": [], "locks": [{"name": "till"}], "timeout": "60000ms"})] * 4


def test_an_abort_is_an_error(coordinator: Coordinator) -> None:
    coordinator.answers = [NO]
    with pytest.raises(Aborted, match="deadlock") as error:
        Client([coordinator.url]).submit("x", branches=BRANCHES)
    assert error.value.is_conflict


@pytest.mark.parametrize(
    ("members", "is_conflict"),
    [
        ({"detail": "p: locked", "conflict": True}, True),
        ({"detail": "p: retryable: x", "conflict": False}, False),
        ({"detail": "p: retryable: x"}, True),
        ({"detail": "p: declined, not retryable: stolen card"}, False),
        ({"detail": "p: the bank says: retryable: x"}, False),
        ({"detail": "ticket 7: retryable: x", "reason": "operator_aborted"}, False),
    ],
)
def test_no_other_text_is_taken_for_a_conflict(coordinator: Coordinator, members: dict, is_conflict: bool) -> None:
    coordinator.answers = [(200, {"outcome": "aborted", "reason": "participant_refused", **members})]
    with pytest.raises(Aborted) as error:
        Client([coordinator.url]).submit("x", branches=BRANCHES)
    assert error.value.is_conflict is is_conflict


@pytest.mark.parametrize(("answers", "error"), [([WRONG], NotBegun), ([BUSY], NotBegun), ([LOST, BUSY], OutcomeUnknown), ([LOST, WRONG], OutcomeUnknown),
                                                ([(500, {})], OutcomeUnknown)])
def test_it_says_whether_something_may_have_begun(coordinator: Coordinator, answers: list, error: type[Exception]) -> None:
    coordinator.answers, coordinator.seconds = answers, 10
    with pytest.raises(error):
        Client([coordinator.url]).submit("x", branches=BRANCHES)


def test_no_attempt_is_too_short_to_hear_the_answer(coordinator: Coordinator) -> None:
    """Its end would make an outcome unknown that is known."""
    coordinator.answers, coordinator.seconds = [BUSY], 29.5
    with pytest.raises(NotBegun, match="busy"):
        Client([coordinator.url]).submit("x", branches=BRANCHES)
    assert len(coordinator.sent) == 1


def test_nothing_was_begun_where_nobody_listens(nobody: str) -> None:
    with pytest.raises(NotBegun, match="Connection refused"):
        Client([nobody], deadline=10).submit("x", branches=BRANCHES)


def test_it_stays_with_the_node_that_answers(coordinator: Coordinator) -> None:
    coordinator.answers = [BUSY, (202, {"state": "preparing"}), DONE]
    client = Client([f"{coordinator.url}/a", f"{coordinator.url}/b"])
    for xid in "xy":
        client.submit(xid, branches=BRANCHES)
    assert [path for path, _ in coordinator.sent] == ["/a/v1/transactions/x", "/b/v1/transactions/x", "/b/v1/transactions/x", "/b/v1/transactions/y"]


def test_an_answer_that_breaks_off_leaves_the_outcome_unknown(coordinator: Coordinator) -> None:
    coordinator.answers, coordinator.seconds, coordinator.missing = [LOST], 10, 1
    with pytest.raises(OutcomeUnknown):
        Client([coordinator.url]).submit("x", branches=BRANCHES)


@pytest.mark.parametrize("xid", ["order#1", "order?1", "order 1", "order\n", ""])
def test_an_xid_does_not_become_another_one_in_the_url(coordinator: Coordinator, xid: str) -> None:
    coordinator.answers = [DONE]
    with pytest.raises(NotBegun, match="does not match"):
        Client([coordinator.url]).submit(xid, branches=BRANCHES)
    assert coordinator.sent == []


@pytest.mark.parametrize(("urls", "why"), [("http://c1:8700", "list of URLs"), (["c1:8700"], "c1:8700 is no http"), ([""], "needs the URL")])
def test_wrong_coordinators_are_refused_at_once(urls: list[str], why: str) -> None:
    with pytest.raises((TypeError, ValueError), match=why):
        Client(urls)
