"""Plays the coordinator in a test of the service. The work runs in the service's own database.

Example:

    with Rehearsal(service) as orders:
        taken = orders.prepare("orders", {"order": "A-1", "quantity": 2})
        taken.commit()
"""

from __future__ import annotations

import inspect
import json
import unittest
import uuid
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Self

from concordat_sdk._internal.participants import AsyncParticipants, Participants
from concordat_sdk._internal.service import Service
from concordat_sdk._internal.shared import codec
from concordat_sdk._internal.shared.calls import FIRST_UNDO_BRANCH, Call, Reply
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.testing.dev_node import DevNode
from concordat_sdk._internal.testing.rehearsal import RECEIPT, AsyncJoinedRehearsal, JoinedRehearsal
from concordat_sdk.errors import CONFLICT_MARK, Conflict, Refused, TryLater

__all__ = [
    "RECEIPT",
    "AsyncBranch",
    "AsyncJoinedRehearsal",
    "AsyncRehearsal",
    "AsyncStep",
    "Branch",
    "DevNode",
    "JoinedRehearsal",
    "Rehearsal",
    "Step",
]

Headers = Mapping[str, str] | None
INSIDE_ATOMIC = (
    "a branch cannot be prepared inside atomic(), because it would take the test's transaction with it: "
    "use TransactionTestCase, or pytest.mark.django_db(transaction=True)"
)


def _call(first: Call, operation: str, payload: Any = None) -> Call:
    """The payload passes through JSON, as it does between a client and a service."""
    members = {"operation": operation, "payload": json.loads(codec.encode(payload))}
    return replace(first, operation=operation, body=first.body | members)


class _Calls:
    """Makes the first call of each branch."""

    def __init__(self, service: Service[Any], metadata: Headers, role: str | None) -> None:
        if role and service._store.is_mysql():
            raise ValueError("a role needs PostgreSQL")
        self._service, self._role = service, role
        self._metadata = {key: (metadata or {}).get(key) for key in service._settings.metadata}

    async def new(self, operation: str, participant: str, payload: Any, headers: Headers) -> Call:
        if self._role:
            schema, role = (await self._service._runtime.database.schema_info()).schema, self._role.replace('"', '""')
            await self._service._store.query(f'GRANT INSERT ON {schema}.concordat_outbox TO "{role}"', (), None)
        body = {
            "epoch": 1,
            "participant": participant,
            "participants": [],
            "coordinators": [],
            "metadata": self._metadata,
        }
        sent = {name.lower(): value for name, value in (headers or {}).items()}
        if operation == "commit-one-phase":
            sent["concordat-results"] = "1"
        return _call(
            Call(operation, f"test-{uuid.uuid4()}", 0, body, headers=sent, _role=self._role), operation, payload
        )


def _undo_call(step: Call, result: Any, payload: Any) -> Call:
    undone = {"compensates": "step", "branch": 0, "payload": step.payload if payload is None else payload}
    return replace(_call(step, "commit-one-phase", undone | {"result": result}), branch=FIRST_UNDO_BRANCH)


def _checked(reply: Reply) -> dict[str, Any]:
    body: dict[str, Any] = json.loads(reply.body)
    reason = body.get("reason", "")
    if body.get("vote") == "no" or (body.get("outcome") == "aborted" and "reason" in body):
        kind = Conflict if reason.startswith(CONFLICT_MARK) else Refused
        raise kind(reason, code=body.get("code") or None, details=body.get("details"))
    if reply.status == 503:
        raise TryLater(body["retry_after_ms"] / 1000, reason)
    if reply.status != 200:
        raise AssertionError(f"{reply.status}: {reason}")
    return body


class Branch:
    """A prepared or reserved branch. Its rows are locked until it ends."""

    def __init__(self, service: Participants[Any], prepare: Call) -> None:
        self.xid = prepare.xid
        self.is_open = True
        self._service = service
        self._prepare = prepare

    def commit(self) -> None:
        """Commits the branch, and waits for its hooks."""
        self._end("commit")

    def abort(self) -> None:
        """Aborts the branch, and waits for its hooks. Does nothing after a commit."""
        if self.is_open:
            self._end("abort")

    def _end(self, operation: str) -> None:
        _checked(self._service.carry_out(_call(self._prepare, operation)))
        self.is_open = False


class Step:
    """A step of a saga that is done. `result` is its result as a JSON value."""

    def __init__(self, service: Participants[Any], call: Call, result: Any) -> None:
        self.xid = call.xid
        self.result = result
        self._service = service
        self._call = call

    def undo(self, payload: Any = None) -> None:
        """Undoes the step with the compensation's payload, or else with the step's. Raises Refused."""
        _checked(self._service.carry_out(_undo_call(self._call, self.result, payload)))


class Rehearsal:
    """Calls the functions of a service as a coordinator does.

    As a context manager it aborts the branches that are still open at the end of the block. In a method of a
    `unittest.TestCase` it also does so after the test. The methods raise Refused, Conflict or TryLater as the function
    does. `headers` are those that `current_branch().header` returns.

    `metadata` is that of each transaction. On PostgreSQL the functions run under the `role`, so that row-level security
    applies. The role gets the privilege to publish events, and keeps it.
    """

    def __init__(self, service: Participants[Any], *, metadata: Headers = None, role: str | None = None) -> None:
        self._calls = _Calls(service, metadata, role)
        self._service = service
        self._branches: list[Branch] = []

    def __enter__(self) -> Self:
        """Raises RuntimeError inside Django's `atomic`."""
        self._require_own_transaction()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Aborts the branches that are still open."""
        while self._branches:
            self._branches.pop().abort()

    def prepare(self, participant: str, payload: Any, *, headers: Headers = None) -> Branch:
        """Prepares a branch, or reserves. Raises RuntimeError inside Django's `atomic`."""
        self._require_own_transaction()
        call = run(self._calls.new("prepare", participant, payload, headers))
        _checked(self._service.carry_out(call))
        self._branches.append(Branch(self._service, call))
        if test := _running_test():
            test.addCleanup(self.close)
        return self._branches[-1]

    def step(self, participant: str, payload: Any, *, headers: Headers = None) -> Step:
        """Performs a step of a saga, which commits at once."""
        call = run(self._calls.new("commit-one-phase", participant, payload, headers))
        return Step(self._service, call, _checked(self._service.carry_out(call)).get("result"))

    def _require_own_transaction(self) -> None:
        if self._service.has_outer_transaction():
            raise RuntimeError(INSIDE_ATOMIC)


def _running_test() -> unittest.TestCase | None:
    frame = inspect.currentframe()
    while frame is not None:
        if "self" in frame.f_code.co_varnames and isinstance(test := frame.f_locals.get("self"), unittest.TestCase):
            return test
        frame = frame.f_back
    return None


class AsyncBranch:
    """A prepared or reserved branch of an asynchronous service."""

    def __init__(self, service: AsyncParticipants[Any], prepare: Call) -> None:
        self.xid = prepare.xid
        self.is_open = True
        self._service = service
        self._prepare = prepare

    async def commit(self) -> None:
        """Commits the branch, and waits for its hooks."""
        await self._end("commit")

    async def abort(self) -> None:
        """Aborts the branch, and waits for its hooks. Does nothing after a commit."""
        if self.is_open:
            await self._end("abort")

    async def _end(self, operation: str) -> None:
        _checked(await self._service.carry_out(_call(self._prepare, operation)))
        self.is_open = False


class AsyncStep:
    """A step of an asynchronous service that is done. `result` is its result as a JSON value."""

    def __init__(self, service: AsyncParticipants[Any], call: Call, result: Any) -> None:
        self.xid = call.xid
        self.result = result
        self._service = service
        self._call = call

    async def undo(self, payload: Any = None) -> None:
        """Undoes the step with the compensation's payload, or else with the step's. Raises Refused."""
        _checked(await self._service.carry_out(_undo_call(self._call, self.result, payload)))


class AsyncRehearsal:
    """Does for AsyncParticipants what `Rehearsal` does. Use it with `async with`."""

    def __init__(self, service: AsyncParticipants[Any], *, metadata: Headers = None, role: str | None = None) -> None:
        self._calls = _Calls(service, metadata, role)
        self._service = service
        self._branches: list[AsyncBranch] = []

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        while self._branches:
            await self._branches.pop().abort()

    async def prepare(self, participant: str, payload: Any, *, headers: Headers = None) -> AsyncBranch:
        """Prepares a branch, or reserves."""
        call = await self._calls.new("prepare", participant, payload, headers)
        _checked(await self._service.carry_out(call))
        self._branches.append(AsyncBranch(self._service, call))
        return self._branches[-1]

    async def step(self, participant: str, payload: Any, *, headers: Headers = None) -> AsyncStep:
        """Performs a step of a saga, which commits at once."""
        call = await self._calls.new("commit-one-phase", participant, payload, headers)
        return AsyncStep(self._service, call, _checked(await self._service.carry_out(call)).get("result"))

    async def commit(self, participant: str, payload: Any) -> None:
        """Prepares a branch, and commits it."""
        await (await self.prepare(participant, payload)).commit()

    async def abort(self, participant: str, payload: Any) -> None:
        """Prepares a branch, and aborts it."""
        await (await self.prepare(participant, payload)).abort()
