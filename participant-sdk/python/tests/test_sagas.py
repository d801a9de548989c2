"""Sagas as functions, beyond the shared scenes: types, compensations, and the ways in which asyncio ends a step."""

import asyncio
import contextlib
from dataclasses import dataclass

import pytest
from concordat_sdk import SAME_PAYLOAD, Aborted, AsyncClient, Client, OutcomeUnknown, Refused, Saga, SagaStopped

OPENED = 201, {"state": "active", "created_at": "2026-01-31T08:00:00.000Z"}
DONE, REFUSED = (200, {"phase": "done", "result": {"id": "F-1"}}), (200, {"phase": "refused", "last_error": "full"})


@dataclass
class Ticket:
    id: str


def test_a_function_with_types_and_compensations(node):
    node.answers = [OPENED, DONE, REFUSED, DONE, (200, {"outcome": "committed"})]
    transactions = Client([node.url])

    def trip(saga: Saga) -> Ticket:
        saga.step("rooms", {"city": "Rome"}, compensation={"fee": 0})
        try:
            return saga.step("flights", {"at": "day"}, compensation=SAME_PAYLOAD, result_type=Ticket)
        except Refused:
            return saga.step("flights", {"at": "night"}, compensation=SAME_PAYLOAD, result_type=Ticket)

    ticket = transactions.saga("trip-17", trip, timeout=300)
    assert (ticket, node.requests[-1].body["steps"]) == (Ticket("F-1"), ["1", "3"])
    assert [one.body["compensation"] for one in node.requests[1:3]] == [{"payload": {"fee": 0}}, {}]


async def forgets_a_step(saga):
    saga.hold("rooms", 1).close()


async def cancels_a_step(saga):
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(0):
            await saga.hold("rooms", 1)
    await saga.hold("rooms", 2)


@pytest.mark.parametrize(("function", "reason"), [(forgets_a_step, "under way"), (cancels_a_step, "interrupted")])
def test_a_step_without_an_end_stops_the_run(node, function, reason):
    node.answers = [OPENED, DONE]
    with pytest.raises(SagaStopped, match=reason):
        asyncio.run(AsyncClient([node.url]).saga("x", function))


@pytest.mark.parametrize(("answer", "error"), [((200, {"outcome": "aborted"}), Aborted), ((404, {}), OutcomeUnknown)])
def test_a_refusal_in_a_task_group_asks_for_the_abort(node, answer, error):
    async def function(saga):
        async with asyncio.TaskGroup() as group:
            group.create_task(saga.hold("rooms", 1))

    node.answers = [OPENED, REFUSED, answer]
    with pytest.raises(error):
        asyncio.run(AsyncClient([node.url]).saga("x", function))
    assert node.requests[-1].body["reason"] == "full"


def test_a_blocking_client_does_not_commit_a_coroutine(node):
    node.answers = [OPENED]
    with pytest.raises(TypeError, match="async def"):
        Client([node.url]).saga("x", forgets_a_step)


def test_a_conflict_keeps_its_kind(node):
    conflict = 200, {"phase": "refused", "last_error": "retryable: locked"}
    node.answers = [OPENED, conflict, (200, {"outcome": "aborted"})]
    with pytest.raises(Aborted) as raised:
        Client([node.url]).saga("x", lambda saga: saga.hold("rooms", 1))
    assert raised.value.is_conflict
