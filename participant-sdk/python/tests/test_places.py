"""The rules of docs/internals/places.md. Nothing waits: the tests move a fake clock, and answer the questions."""

import json
from concurrent.futures import Future
from types import SimpleNamespace

import pytest
from concordat_sdk._internal.participant.places import Places, Right
from concordat_sdk._internal.shared.calls import Call, Reply
from concordat_sdk._internal.shared.stores.blockers import Answer
from support import ORDER, orders_on


class Process:
    """Has one place, which `first` has taken, and a queue for two calls."""

    def __init__(self, monkeypatch):
        self.now, self.tick_at, self.asked_at, self.questions = 0.0, None, [], []
        self.holders, self.is_stopping, self.idle = set(), False, 0
        monkeypatch.setattr(
            "concordat_sdk._internal.participant.places.time", SimpleNamespace(monotonic=lambda: self.now)
        )
        self.places = Places(
            SimpleNamespace(_future=Future, spawn=lambda _: setattr(self, "tick_at", self.now)),
            1,
            2,
            ask=self.ask,
            holds=self.holders.__contains__,
            is_closed=lambda: self.is_stopping,
            on_idle=lambda: setattr(self, "idle", self.idle + 1),
        )
        self.request, self.leave = self.places.request, self.places.leave
        self.first = self.request("first")

    def ask(self):
        self.asked_at.append(round(self.now * 1000))
        self.questions.append(Future())
        return self.questions[-1]

    def run_until(self, milliseconds, answer=Answer()):  # noqa: B008 - it is a tuple
        """Without an answer the questions hang."""
        while self.tick_at is not None and self.tick_at <= milliseconds / 1000 + 1e-6:
            self.now = self.tick_at
            seconds = self.places._tick()
            self.tick_at = None if seconds is None else self.now + seconds + 1e-9
            while answer is not None and self.questions:
                self.questions.pop().set_result(answer)
        self.now = max(self.now, milliseconds / 1000)


def states(*tickets):
    return [one.right or ("waits" if one.decided and not one.decided.done() else "refused") for one in tickets]


@pytest.fixture
def process(monkeypatch):
    return Process(monkeypatch)


def test_places_go_in_the_order_of_arrival(process):
    older, newer = process.request("b"), process.request("a")
    process.leave(process.first)
    assert states(older, newer, process.request("c")) == [Right.PLACE, "waits", "waits"]


def test_nothing_runs_while_nothing_waits(process):
    assert process.tick_at is None
    process.leave(process.request("cancelled"))
    process.run_until(100)
    assert (process.tick_at, process.asked_at) == (None, [])


def test_one_spare_place_serves_holders(process):
    process.holders |= {"a", "b"}
    other, a, b = map(process.request, ("other", "a", "b"))
    assert states(other, a, b) == ["waits", Right.SPARE, "waits"]
    process.leave(a)
    assert states(other, b) == ["waits", Right.SPARE]


def test_questions_back_off_until_a_place_comes_free(process):
    process.request("a"), process.request("b")
    process.run_until(235)
    process.leave(process.first)
    process.run_until(270)
    assert process.asked_at == [10, 30, 70, 150, 230, 245, 265]


def test_a_blocker_needs_no_place_and_a_prepared_transaction_gets_the_spare_one(process):
    tickets = [process.request(xid) for xid in ("other", "blocker", "prepared", "prepared")]
    process.run_until(10, Answer(frozenset({"blocker"}), frozenset({"prepared"})))
    assert states(*tickets, process.request("blocker")) == ["waits", Right.PASS, Right.SPARE, "waits", Right.PASS]
    process.run_until(20)
    assert (process.asked_at, states(process.request("blocker"))) == ([10, 20], ["waits"])


def test_a_call_is_refused_after_half_a_second_without_a_free_place_although_the_question_hangs(process):
    _, last = process.request("a"), process.request("b")
    process.run_until(400, None)
    process.leave(process.first)
    process.run_until(899, None)
    assert states(last) == ["waits"]
    process.run_until(900, None)
    assert (states(last), process.asked_at) == (["refused"], [10])


def test_a_call_is_refused_after_5_seconds_although_the_queue_moves(process):
    working, last = [process.first, *(process.request("part", 60) for _ in range(20))], process.request("last")
    for number in range(1, 13):
        process.run_until(400 * number)
        process.leave(working.pop(0))
    assert states(last) == ["waits"]
    process.run_until(5000)
    assert states(last) == ["refused"]


@pytest.mark.parametrize("is_full", [True, False], ids=["full_queue", "wait_in_vain"])
def test_a_call_that_may_not_wait_has_30_ms(process, is_full):
    process.request("a"), process.request("b")
    process.run_until(start := 0 if is_full else 600)
    other, blocker = process.request("other"), process.request("blocker")
    process.run_until(start + 29, Answer(frozenset({"blocker"})))
    assert states(other, blocker) == ["waits", Right.PASS]
    process.run_until(start + 30)
    assert states(other) == ["refused"]


def test_calls_wait_again_after_all_work_has_ended(process):
    process.request("in vain")
    process.run_until(600)
    process.leave(process.first)
    _, waiting = process.request("a"), process.request("b")
    process.run_until(700)
    assert states(waiting) == ["waits"]


def test_a_stop_refuses_waiting_calls_and_waits_for_those_that_have_passed(process):
    other, blocker = process.request("other"), process.request("blocker")
    process.run_until(10, Answer(frozenset({"blocker"})))
    process.is_stopping = True
    process.leave(process.first)
    assert (states(other, process.request("blocker")), process.idle) == (["refused", "refused"], 0)
    process.leave(blocker)
    assert process.idle == 1


def test_a_caller_keeps_waiting_during_a_stop(process):
    other, caller = process.request("other", 5), process.request("caller", 5, is_local=True)
    process.is_stopping = True
    process.places.refuse_waiting()
    process.leave(process.first)
    assert (states(other), caller.right, process.idle) == (["refused"], Right.PLACE, 0)


@pytest.mark.parametrize(("count", "rights"), [(1, [None, None]), (2, [Right.SPARE, Right.PASS])])
def test_no_call_passes_a_single_place(url, count, rights):
    branches = orders_on(url, max_prepares=count)._runtime.branches
    places, branches._holders["holder"] = branches._places, 1
    places._answer = Answer(blocking=frozenset({"blocker"}))
    tickets = [places.request(xid) for xid in (*["first"] * count, "holder", "blocker")]
    assert [one.right for one in tickets[count:]] == rights
    for one in reversed(tickets):
        places.leave(one)


def test_only_the_same_prepare_gets_the_answer_of_the_first(url):
    def admit(capability="4f2a", **members):
        return admissions.admit(
            Call("prepare", "x", 0, {"epoch": 1, "payload": dict(ORDER)} | members, None, capability)
        )

    admissions = orders_on(url)._runtime._admissions
    first = admit()
    first.call.payload["quantity"] = 2  # as a function may
    others = [admit(epoch=2), admit(use="other"), admit("other"), admit(payload=first.call.payload)]
    assert [one.may_run for one in others] == [True] * 4
    given_up, latest = admit(attempt=2), admit(attempt=3)
    admissions.end(first, vote := Reply(200, "the vote"))
    assert (json.loads(given_up.waiting.result(0).body)["reason"], latest.waiting.result(0)) == ("still running", vote)
    assert admit().may_run
