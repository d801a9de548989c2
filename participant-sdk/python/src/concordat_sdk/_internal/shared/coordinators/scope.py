"""The context of a joined transaction: its xid, its outgoing calls and their receipts."""

from __future__ import annotations

import contextlib
import contextvars
import re
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, MutableMapping, Sequence
from typing import Any, Literal

from concordat_sdk._internal.inner import own_rows, work_state
from concordat_sdk._internal.inner.work_state import WorkState
from concordat_sdk._internal.shared import tracing
from concordat_sdk._internal.shared.doubts import Doubts, check_switch
from concordat_sdk._internal.shared.tickets import FORWARDED, OPEN, Ticket, Tickets, read_tickets
from concordat_sdk.errors import Doubt, NoTransaction, describe

TRANSACTION = "Concordat-Transaction"
CALLERS = "Concordat-Callers"
STEPS = "Concordat-Steps"
READS = ("GET", "HEAD")
RECEIPT = re.compile(r"[a-z0-9-]{1,32}")
SERVICE_NAME = re.compile(r"[a-z0-9-]{1,63}")

_NOT_COPIED = (OPEN.lower(), FORWARDED.lower())
_NO_RECEIPT = "{}. Put a call that may fail into concordat_sdk.outside()"

_current: contextvars.ContextVar[Scope | _PlainRequest | Literal["outside"] | None]
_current = contextvars.ContextVar("concordat_scope", default=None)


class PartFailed(Exception):
    """The share of this service cannot commit. `code` is that of the problem document."""

    def __init__(self, code: str, detail: str) -> None:
        super().__init__(detail)
        self.code = code


class CannotPrepare(PartFailed):
    """The service has no prepared transactions, so each of its parts fails."""

    def __init__(self, refusal: str) -> None:
        super().__init__("unavailable", f"endpoints need prepared transactions to join: {refusal}")


class Scope:
    """What the work of a part shares with its threads and tasks. Any thread may call it.

    `chain` has the names of the calling services and of this one. `headers` are those of the incoming request.
    """

    def __init__(self, xid: str, chain: Sequence[str], headers: Mapping[str, str]) -> None:
        self.xid = xid
        self.receipts: list[str] = []
        self.is_open = True
        self.owner: object = None  # the store that `handle` belongs to
        self.handle: Any = None
        self.is_handle_used = False
        self.shared: Any = None  # lets the store pass its connection to the application's own sessions
        self._chain = chain
        self._headers = headers
        self._lock = threading.Lock()
        self._under_way: list[str] = []
        self._reads_under_way: list[str] = []
        self._work = WorkState(Doubts())  # a part replaces it
        self._tickets: Tickets | None = None  # None if the caller knows no open parts
        self._has_called = False  # another service, or anything in an outside block
        self._confirmations = 0  # responses with receipts
        self._has_unavailable_callee = False
        self._seconds: list[Scope] = []  # of the running blocks in other databases
        self._await_commit: Any = None  # the CommitWait of a part with a database
        self._entry: Any = None
        self._rehearsal: Any = None

    def fail(self, reason: str) -> None:
        """Makes the part fail at its end. The first reason counts."""
        self._work.fail(PartFailed("part-failed", reason))

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Makes this the current scope. Afterwards it takes no more calls."""
        try:
            with _using(self, self._work):
                self._work.is_open = True
                yield
        finally:
            with self._lock:
                self.is_open = self._work.is_open = False
                if self._under_way:
                    self.fail(f"{self._under_way[0]} is still under way: wait for each call before the work ends")
                for call in self._reads_under_way:
                    self._work.note_doubt("no-receipt", _NO_RECEIPT.format(f"{call} is still under way"))

    def require_success(self) -> None:
        """Raises PartFailed if anything has failed."""
        failure = self._work.failure
        if isinstance(failure, PartFailed):
            raise failure
        if failure is not None:
            reason = str(failure) if isinstance(failure, Doubt) else describe(failure)
            raise PartFailed("part-failed", reason) from failure

    @contextlib.contextmanager
    def nested(self, owner: object) -> Iterator[Any]:
        """Yields the handle for an inner block of this store, or the xid without a store. An error fails the part."""
        try:
            if not self.is_open:
                raise NoTransaction("the transaction of this context has ended: use concordat_sdk.outside()")
            if owner is not None and owner is not self.owner:
                raise RuntimeError("the running transaction lacks this service's database: open it with this service")
            self.is_handle_used = True
            yield self.xid if owner is None else self.handle
        except BaseException as error:
            self._work.fail(
                PartFailed("part-failed", f"an inner block has failed: {describe(error)}"), is_rollback=True
            )
            raise

    def begin_call(self, call: str, needs_receipt: bool) -> bool:
        """Returns whether the part takes the call. If so, call `end_call` afterwards."""
        with self._lock:
            if self.is_open:
                self._has_called = True
                (self._under_way if needs_receipt else self._reads_under_way).append(call)
            return self.is_open

    def end_call(self, call: str, needs_receipt: bool, status: int, steps: str) -> None:
        """Records the response to a call. The status 0 means that there is none."""
        self._end_call(call, needs_receipt, status, steps, "")

    def _end_call(self, call: str, needs_receipt: bool, status: int, steps: str, opened: str) -> None:
        receipts = [one.strip() for one in steps.split(",")]
        tickets = read_tickets(opened) if opened and self._tickets else []
        with self._lock:
            (self._under_way if needs_receipt else self._reads_under_way).remove(call)
            self._has_unavailable_callee |= status == 503
            if self.is_open and tickets is not None and all(map(RECEIPT.fullmatch, receipts)):
                self._confirm([one for one in receipts if one != "-"], tickets)
            elif needs_receipt:
                self.fail(_lack_of(call, status))
            elif self.is_open:
                self._work.note_doubt("no-receipt", _NO_RECEIPT.format(_lack_of(call, status)))

    def _confirm(self, receipts: Sequence[str], tickets: Iterable[Ticket]) -> None:
        self.receipts += [one for one in dict.fromkeys(receipts) if one not in self.receipts]
        self._confirmations += bool(receipts)
        if self._tickets:
            self._tickets.merge(tickets)

    def _is_outlived(self) -> bool:
        """Tells whether the calling thread or task comes too late for the part's connection."""
        inner = self._work.inner
        is_closing = inner is not None and inner.is_lent and inner.gate._excludes_caller()
        return self._await_commit is not None and (is_closing or not self.is_open)

    def _with_seconds(self) -> list[Scope]:
        """Returns the scopes of all databases that the work is using. This one is the last."""
        return [*self._seconds, self]

    def add_headers(self, headers: MutableMapping[str, Any]) -> None:
        """Adds the transaction and the trace context to the headers of an outgoing call."""
        headers[TRANSACTION] = self.xid
        if self._tickets:
            headers[OPEN] = self._tickets.header()
        if self._chain:
            headers[CALLERS] = ",".join(self._chain)
        if "traceparent" not in headers:
            headers.update(tracing.trace_headers(self._headers))


class _PlainRequest:
    """The context of a request without a transaction. A call beside its `transactions` has probably lost theirs."""

    def __init__(self) -> None:
        self.transactions: set[str] = set()  # that were opened in it, and still run

    def __enter__(self) -> None:
        self._token = _current.set(self)

    def __exit__(self, *_: object) -> None:
        _current.reset(self._token)


@contextlib.contextmanager
def _opening(xid: str) -> Iterator[None]:
    """Surrounds a caller's transaction."""
    request = _current.get()
    running = request.transactions if isinstance(request, _PlainRequest) else set()
    running.add(xid)
    try:
        # The context may still have a part that has ended, whose connection is not for the new one.
        with outside(), own_rows.unlimited():
            yield
    finally:
        running.discard(xid)


def _lack_of(call: str, status: int) -> str:
    causes = {2: "check that the endpoint joins transactions", 3: "a redirect without a write may lead to a login page"}
    cause = causes.get(status // 100, "its body says why")
    return f"{call} answered {status} without a receipt: {cause}" if status else f"{call} got no answer"


def current_scope() -> Scope | None:
    """Returns the scope of this context, which may have ended."""
    scope = _current.get()
    return scope if isinstance(scope, Scope) else None


def current_xid() -> str | None:
    """Returns the xid of the joined transaction that is running in this context, or None."""
    scope = current_scope()
    return scope.xid if scope and scope.is_open else None


def outside() -> contextlib.AbstractContextManager[None]:
    """Returns a block whose HTTP calls and other connections belong to no transaction. It may contain `await`."""
    if scope := current_scope():
        scope._has_called = True
    return _using("outside")


@contextlib.contextmanager
def outgoing_call(
    method: str, path: str, headers: MutableMapping[str, Any], *, is_diverted: bool = False, strict: bool = True
) -> Iterator[Callable[[int, Mapping[str, str]], None]]:
    """Surrounds one request of an HTTP client, and adds to its `headers`. Raises NoTransaction instead of sending it.

    It yields a function: call it with the status and the headers of the response. Both mappings must ignore case.
    `is_diverted` says that a redirect has led to another origin, which must not see the transaction.
    `strict` has no effect, and False raises ValueError.
    """
    check_switch(strict)
    scope, needs_receipt = current_scope(), method.upper() not in READS
    call, responses = f"{method} {path.partition('?')[0]}", [(0, "", "")]
    for copied in [name for name in headers if name.lower() in _NOT_COPIED]:
        headers.pop(copied, None)
    if scope and not is_diverted and scope.begin_call(call, needs_receipt):
        try:
            scope.add_headers(headers)
            yield lambda status, received: responses.append((status, received.get(STEPS, ""), received.get(OPEN, "")))
        finally:
            scope._end_call(call, needs_receipt, *responses[-1])
        return
    context = _current.get()
    if scope and is_diverted and (needs_receipt or scope.is_open):
        reason = f"{call} was redirected to another origin: call the service at its own URL"
        if needs_receipt:
            scope.fail(reason)
            raise NoTransaction(reason)
        scope._work.doubt("no-receipt", reason)
    is_free = not context.transactions if isinstance(context, _PlainRequest) else context == "outside"
    is_in_handler = scope is None and work_state.current.get() is not None
    if not (is_free or (is_in_handler and not needs_receipt)):
        harm = "commit by itself" if needs_receipt else "miss the writes of a transaction"
        raise NoTransaction(
            f"{call} would {harm}, because no joined transaction is running in this context: put the call into "
            "concordat_sdk.outside(), or if it belongs to one, give the thread contextvars.copy_context()"
        )
    yield lambda _status, _received: None


@contextlib.contextmanager
def _using(scope: Scope | Literal["outside"], work: WorkState | None = None) -> Iterator[None]:
    token, work_token = _current.set(scope), work_state.current.set(work)
    try:
        yield
    finally:
        work_state.current.reset(work_token)
        _current.reset(token)
