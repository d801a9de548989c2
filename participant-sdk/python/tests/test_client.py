"""What the client vectors do not cover: time limits, headers, types and the transports."""

from __future__ import annotations

import asyncio
import datetime
import json
import pickle
import socket
import ssl
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from decimal import Decimal

import pytest
from concordat_sdk import (
    Aborted,
    AsyncClient,
    Client,
    Conflict,
    CutError,
    NotBegun,
    OutcomeUnknown,
    Refused,
    SagaStopped,
    TryLater,
)
from concordat_sdk._internal.events.cursor import _is_outage
from concordat_sdk._internal.shared.coordinators.scope import outgoing_call
from concordat_sdk.locks import LockError, Locks
from opentelemetry import trace
from support import SOURCE, Node

ANSWERS = json.loads((SOURCE / "participant-sdk/contract/event-vectors.json").read_text(encoding="utf-8"))["answers"]
BRANCHES = [{"participant": "orders", "payload": {"order": "A-1"}}]
BUSY = (503, {"code": "overloaded", "effect": "none", "retryable": True, "detail": "busy"})
PREPARING = (202, {"state": "preparing"})
COMMITTING = (202, {"state": "committing", "outcome": "committed"})
DONE = (
    200,
    {"state": "committed", "outcome": "committed", "branches": [{"step": "pay", "result": {"amount": "1.10"}}]},
)


@dataclass
class Payment:
    amount: Decimal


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
    for module in ("client.client", "shared.coordinators.exchange"):
        monkeypatch.setattr(f"concordat_sdk._internal.{module}.time", clock)
    return clock


@pytest.fixture(params=["blocking", "asyncio"])
def submit(request: pytest.FixtureRequest):
    if request.param == "blocking":
        return lambda url, **members: Client([url]).submit("x", **members)
    return lambda url, **members: asyncio.run(AsyncClient([url]).submit("x", **members))


def slowly(node: Node, clock: Clock, seconds: float, answer: tuple) -> None:
    node.respond = lambda _: clock.advance(seconds) or answer


@pytest.mark.parametrize("answer", ANSWERS, ids=lambda answer: f"{answer['status']}-{answer.get('code')}")
def test_each_call_follows_the_table_of_answers(node: Node, clock: Clock, answer: dict) -> None:
    problem = (answer["status"], {"code": answer.get("code"), "effect": "none"})
    opened = (200, {"state": "active", "created_at": "2026-01-01T00:00:00Z"})
    node.respond = lambda request: opened if request.path.endswith("/open") else clock.advance(3) or problem
    client = Client([node.url], deadline=3)
    for kind, call in (
        (NotBegun, lambda: client.submit("x", branches=BRANCHES)),
        (NotBegun, lambda: client.saga("x", lambda _: None)),
        (SagaStopped, lambda: client.saga("open", lambda saga: saga.hold("orders", 1))),
        (NotBegun, lambda: client.transaction().__enter__()),
        (CutError, lambda: client.cut(lambda _: None, attempts=1)),
        (LockError, lambda: Locks([node.url], owner="shop", deadline=3).state("till")),
    ):
        with pytest.raises(kind) as failure:
            call()
        assert _is_outage(failure.value) == answer["waits"], kind


@pytest.mark.parametrize("status", [503, 409])
@pytest.mark.parametrize("kind", [Aborted, ValueError])
def test_a_record_waits_for_an_unavailable_callee(node: Node, status: int, kind: type[Exception]) -> None:
    def buy() -> None:
        with Client([node.url]).transaction(), outgoing_call("POST", "/debit", {}) as answered:
            answered(status, {})
            if kind is ValueError:
                raise ValueError("the debit has failed")

    node.answers = [(201, {"state": "active"}), (200, {"state": "aborted", "outcome": "aborted"})]
    with pytest.raises(kind) as failure:
        buy()
    assert _is_outage(failure.value) == (status == 503)


def test_a_record_does_not_wait_after_an_invalid_call(node: Node) -> None:
    with pytest.raises(NotBegun) as invalid:
        Client([node.url]).submit("x", branches=BRANCHES, conflict_retries=-1)
    assert not _is_outage(invalid.value)


def test_a_submission_has_the_types_of_the_application(node: Node) -> None:
    node.answers = [DONE]
    payload = [Payment(Decimal("1E+2")), uuid.UUID(int=1), datetime.date(2026, 12, 24)]
    done = Client([node.url]).submit("x", steps=[{"payload": payload}], locks=[{"name": "till"}], timeout=60)
    assert done.result_of("pay", Payment) == Payment(Decimal("1.10"))
    steps = [{"payload": [{"amount": "100"}, "00000000-0000-0000-0000-000000000001", "2026-12-24"]}]
    members = {"protocol": "saga", "locks": [{"name": "till"}], "timeout": "60000ms", "wait_for": "completion"}
    assert [request.body for request in node.requests] == [{"steps": steps, **members}]


def test_the_request_after_the_decision_waits_briefly(node: Node, submit) -> None:
    node.answers = [PREPARING, COMMITTING]
    assert not submit(node.url, branches=BRANCHES).completed
    assert [request.headers["Prefer"] for request in node.requests] == ["wait=2", "wait=2", "wait=1"]


def test_a_transaction_that_has_only_begun_is_undecided(node: Node) -> None:
    node.answers = [PREPARING]
    begun = Client([node.url]).submit("x", branches=BRANCHES, wait_for="begun")
    assert (begun.outcome, begun.completed) == ("undecided", False)


def test_the_result_of_a_started_transaction_never_says_not_begun(node: Node) -> None:
    node.answers = [PREPARING, DONE, BUSY]
    transactions = Client([node.url])
    handle = transactions.start("order-17", branches=BRANCHES)
    committed = handle.result()
    assert committed.completed
    with pytest.raises(OutcomeUnknown):
        handle.result()


def test_no_attempt_is_too_short_to_hear_the_answer(node: Node, clock: Clock) -> None:
    """Its end would make an outcome unknown that is known."""
    slowly(node, clock, 29.5, BUSY)
    with pytest.raises(NotBegun, match="busy"):
        Client([node.url]).submit("x", branches=BRANCHES)
    assert len(node.requests) == 1


def test_it_stays_with_the_node_that_answers(node: Node) -> None:
    node.answers = [BUSY, PREPARING, DONE]
    client = Client([f"{node.url}/a", f"{node.url}/b"])
    for xid in "xy":
        client.submit(xid, branches=BRANCHES)
    assert [request.path[1] + request.path[-1] for request in node.requests] == ["ax", "bx", "bx", "by"]


def test_it_returns_to_the_first_node_after_a_minute(node: Node, clock: Clock) -> None:
    is_healthy = threading.Event()

    def respond(request) -> tuple:
        if request.path == "/a/healthz":
            return 200 if is_healthy.wait(60) else 503, {}
        return BUSY if request.path == "/a/v1/transactions/x" else DONE

    node.respond, client = respond, Client([f"{node.url}/a", f"{node.url}/b"])
    client.submit("x", branches=BRANCHES)
    clock.advance(60)
    for xid in "yz":  # neither waits for the probe
        client.submit(xid, branches=BRANCHES)
    [probe] = [thread for thread in threading.enumerate() if thread.name == "concordat-probe"]
    is_healthy.set()
    probe.join()
    client.submit("w", branches=BRANCHES)
    assert [one.path[1] + one.path[-1] for one in node.requests if one.body] == ["ax", "bx", "by", "bz", "aw"]


def test_an_answer_that_breaks_off_leaves_the_outcome_unknown(node: Node, clock: Clock, submit) -> None:
    slowly(node, clock, 29.5, DONE)
    node.frame = lambda body: (body, {"Content-Length": len(body) + 1})
    with pytest.raises(OutcomeUnknown):
        submit(node.url, branches=BRANCHES)


@pytest.mark.parametrize(("encoding", "frame"), [(None, b"%s%s"), ("chunked", b"1;a\r\n%s\r\n{:x}\r\n%s\r\n0\r\n\r\n")])
def test_an_answer_needs_no_length(node: Node, clock: Clock, encoding: str | None, frame: bytes, submit) -> None:
    headers = {"Content-Length": None, "Transfer-Encoding": encoding}
    slowly(node, clock, 29.5, DONE)
    node.frame = lambda body: (frame.replace(b"{:x}", b"%x" % (len(body) - 1)) % (body[:1], body[1:]), headers)
    assert submit(node.url, branches=BRANCHES).results == {"pay": {"amount": "1.10"}}


def test_waiting_submissions_take_no_threads(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    """The loop has one thread, which resolves the name. The node answers only when all requests have arrived."""
    together, resolve = threading.Barrier(8), socket.getaddrinfo
    node.respond = lambda _: (together.wait(60), DONE)[1]
    monkeypatch.setattr(socket, "getaddrinfo", lambda _host, *rest: resolve("127.0.0.1", *rest))

    async def submit_all() -> list:
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
        client = AsyncClient([node.url.replace("127.0.0.1", "concordat_node_1")])
        return await asyncio.gather(*(client.submit(f"x{number}", branches=BRANCHES) for number in range(8)))

    assert len(asyncio.run(submit_all())) == 8
    node.respond = lambda _: DONE
    assert Client([node.url.replace("127.0.0.1", "concordat_node_1")]).submit("x", branches=BRANCHES).completed


def test_plain_http_loads_no_certificates(node: Node, monkeypatch: pytest.MonkeyPatch, submit) -> None:
    node.answers = [DONE]
    for name in ("create_default_context", "_create_default_https_context"):
        monkeypatch.delattr(ssl, name)
    monkeypatch.delattr("urllib.request.HTTPSHandler")  # it loads them when it is made
    assert submit(node.url, branches=BRANCHES).completed


def test_it_sends_the_active_trace(node: Node, submit) -> None:
    node.answers = [DONE]
    with trace.use_span(trace.NonRecordingSpan(trace.SpanContext(0xABC, 1, is_remote=False))):
        submit(node.url, branches=BRANCHES)
    assert int(node.requests[0].headers["traceparent"].split("-")[1], 16) == 0xABC


@pytest.mark.parametrize(
    "error",
    [Aborted("x", "no", True), OutcomeUnknown("x", "?"), NotBegun("x", "!"), Refused("a"), Conflict(), TryLater(2)],
)
def test_errors_pass_between_processes(error: Exception) -> None:
    """Celery makes an error again from its arguments."""
    for copy in (pickle.loads(pickle.dumps(error)), type(error)(*error.args)):
        assert (type(copy), str(copy), vars(copy)) == (type(error), str(error), vars(error))


@pytest.mark.parametrize(
    ("urls", "why"), [("http://c1:8700", "list of URLs"), (["c1:8700"], "c1:8700 is no http"), ([""], "needs the URL")]
)
def test_wrong_coordinators_are_refused_at_once(urls: list[str], why: str) -> None:
    with pytest.raises((TypeError, ValueError), match=why):
        Client(urls)


def test_a_misspelt_argument_is_refused(node: Node) -> None:
    with pytest.raises(TypeError, match="branchs"):
        Client([node.url]).submit("x", branchs=BRANCHES)
