"""Plays the coordinator in a test of the service, in process. The work runs in the service's own database.

Example:

    # raises Refused when the work refuses
    taken = Rehearsal(service).prepare("orders", {"order": "A-1", "quantity": 2})
    taken.commit()
"""

from __future__ import annotations

import itertools
import json
import uuid
from typing import Any

from concordat_sdk.participants import AsyncParticipants, Participants
from concordat_sdk.protocol import FIRST_UNDO_BRANCH, Call, Refused, Reply


def _call(operation: str, xid: str, branch: int, **members: Any) -> Call:
    """Without peers and coordinators, so that recovery asks nobody."""
    return Call(
        operation, xid, branch, {"operation": operation, "epoch": 1, "participants": [], "coordinators": [], **members}
    )


def _checked(reply: Reply) -> dict[str, Any]:
    said: dict[str, Any] = json.loads(reply.body)
    if said.get("vote") == "no" or (said.get("outcome") == "aborted" and "reason" in said):
        raise Refused(said.get("reason", ""))
    if reply.status != 200:
        raise AssertionError(f"{reply.status}: {said.get('reason')}")
    return said


class Branch:
    """Prepared: its rows are locked until one of these."""

    def __init__(self, service: Participants[Any], xid: str) -> None:
        self._service = service
        self.xid = xid

    def commit(self) -> None:
        _checked(self._service.carry_out(_call("commit", self.xid, 0)))

    def abort(self) -> None:
        self._service.carry_out(_call("abort", self.xid, 0))


class Step:
    """Done, with its result."""

    def __init__(self, service: Participants[Any], xid: str, participant: str, payload: Any, result: Any) -> None:
        self._service = service
        self._told = {"compensates": "step", "branch": 0, "payload": payload, "result": result}
        self._participant = participant
        self.xid = xid
        self.result = result

    def undo(self, payload: Any = None) -> None:
        """`payload` is that of the compensation, else the step's."""
        told = self._told if payload is None else {**self._told, "payload": payload}
        _checked(
            self._service.carry_out(
                _call("commit-one-phase", self.xid, FIRST_UNDO_BRANCH, participant=self._participant, payload=told)
            )
        )


class Rehearsal:
    def __init__(self, service: Participants[Any]) -> None:
        self._service = service
        self._xids = (f"test-{uuid.uuid4()}-{number}" for number in itertools.count())

    def prepare(self, participant: str, payload: Any) -> Branch:
        xid = next(self._xids)
        _checked(self._service.carry_out(_call("prepare", xid, 0, participant=participant, payload=payload)))
        return Branch(self._service, xid)

    def step(self, participant: str, payload: Any) -> Step:
        xid = next(self._xids)
        done = _checked(
            self._service.carry_out(_call("commit-one-phase", xid, 0, participant=participant, payload=payload))
        )
        return Step(self._service, xid, participant, payload, done.get("result"))


class AsyncRehearsal:
    """For AsyncParticipants: carries a payload through to its end."""

    def __init__(self, service: AsyncParticipants[Any]) -> None:
        self._service = service

    async def commit(self, participant: str, payload: Any) -> None:
        """Prepares and commits."""
        await self._end("commit", participant, payload)

    async def abort(self, participant: str, payload: Any) -> None:
        """Prepares and aborts: nothing may be left."""
        await self._end("abort", participant, payload)

    async def _end(self, operation: str, participant: str, payload: Any) -> None:
        xid = f"test-{uuid.uuid4()}"
        _checked(await self._service.carry_out(_call("prepare", xid, 0, participant=participant, payload=payload)))
        await self._service.carry_out(_call(operation, xid, 0))
