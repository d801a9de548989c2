"""The time limits that the library ships. Nothing waits: each wait only moves a fake clock."""

from types import SimpleNamespace

import pytest
from concordat_sdk import Client
from concordat_sdk._internal.joining.part import DatabasePart, Entry
from concordat_sdk._internal.recovery.recovery import Recovery
from concordat_sdk._internal.shared import http_calls
from concordat_sdk._internal.shared.coordinators.interactive import Interactive
from concordat_sdk._internal.shared.coordinators.scope import PartFailed
from concordat_sdk.errors import Unavailable
from concordat_sdk.store import run
from support import orders_on

SILENT, WORKING = "http://127.0.0.1:1", "http://127.0.0.1:2"  # no request is sent


@pytest.fixture
def patient_library():
    """Replaces the fixture that extends the limits."""


@pytest.fixture
def clock(monkeypatch):
    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now)
    for module in ("shared.coordinators.exchange", "participant.places"):
        monkeypatch.setattr(f"concordat_sdk._internal.{module}.time", clock)

    def time_out(_request, timeout):
        clock.now += timeout
        raise TimeoutError

    monkeypatch.setattr(http_calls, "_opener", lambda _: SimpleNamespace(open=time_out))
    return clock


@pytest.fixture
def service(url, clock, monkeypatch):
    async def wait_in_vain(_what, seconds):
        clock.now += seconds
        return False

    service = orders_on(url, max_prepares=1)
    for name in ("wait", "acquire", "wait_for_all"):
        monkeypatch.setattr(service._runtime.scheduler, name, wait_in_vain)
    return service


def answer_once(monkeypatch, state):
    answers, silence = [http_calls.Response(200, {"state": state, "outcome": "committed"})], http_calls.request

    def request(method, url, *arguments, **options):
        return answers.pop() if answers and url.startswith(WORKING) else silence(method, url, *arguments, **options)

    monkeypatch.setattr(http_calls, "request", request)


def part_of(service):
    entry = Entry("x", "POST /orders")
    return DatabasePart(entry, "orders", service._runtime, SimpleNamespace(_exchange=None))


def test_a_submission_leaves_a_silent_node_after_7_seconds(clock, monkeypatch):
    answer_once(monkeypatch, "committed")
    assert (Client([SILENT, WORKING]).submit("x").completed, clock.now) == (True, 7)


def test_a_saga_leaves_a_silent_node_after_7_seconds(clock, monkeypatch):
    answer_once(monkeypatch, "committed")
    assert (run(Interactive(Client([SILENT, WORKING])._exchange, "x").read()).status, clock.now) == (200, 7)


def test_a_commit_waits_3_seconds_for_its_completion(clock, monkeypatch):
    answer_once(monkeypatch, "committing")
    assert (Client([WORKING]).submit("x").completed, clock.now) == (False, 3)


def test_recovery_waits_3_seconds_for_a_silent_host(service, clock):
    assert (run(Recovery(service._runtime)._inquiry().request("GET", SILENT, {})).status, clock.now) == (0, 3)


def test_a_decision_waits_5_seconds_for_a_connection(service, clock):
    with pytest.raises(Unavailable, match="busy"):
        run(service._runtime.connections.query("SELECT 1", ()))
    assert clock.now == 5


def test_joined_work_waits_5_seconds_for_a_place(service, clock, monkeypatch):
    monkeypatch.setattr(service._runtime.scheduler, "spawn", lambda job: run(job()))
    service._runtime.branches._blockers.read = None
    assert run(service._runtime.branches._places.take("", 0))
    with pytest.raises(PartFailed, match="max_prepares"):
        run(part_of(service).running().__aenter__())
    assert clock.now == pytest.approx(5)


def test_a_caller_waits_3_seconds_for_its_hooks(service, clock):
    part = part_of(service)
    part._state.hook_job = object()
    run(part.follow_outcome())
    assert clock.now == 3
