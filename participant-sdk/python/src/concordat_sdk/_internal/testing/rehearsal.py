"""Plays the coordinators of joined transactions in a test. `concordat_sdk.testing` exports the classes."""

from __future__ import annotations

import json
import uuid
from collections.abc import Callable, Mapping
from typing import Any, Self

from concordat_sdk._internal.joining.callee import Joins
from concordat_sdk._internal.joining.member import Member
from concordat_sdk._internal.service import HOOK_SECONDS
from concordat_sdk._internal.shared.calls import Call
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.coordinators.exchange import Exchange
from concordat_sdk._internal.shared.coordinators.scope import STEPS, TRANSACTION
from concordat_sdk._internal.shared.http_calls import Response
from concordat_sdk._internal.shared.tickets import OPEN, Tickets, read_tickets
from concordat_sdk.results import Aborted

RECEIPT = {STEPS: "-"}  # the headers with which a mock of another service confirms a call
_OPEN_PART = {"remaining_ms": 3_600_000, "count": 0}


class _Rehearsal:
    def __init__(self, service: Joins) -> None:
        self.xid = f"test-{uuid.uuid4()}"
        self.headers = {TRANSACTION: self.xid, OPEN: "-"}
        self._member = service._member
        self._exchange = Exchange(["http://rehearsal.invalid"], None, None, HOOK_SECONDS, self._answer, _no_pause)
        self._replaced: dict[Member, tuple[Callable[[str], Exchange | None], object]] = {}
        self._participants: dict[str, str] = {}  # of each step
        self._failures: dict[str, str] = {}  # of open parts, by xid
        self._outcomes: dict[str, str] = {}  # by xid
        self._steps: dict[str, list[str]] = {self.xid: []}  # of each open transaction

    def _begin(self) -> None:
        self._include(self._member)

    def _include(self, member: Member) -> None:
        """Also plays the coordinators of a second database that the work uses."""
        self._replaced.setdefault(member, (member.exchange, member._rehearsal))
        member.exchange, member._rehearsal = lambda _: self._exchange, self

    def _learn(self, xid: str, tickets: str) -> None:
        if xid == self.xid:
            self.headers[OPEN] = tickets

    async def _close(self) -> None:
        for member, replaced in self._replaced.items():
            member.exchange, member._rehearsal = replaced
        for xid in list(self._steps):
            await self._decide(xid, "abort", {})

    async def _commit(self) -> None:
        counts = Tickets(read_tickets(self.headers.get(OPEN, "-")) or ()).counts()
        if failure := await self._decide(self.xid, "commit", counts):
            raise Aborted(self.xid, failure, False)

    async def _answer(self, method: str, url: str, headers: Mapping[str, str], body: str, **_: Any) -> Response:
        if method == "GET":
            xid = url.rpartition("/")[2]
            return Response(200, {"outcome": "undecided" if xid in self._steps else self._outcomes.get(xid, "aborted")})
        xid, _slash, verb = url.partition("/v1/transactions/")[2].partition("/")
        if method == "PUT":
            self._steps[xid] = []
            return Response(201, {"state": "active"})
        if xid not in self._steps:
            return Response(404, why="the rehearsal has no such open transaction")
        sent = json.loads(body)
        if verb != "steps":
            if failure := await self._decide(xid, verb, sent.get("counts", {})):
                return Response(409, {"code": "already-decided", "detail": failure})
            return Response(200, {"outcome": "committed" if verb == "commit" else "aborted"})
        steps, name = self._steps[xid], sent["name"]
        if name not in steps:
            steps.append(name)
        self._participants[name] = sent["participant"]
        if "failure" in sent:
            self._failures.setdefault(xid, f"the work at {sent['participant']} cannot commit: {sent['failure']}")
        opened = {"part": _OPEN_PART} if "stay-open" in headers["Prefer"] else {}
        return Response(200, {"branch": steps.index(name), "phase": "prepared", **opened})

    async def _decide(self, xid: str, operation: str, counts: Mapping[str, int]) -> str | None:
        """Returns why a commit has become an abort."""
        runtimes = {member.name: member.runtime() for member in self._replaced if member.runtime}
        steps = [(name, runtimes[self._participants[name]]) for name in self._steps.get(xid, [])]
        for branch, (name, runtime) in enumerate(steps):
            if opened := runtime._open_parts.by_id.get(name):
                await (
                    opened.close(counts.get(name, 1), {"branch": branch}) if operation == "commit" else opened.end(None)
                )
        failure = self._failures.pop(xid, None)
        self._outcomes.setdefault(xid, "committed" if operation == "commit" and not failure else "aborted")
        self._steps.pop(xid, None)
        for branch, (_name, runtime) in enumerate(steps):
            await runtime.protocol.end_prepared(Call("abort" if failure else operation, xid, branch))
        for runtime in runtimes.values():
            await runtime.branches.wait_for_hooks(HOOK_SECONDS)
        return failure if operation == "commit" else None


class JoinedRehearsal(_Rehearsal):
    """A context manager that replaces the coordinators of Participants or a Client for joined transactions.

    Inside it, `transaction()` needs no coordinator. A request with `headers` joins the transaction `xid`, which the end
    of the block aborts if it is still open. With `instance_url`, each response adds its tickets to `headers`, and
    `commit` raises Aborted if an open part has failed.
    """

    def __enter__(self) -> Self:
        self._begin()
        return self

    def __exit__(self, *_: object) -> None:
        run(self._close())

    def commit(self) -> None:
        """Commits the work of the requests with `headers`, and waits for its hooks."""
        run(self._commit())

    def abort(self) -> None:
        """Aborts the work of the requests with `headers`, and waits for its hooks."""
        run(self._decide(self.xid, "abort", {}))


class AsyncJoinedRehearsal(_Rehearsal):
    """Does for AsyncParticipants or an AsyncClient what `JoinedRehearsal` does. Use it with `async with`."""

    async def __aenter__(self) -> Self:
        self._begin()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._close()

    async def commit(self) -> None:
        """Commits the work of the requests with `headers`, and waits for its hooks."""
        await self._commit()

    async def abort(self) -> None:
        """Aborts the work of the requests with `headers`, and waits for its hooks."""
        await self._decide(self.xid, "abort", {})


async def _no_pause(_seconds: float) -> None:
    """Each answer of a rehearsal is final, so no request is repeated."""
