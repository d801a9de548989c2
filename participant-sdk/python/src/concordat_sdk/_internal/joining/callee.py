"""What all middlewares share: they run a handler in a part, and hold its response until the vote."""

from __future__ import annotations

import contextlib
import copy
import json
import logging
import os
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from typing import Any, Protocol

from concordat_sdk._internal.inner import own_rows
from concordat_sdk._internal.inner.statements import checked_level
from concordat_sdk._internal.joining.endpoints import Endpoint, endpoints_of
from concordat_sdk._internal.joining.forwarding import Forwarded, Owner
from concordat_sdk._internal.joining.instance import OWN_PORTS, worker_ports
from concordat_sdk._internal.joining.member import NO_NAME, Member
from concordat_sdk._internal.joining.part import DatabasePart, Entry, Part
from concordat_sdk._internal.shared import forks, tracing
from concordat_sdk._internal.shared.coordinators.exchange import is_xid
from concordat_sdk._internal.shared.coordinators.scope import (
    CALLERS,
    READS,
    SERVICE_NAME,
    STEPS,
    TRANSACTION,
    CannotPrepare,
    PartFailed,
    Scope,
)
from concordat_sdk._internal.shared.tickets import FORWARDED, OPEN, Tickets, read_tickets
from concordat_sdk.errors import Doubt

log = logging.getLogger("concordat")

MAX_RESPONSE = 1 << 20
MAX_CALLERS = 16
STATUSES = {
    "invalid-xid": 400,
    "invalid-ticket": 400,
    "endpoint-does-not-join": 400,
    "transaction-required": 400,
    "response-too-large": 500,
    "unavailable": 503,
}
REDIRECTS = (301, 302, 303, 307, 308)
NEEDS_THREADS = "a joined request waits for a call of the coordinator: give the server threads (gunicorn --threads 48)"
_REQUIRED = (
    "this endpoint runs only in a distributed transaction: "
    "call it inside one, through an HTTP client that has Concordat's hook"
)


class _HandlerFailed(Exception):
    """Rolls the part back. The response of the handler goes out without a receipt."""


class Joins(Protocol):
    """Participants or AsyncParticipants. A service without a database uses a Client or an AsyncClient."""

    _member: Member


@dataclass
class HeldResponse:
    """A response in memory. `has_failed` says that the handler has raised an error, or has not run."""

    status: int = 500
    headers: list[tuple[str, str]] = field(default_factory=list)
    body: bytearray = field(default_factory=bytearray)
    has_failed: bool = False
    is_too_large: bool = False
    _part: Part | None = field(default=None, init=False, repr=False, compare=False)

    def write(self, chunk: bytes) -> None:
        """Adds to the body. Raises PartFailed beyond the limit, which ends an endless stream."""
        self.is_too_large |= len(self.body) + len(chunk) > MAX_RESPONSE
        if self.is_too_large:
            raise PartFailed("response-too-large", "the response of a joined request exceeds 1 MiB")
        self.body += chunk

    def _limit_waits(self) -> None:
        """Keeps outer middleware in this context from waiting for the rows of the part."""
        if isinstance(self._part, DatabasePart) and self._part._awaits_decision():
            own_rows.request_waits.set(self._part._awaits_decision)

    def set_header(self, name: str, value: str | None) -> None:
        """Replaces a header. None removes it."""
        self.headers = [one for one in self.headers if one[0].lower() != name.lower()]
        if value is not None:
            self.headers.append((name, value))


@dataclass(frozen=True)
class Request:
    """A request with the transaction's header. `headers` has names in lower case, and `environ` is that of WSGI."""

    method: str
    endpoint: Endpoint | None
    headers: Mapping[str, str]
    environ: Mapping[str, Any] = field(default_factory=dict)


Handler = Callable[[HeldResponse], Awaitable[None]]


class Callee:
    """The endpoints of a service that join. Any thread may call it. Raises ValueError or TypeError for bad settings."""

    def __init__(
        self,
        service: Joins,
        joins: Iterable[str],
        independent: Iterable[str],
        isolation: Mapping[str, str] | None = None,
        *,
        required: Iterable[str] = (),
    ) -> None:
        self.member = service._member
        if self.member.runtime and self.member.name is None:
            raise ValueError(NO_NAME)
        self._required = endpoints_of(required, ())
        self._endpoints = [*endpoints_of(joins, independent), *self._required]
        apart = next((one for one in self._endpoints if one.is_independent), None)
        if apart and self.member._instance and self.member._instance.option:
            raise ValueError(
                "instance_url excludes independent endpoints, because a further request could miss their writes: "
                f"list {apart.route} as an ordinary endpoint"
            )
        self._levels = [(Endpoint(one, False), checked_level(level)) for one, level in (isolation or {}).items()]
        self._warnings: set[str] = set()
        self.member._has_endpoints = True
        if forks.has_other_workers() and os.getpid() not in worker_ports:
            self._warn_of_shared_port()

    def find(self, method: str, path: str, route: str | None = None) -> Endpoint | None:
        """Returns the listed endpoint of a request."""
        found = next((one for one in self._endpoints if one.matches(method, path, route)), None)
        for declared, level in self._levels:
            if declared.matches(method, path, route):
                found = copy.copy(found or declared)
                found._isolation = level
                break
        return found

    async def serve(self, request: Request, handler: Handler, response: HeldResponse) -> HeldResponse:
        """Lets the handler fill the response. Returns it, or a problem document. Errors of the handler pass."""
        part: Part | None = None
        try:
            entry, owner = self._enter(request)
            if owner is not None:
                raise PartFailed("part-lost", f"the work of this transaction is at {owner.url}")
            self._check_server(request.environ)
            if entry._tickets and self._shares_port(request.environ):
                entry = replace(entry, _is_reachable=False)
            part = response._part = self.member.part(entry)
            with tracing.span(f"join {entry.endpoint}", {"concordat.xid": entry.xid}, request.headers):
                async with part.running():
                    await _handle(handler, response, part, request.method in READS)
        except CannotPrepare as failure:
            self._warn_once(str(failure))
            return _document(failure)
        except Exception as error:
            if part and isinstance(doubt := part.scope._work.failure, Doubt):  # it is logged once for its place
                return _document(PartFailed("part-failed", str(doubt)))
            if isinstance(error, PartFailed):
                return problem(error)
            if isinstance(error, _HandlerFailed):
                return response
            raise
        # A redirect without work leads to a login page or the like, so the caller must not take it for a success.
        if part.scope.receipts or response.status not in REDIRECTS:
            _add_receipts(response, part.scope)
        return response

    def _refusal(self, method: str, path: str, route: Callable[[], str | None] = lambda: None) -> HeldResponse | None:
        """Returns the answer to a request without a transaction, if its endpoint requires one."""
        chosen = route() if self._required else None
        if any(one.matches(method, path, chosen) for one in self._required):
            return problem(PartFailed("transaction-required", _REQUIRED))
        return None

    def _owner_of(self, request: Request) -> Owner | None:
        """Returns the other replica that must serve the request. Otherwise call `serve`, which also rejects."""
        if request.headers.get(OPEN.lower(), "-") != "-":
            with contextlib.suppress(PartFailed):
                return self._enter(request)[1]
        return None

    def _enter(self, request: Request) -> tuple[Entry, Owner | None]:
        """Checks the tickets of this process's services. That of this service decides, and else the first one."""
        entry, header, is_forwarded = _entry_of(request), request.headers.get(OPEN.lower()), _is_forwarded(request)
        tickets = [] if header is None else read_tickets(header)
        if tickets is None:
            raise PartFailed("invalid-ticket", f"the header {OPEN} is malformed")
        owners = []
        for name, instance in self.member._with_seconds() if tickets else ():
            own = [one for one in tickets if one.participant == name]
            if len(own) > 1:
                raise PartFailed("invalid-ticket", f"the header {OPEN} has several tickets of {name}")
            for ticket in own:
                instance.check(entry.xid, ticket)
                owners.append(None if ticket.owner == instance.url else Owner(ticket.owner, instance))
        if is_forwarded and (not owners or owners[0]):
            raise PartFailed("part-lost", f"a forwarded request has no ticket of this replica: {OWN_PORTS}")
        return entry if header is None else replace(entry, _tickets=Tickets(tickets)), next(iter(owners), None)

    def _shares_port(self, environ: Mapping[str, Any]) -> bool:
        """Test clients claim to have several processes, so only known servers are believed."""
        is_known = any(name in environ for name in ("gunicorn.socket", "uwsgi.version", "mod_wsgi.version"))
        if not (is_known and environ.get("wsgi.multiprocess")) or os.getpid() in worker_ports:
            return False
        self._warn_of_shared_port()
        return True

    def _warn_of_shared_port(self) -> None:
        if any(instance.option for _, instance in self.member._with_seconds()):
            self._warn_once(f"several workers share a port, so a transaction can write here only once: {OWN_PORTS}")

    def _check_server(self, environ: Mapping[str, Any]) -> None:
        """Test clients and wsgiref deny that they have threads, so only known servers are believed."""
        is_known = any(name in environ for name in ("gunicorn.socket", "werkzeug.socket", "uwsgi.version"))
        if self.member.runtime and is_known and not environ.get("wsgi.multithread") and "uwsgi.core" not in environ:
            if not environ.get("wsgi.multiprocess"):
                raise PartFailed("unavailable", NEEDS_THREADS)
            self._warn_once(f"all workers can wait for each other, because {NEEDS_THREADS}")

    def _warn_once(self, text: str) -> None:
        if text not in self._warnings:
            self._warnings.add(text)
            log.warning("%s", text)


def problem(failure: PartFailed) -> HeldResponse:
    """Logs a failure, and returns its problem document."""
    status = STATUSES.get(failure.code, 409)
    log.log(logging.INFO if status == 400 else logging.WARNING, "a joined request fails: %s", failure)
    return _document(failure)


def _forward(owner: Owner, request: Forwarded) -> HeldResponse:
    """Blocks until the owner has answered. Returns its response, or a problem document."""
    try:
        status, headers, body = owner.send(request)
    except PartFailed as failure:
        return problem(failure)
    return HeldResponse(status, headers, bytearray(body))


def _is_forwarded(request: Request) -> bool:
    return FORWARDED.lower() in request.headers


def _add_receipts(response: HeldResponse, scope: Scope) -> None:
    response.set_header(STEPS, ",".join(scope.receipts) or "-")
    response.set_header("Cache-Control", "no-store")
    if scope._tickets and (tickets := scope._tickets.header()) != "-":
        response.set_header(OPEN, tickets)
        if scope._rehearsal:
            scope._rehearsal._learn(scope.xid, tickets)


def _document(failure: PartFailed) -> HeldResponse:
    status = STATUSES.get(failure.code, 409)
    document = {"title": HTTPStatus(status).phrase, "status": status, "code": failure.code, "detail": str(failure)}
    body = bytearray(json.dumps(document).encode())
    return HeldResponse(
        status, [("Content-Type", "application/problem+json"), ("Content-Length", str(len(body)))], body
    )


async def _handle(handler: Handler, response: HeldResponse, part: Part, is_read: bool) -> None:
    try:
        await handler(response)
    finally:
        response.write(b"")  # the framework may have wrapped or swallowed the error for the size
    response.set_header(STEPS, None)
    response.set_header(OPEN, None)
    if is_read and response.status == 404:  # to find nothing is an answer
        if part._goes_on_after_404():
            return
        if await part._has_no_effect():
            _add_receipts(response, part.scope)
    if response.has_failed or response.status >= 400 or (response.status in REDIRECTS and part._may_lead_to_login()):
        raise _HandlerFailed
    part.must_be_used = not is_read and response.status not in REDIRECTS


def _entry_of(request: Request) -> Entry:
    xid, endpoint = request.headers[TRANSACTION.lower()], request.endpoint
    if not is_xid(xid):
        raise PartFailed("invalid-xid", f"the header {TRANSACTION} is no xid")
    if endpoint is None:
        raise PartFailed("endpoint-does-not-join", "this endpoint is not in the service's list of those that join")
    names = (one.strip() for one in request.headers.get(CALLERS.lower(), "").split(","))
    callers = list(filter(SERVICE_NAME.fullmatch, names))[:MAX_CALLERS]
    access = "independent" if endpoint.is_independent else "read" if request.method in READS else "write"
    return Entry(xid, f"{request.method} {endpoint.route}", access, callers, request.headers, endpoint._isolation)
