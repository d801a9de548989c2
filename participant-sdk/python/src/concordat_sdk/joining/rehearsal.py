"""Plays the coordinators of joined transactions in a test. `concordat_sdk.testing` exports the classes."""

from __future__ import annotations

import json
import uuid
from typing import Any, Self

from concordat_sdk.calls import Call
from concordat_sdk.concurrency import run
from concordat_sdk.exchange import Exchange
from concordat_sdk.http_calls import Response
from concordat_sdk.joining.callee import Joins
from concordat_sdk.joining.scope import STEPS, TRANSACTION
from concordat_sdk.service import HOOK_SECONDS

RECEIPT = {STEPS: "-"}  # the headers with which a mock of another service confirms a call


class _Rehearsal:
    def __init__(self, service: Joins) -> None:
        self.xid = f"test-{uuid.uuid4()}"
        self.headers = {TRANSACTION: self.xid}
        self._member = service._member
        self._real_exchange = self._member.exchange
        self._steps: dict[str, list[str]] = {self.xid: []}  # of each open transaction

    def _begin(self) -> None:
        exchange = Exchange(["http://rehearsal.invalid"], None, None, HOOK_SECONDS, self._answer, _no_pause)
        self._member.exchange = lambda _: exchange

    async def _close(self) -> None:
        self._member.exchange = self._real_exchange
        for xid in list(self._steps):
            await self._decide(xid, "abort")

    async def _answer(self, method: str, url: str, _headers: object, body: str, **_: Any) -> Response:
        xid, _slash, verb = url.partition("/v1/transactions/")[2].partition("/")
        if method == "PUT":
            self._steps[xid] = []
            return Response(201, {"state": "active"})
        if xid not in self._steps:
            return Response(404, why="the rehearsal has no such open transaction")
        if verb != "steps":
            await self._decide(xid, verb)
            return Response(200, {"outcome": "committed" if verb == "commit" else "aborted"})
        steps, name = self._steps[xid], json.loads(body)["name"]
        if name not in steps:
            steps.append(name)
        return Response(200, {"branch": steps.index(name), "phase": "prepared"})

    async def _decide(self, xid: str, operation: str) -> None:
        steps = self._steps.pop(xid, [])
        if self._member.runtime:
            runtime = self._member.runtime()
            for branch in range(len(steps)):
                await runtime.protocol.end_prepared(Call(operation, xid, branch))
            await runtime.branches.wait_for_hooks(HOOK_SECONDS)


class JoinedRehearsal(_Rehearsal):
    """A context manager that replaces the coordinators of Participants or a Client for joined transactions.

    Inside it, `transaction()` needs no coordinator. A request with `headers` joins the transaction `xid`, which the end
    of the block aborts if it is still open.
    """

    def __enter__(self) -> Self:
        self._begin()
        return self

    def __exit__(self, *_: object) -> None:
        run(self._close())

    def commit(self) -> None:
        """Commits the work of the requests with `headers`, and waits for its hooks."""
        run(self._decide(self.xid, "commit"))

    def abort(self) -> None:
        """Aborts the work of the requests with `headers`, and waits for its hooks."""
        run(self._decide(self.xid, "abort"))


class AsyncJoinedRehearsal(_Rehearsal):
    """Does for AsyncParticipants or an AsyncClient what `JoinedRehearsal` does. Use it with `async with`."""

    async def __aenter__(self) -> Self:
        self._begin()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._close()

    async def commit(self) -> None:
        """Commits the work of the requests with `headers`, and waits for its hooks."""
        await self._decide(self.xid, "commit")

    async def abort(self) -> None:
        """Aborts the work of the requests with `headers`, and waits for its hooks."""
        await self._decide(self.xid, "abort")


async def _no_pause(_seconds: float) -> None:
    """Each answer of a rehearsal is final, so no request is repeated."""
