"""What Client and AsyncClient share: they send a request, classify the answer, and repeat it at the next node."""

from __future__ import annotations

import contextlib
import enum
import random
import re
import ssl
import threading
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, TypedDict

from concordat_sdk._internal.inner.work_state import current_work
from concordat_sdk._internal.shared import codec, http_calls, outages, tracing
from concordat_sdk._internal.shared.coordinators import runs
from concordat_sdk._internal.shared.coordinators.scope import current_scope
from concordat_sdk._internal.shared.http_calls import Response, base_urls
from concordat_sdk._internal.shared.token import Token
from concordat_sdk.results import Committed, NotBegun, OutcomeUnknown, Status, read_status, result_of

LONGEST_PAUSE = 2.0
SHORTEST_ATTEMPT = 1.0  # a request that has less time would only make the outcome unknown
LONGEST_ATTEMPT = 7.0  # a node that is silent for longer is given up for the next one
HOLD_SECONDS = 2  # a node that works answers 202 after this time
LAST_HOLD_SECONDS = 1  # for the one request after a commit that is not complete
LAST_ATTEMPT = 3.0
_RETURN_SECONDS = 60  # between two probes of the first node
BUSY = (408, 425, 429)  # the only statuses from 400 to 499 that another attempt can change
_NESTED = "this transaction would stay if the transaction around it aborts: begin it in concordat_sdk.outside()"
_REUSED = (
    "{} belongs to another request: look at it. If it is an earlier attempt at this work, take its outcome. "
    "Otherwise submit the work under a new xid"
)
XID = re.compile(r"[A-Za-z0-9._-]{1,64}")


class Submission(TypedDict, total=False):
    """The keyword arguments of `submit` and `start`. Branches, steps and locks have the members of the API.

    branches: work that takes effect together, as `{"participant", "payload"}`. `"result": True` asks for a result.
    steps: the steps of a saga.
    locks: locks that the transaction holds.
    protocol: "2pc", "3pc" or "saga". Default: "saga" with steps, else the coordinators' default.
    timeout: the seconds after which an undecided transaction aborts.
    wait_for: "completion" waits for all participants until the deadline, "decision" only for the outcome, and "begun"
        for neither. By default the client waits for completion, but only briefly after the decision.
    metadata: strings by which operators find the transaction. Participants get the keys that they declare.
    conflict_retries: how often the work runs again after a conflict, under the xids `XID.2`, `XID.3` and so on.
    """

    branches: Sequence[Mapping[str, Any]] | None
    steps: Sequence[Mapping[str, Any]] | None
    locks: Sequence[Mapping[str, Any]] | None
    protocol: str | None
    timeout: float | None
    wait_for: str | None
    metadata: Mapping[str, str] | None
    conflict_retries: int


@dataclass(frozen=True)
class Transaction:
    """A submission whose payloads are encoded, so that each repetition sends the same."""

    xid: str
    members: str  # JSON, without the braces and without wait_for
    wait_for: str | None
    conflict_retries: int
    extra_seconds: float  # a saga may take as long as its timeout
    is_begun: bool = False
    _later_members: str = ""  # of the attempts after a conflict

    def body(self) -> str:
        """Returns the body of the request."""
        wait_for = f'"wait_for": {codec.encode(self.wait_for or "completion")}'
        return f"{{{', '.join(filter(None, (self.members, wait_for)))}}}"


def transaction_of(xid: str, submission: Submission) -> Transaction:
    """Checks and encodes a submission. Raises NotBegun for an invalid xid, and TypeError for other faults."""
    if unknown := submission.keys() - Submission.__annotations__.keys():
        raise TypeError(f"unexpected keyword argument {min(unknown)!r}")
    retries, timeout = submission.get("conflict_retries", 0), submission.get("timeout")
    check_xid(xid)
    if retries < 0:
        raise NotBegun._invalid(xid, "conflict_retries must not be negative")
    if retries and not XID.fullmatch(f"{xid}.{retries + 1}"):
        raise NotBegun._invalid(xid, "the xid leaves no room for the numbers of its repetitions")
    is_saga = submission.get("steps") is not None
    members = {
        "protocol": submission.get("protocol") or ("saga" if is_saga else None),
        **{name: submission.get(name) for name in ("branches", "steps", "locks", "metadata")},
        "timeout": None if timeout is None else duration(timeout),
    }
    members = {name: value for name, value in members.items() if value is not None}
    # The first xid makes the body differ from that of any other transaction, so the coordinators notice a collision.
    metadata = {**(submission.get("metadata") or {}), "concordat.first_xid": xid}
    text, later = codec.encode(members)[1:-1], codec.encode(members | {"metadata": metadata})[1:-1] if retries else ""
    return Transaction(xid, text, submission.get("wait_for"), retries, (timeout or 0) if is_saga else 0, False, later)


def duration(seconds: float) -> str:
    """Returns a time as the API writes it."""
    return f"{round(seconds * 1000)}ms"


def is_xid(text: str) -> bool:
    """Tells whether the text is an xid that can stand in a path."""
    return bool(XID.fullmatch(text)) and text not in (".", "..")


def check_xid(xid: str) -> None:
    """Raises NotBegun for an invalid xid."""
    if not XID.fullmatch(xid):
        raise NotBegun._invalid(xid, f"the xid {xid!r} does not match {XID.pattern}")


def _check_outside(xid: str, *, is_late: bool = False) -> None:
    """Raises NotBegun in joined work, in a task that `is_late` for it, and in a participant's handler."""
    if current_work() or is_late:
        raise NotBegun._invalid(xid, _NESTED)


class _Kind(enum.Enum):
    TRANSACTION = enum.auto()  # the answer describes the transaction
    REJECTED = enum.auto()  # a repetition would get the same answer
    FAILED = enum.auto()  # another attempt may succeed


def _classify(response: Response) -> _Kind:
    if 200 <= response.status < 300 and ("outcome" in response.body or "state" in response.body):
        return _Kind.TRANSACTION
    if response.status >= 400 and not response.body.get("retryable", response.status >= 500):
        return _Kind.REJECTED
    return _Kind.FAILED


@dataclass
class _Progress:
    """What the attempts of one request have shown."""

    status: Status | None = None  # the last one
    may_have_effect: bool = False
    why: str = "there was no time"
    rejection: str | None = None  # the problem's code
    rejection_status: int = 0


class Exchange:
    """Talks to the coordinators. Any thread may call it. `request` and `pause` block or suspend."""

    def __init__(
        self,
        coordinators: Iterable[str],
        token: str | Token | None,
        tls: ssl.SSLContext | None,
        deadline: float,
        request: Callable[..., Awaitable[Response]],
        pause: Callable[[float], Awaitable[None]],
    ) -> None:
        self._coordinators = base_urls(coordinators)
        if not self._coordinators:
            raise ValueError("a client needs the URL of a coordinator")
        self._token = token if isinstance(token, Token) else Token(token)
        self._tls = tls
        self.deadline = deadline
        self._transport = request
        self._pause = pause
        self._first = 0  # the node that gets the next request
        self._probe_at = 0.0
        self._reserves_runs = False  # the client's reserve_retry_xids

    def _check_new(self, xid: str) -> None:
        _check_outside(xid, is_late=current_scope() is not None)
        if self._reserves_runs:
            runs.refuse_reserved(xid)

    async def submit(self, transaction: Transaction) -> Committed:
        """Runs the transaction, and runs it again after conflicts."""
        if not transaction.is_begun:
            self._check_new(transaction.xid)
        end = time.monotonic() + self.deadline + transaction.extra_seconds
        with tracing.span("submit transaction", {"concordat.xid": transaction.xid}):
            status = await self._run(transaction, end)
            for run in range(2, transaction.conflict_retries + 2):
                # An earlier call may have begun this run, and a later call can. So no failure makes the conflict final.
                xid = f"{transaction.xid}.{run}"
                following = replace(transaction, xid=xid, members=transaction._later_members, is_begun=True)
                try:
                    if not await self._runs_again(status, xid, run, end):
                        break
                    status = await self._run(following, end, transaction.xid)
                except OutcomeUnknown as error:
                    if not self._reserves_runs:
                        raise
                    return result_of(await self._read_blocked(transaction.xid, xid, error, end))
        return result_of(status)

    async def _read_blocked(self, first_xid: str, xid: str, error: OutcomeUnknown, end: float) -> Status:
        """Returns the state of a run whose xid an abort has taken. Otherwise the caller must repeat the first xid."""
        with contextlib.suppress(OutcomeUnknown):
            status = await self._read(xid, end)
            if status and status.outcome == "aborted" and not runs.next_xid(status):
                return status
        raise OutcomeUnknown(first_xid, error.reason) from None

    async def start(self, transaction: Transaction) -> Transaction:
        """Begins the transaction, and returns it for a later `submit`."""
        self._check_new(transaction.xid)
        with tracing.span("begin transaction", {"concordat.xid": transaction.xid}):
            await self._run(replace(transaction, wait_for="begun"), time.monotonic() + self.deadline)
        wait_for = None if transaction.wait_for == "begun" else transaction.wait_for
        return replace(transaction, wait_for=wait_for, is_begun=True)

    async def status(self, xid: str, end: float | None = None) -> Status | None:
        """Reads the state of a transaction, or of its last run."""
        check_xid(xid)
        end = end or time.monotonic() + self.deadline
        status = await self._read(xid, end)
        while self._reserves_runs and (run := runs.next_xid(status)) and (later := await self._read(run, end)):
            status = later
        return status

    async def _read(self, xid: str, end: float) -> Status | None:
        progress = await self._repeat("GET", xid, "", None, end, lambda _: True)
        if progress.status is None and progress.rejection != "transaction-not-found":
            raise OutcomeUnknown(xid, progress.why)
        return progress.status

    async def abort(self, xid: str) -> Status | None:
        """Aborts a transaction, unless it is decided."""
        check_xid(xid)
        end = time.monotonic() + self.deadline
        status = await self._abort(xid, end)
        while self._reserves_runs and (run := runs.next_xid(status)):
            blocking = await self._repeat("PUT", run, "", runs.BLOCKER, end, lambda _: True)  # the run may still come
            if (status := await self._abort(run, end)) is None:
                raise OutcomeUnknown(xid, blocking.why)
        return status

    async def _abort(self, xid: str, end: float) -> Status | None:
        progress = await self._repeat("POST", xid, "/abort", "{}", end, _is_decided)
        if progress.rejection == "already-decided":
            return await self._read(xid, time.monotonic() + self.deadline)
        if progress.rejection == "transaction-not-found":
            return None
        if progress.status is None or not _is_decided(progress.status):
            raise OutcomeUnknown(xid, progress.why)
        return progress.status

    async def request(
        self,
        method: str,
        path: str,
        body: str | None = None,
        *,
        expects: Sequence[str] = (),
        hold: int = 0,
        seconds: float | None = None,
        attempt: float = LONGEST_ATTEMPT,
        headers: Mapping[str, str] | None = None,
        is_wanted: Callable[[], bool] = lambda: True,
        prefer: str | None = None,
    ) -> Response:
        """Repeats a request at one node after the other, until one accepts or rejects it.

        A success must have one of the members in `expects`. A node may wait `hold` seconds, and is given up after
        `attempt` seconds. After `seconds` or the deadline, or when `is_wanted` turns false, the status is 0.
        """
        end = time.monotonic() + (self.deadline if seconds is None else seconds)
        preferences = f"wait={hold}, {prefer}" if prefer else f"wait={hold}"
        sent = {**self._token.header(), **tracing.trace_headers(headers), "Prefer": preferences}
        node, failures, why = self._choose_node(), 0, "there was no time"
        while (left := end - time.monotonic()) > 0 and is_wanted():
            url = self._coordinators[node] + path
            response = await self._transport(method, url, sent, body, timeout=min(left, attempt), tls=self._tls)
            is_accepted = response.is_success and (not expects or any(map(response.body.get, expects)))
            if is_accepted or (400 <= response.status < 500 and response.status not in BUSY):
                return response
            why, failures = response.detail, failures + 1
            node = self._first = (node + 1) % len(self._coordinators)
            if failures % len(self._coordinators) == 0:
                await self.back_off(failures // len(self._coordinators), min(end, time.monotonic() + attempt))
        return Response(0, why=why)

    async def _run(self, transaction: Transaction, end: float, first_xid: str | None = None) -> Status:
        xid, body = transaction.xid, transaction.body()
        is_reached = _GOALS.get(transaction.wait_for or "", _is_decided)
        progress = await self._repeat("PUT", xid, "", body, end, is_reached)
        if progress.rejection == "xid-reused" and runs.NUMBER.search(xid):  # it may be an attempt at this very work
            raise OutcomeUnknown(first_xid or xid, _REUSED.format(xid))
        status = progress.status
        if status is None or not (_is_decided(status) or is_reached(status)):
            if progress.may_have_effect or transaction.is_begun:
                raise OutcomeUnknown(xid, progress.why)
            raise outages.after(progress.rejection_status, progress.rejection, NotBegun(xid, progress.why))
        seconds = min(end - time.monotonic(), LAST_ATTEMPT)
        if transaction.wait_for is None and status.outcome == "committed" and not status.completed and seconds > 0:
            response = await self._send(self._first, "PUT", xid, body, LAST_HOLD_SECONDS, seconds)
            if _classify(response) is _Kind.TRANSACTION and response.body.get("outcome") == "committed":
                return read_status(xid, response.body)
        return status

    async def _runs_again(self, status: Status, next_xid: str, run: int, end: float) -> bool:
        if status.is_conflict:
            await self.back_off(run, end)  # so that the transactions do not meet again
            return True
        # A forgotten record has no reason. If it was a conflict, the next run has taken place.
        return runs.is_reason_forgotten(status) and await self._read(next_xid, end) is not None

    async def _repeat(
        self, method: str, xid: str, suffix: str, body: str | None, end: float, is_reached: Callable[[Status], bool]
    ) -> _Progress:
        """Sends the request until the goal is reached, a node rejects it, or the time ends."""
        progress, first, failures, nodes = _Progress(), self._choose_node(), 0, len(self._coordinators)
        while (now := time.monotonic()) < self._last_start(end):
            node = (first + failures) % nodes
            response = await self._send(node, method, xid + suffix, body, HOLD_SECONDS, min(end - now, LONGEST_ATTEMPT))
            kind = _classify(response)
            progress.may_have_effect |= response.is_sent and response.body.get("effect") != "none"
            if kind is _Kind.TRANSACTION:
                if failures:  # otherwise a late answer would undo the return to the first node
                    self._first = node
                progress.status, progress.why = read_status(xid, response.body), "undecided"
                if is_reached(progress.status):
                    break
                continue
            progress.why = response.body.get("detail") or response.why
            if kind is _Kind.REJECTED:
                progress.rejection, progress.rejection_status = response.body.get("code"), response.status
                break
            if (failures := failures + 1) % nodes == 0:
                await self.back_off(failures // nodes, end)
        return progress

    def _choose_node(self) -> int:
        """Returns the node for a new request. The first one may be the nearest, so it is probed once a minute."""
        node, now = self._first, time.monotonic()
        if node == 0 or now >= self._probe_at:
            self._probe_at = now + _RETURN_SECONDS
            if node != 0:
                with contextlib.suppress(RuntimeError):  # the interpreter is shutting down, and starts no threads
                    threading.Thread(target=self._try_to_return, name="concordat-probe", daemon=True).start()
        return node

    def _try_to_return(self) -> None:
        if http_calls.request("GET", f"{self._coordinators[0]}/healthz", {}, tls=self._tls).status == 200:
            self._first = 0

    async def _send(self, node: int, method: str, path: str, body: str | None, hold: int, seconds: float) -> Response:
        headers = self._token.header() | tracing.trace_headers() | ({} if body is None else {"Prefer": f"wait={hold}"})
        url = f"{self._coordinators[node]}/v1/transactions/{path}"
        return await self._transport(method, url, headers, body, timeout=seconds, tls=self._tls)

    async def back_off(self, rounds: int, end: float) -> None:
        """Pauses for a random time whose limit doubles with each round, but not beyond `end`."""
        longest = min(LONGEST_PAUSE, 0.05 * 2 ** min(rounds, 10))
        await self._pause(min(random.uniform(0, longest), max(0.0, end - time.monotonic())))

    def _last_start(self, end: float) -> float:
        return end - min(SHORTEST_ATTEMPT, self.deadline / 4)


def _is_decided(status: Status) -> bool:
    return status.outcome != "undecided"


_GOALS: dict[str, Callable[[Status], bool]] = {"begun": lambda _: True, "completion": lambda status: status.completed}
