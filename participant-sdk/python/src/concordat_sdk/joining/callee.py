"""What all middlewares share: they run a handler in a part, and hold its response until the vote."""

from __future__ import annotations

import copy
import json
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Any, Protocol

from concordat_sdk import tracing
from concordat_sdk._internal import own_rows
from concordat_sdk._internal.inner.statements import checked_level
from concordat_sdk.errors import Doubt
from concordat_sdk.exchange import is_xid
from concordat_sdk.joining.endpoints import Endpoint, endpoints_of
from concordat_sdk.joining.member import NO_NAME, Member
from concordat_sdk.joining.part import DatabasePart, Entry, Part
from concordat_sdk.joining.scope import (
    CALLERS,
    READS,
    SERVICE_NAME,
    STEPS,
    TRANSACTION,
    CannotPrepare,
    PartFailed,
    Scope,
)

log = logging.getLogger("concordat")

MAX_RESPONSE = 1 << 20
MAX_CALLERS = 16
STATUSES = {"invalid-xid": 400, "endpoint-does-not-join": 400, "response-too-large": 500, "unavailable": 503}
REDIRECTS = (301, 302, 303, 307, 308)
NEEDS_THREADS = "a joined request waits for a call of the coordinator: give the server threads (gunicorn --threads 48)"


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
        if isinstance(self._part, DatabasePart) and self._part._is_prepared:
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
    ) -> None:
        self.member = service._member
        if self.member.runtime and self.member.name is None:
            raise ValueError(NO_NAME)
        self._endpoints = endpoints_of(joins, independent)
        self._levels = [(Endpoint(one, False), checked_level(level)) for one, level in (isolation or {}).items()]
        self._warnings: set[str] = set()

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
            entry = _entry_of(request)
            self._check_server(request.environ)
            part = response._part = self.member.part(entry)
            with tracing.span(f"join {entry.endpoint}", {"concordat.xid": entry.xid}, request.headers):
                async with part.running():
                    await _handle(handler, response, part, request.method in READS)
        except CannotPrepare as failure:
            self._warn_once(str(failure))
            return _document(failure)
        except PartFailed as failure:
            return problem(failure)
        except Exception as error:
            if part and isinstance(doubt := part.scope._work.failure, Doubt):
                return problem(PartFailed("part-failed", str(doubt)))
            if isinstance(error, _HandlerFailed):
                return response
            raise
        self._check_handle(request, part.scope)
        # A redirect without work leads to a login page or the like, so the caller must not take it for a success.
        if part.scope.receipts or response.status not in REDIRECTS:
            response.set_header(STEPS, ",".join(part.scope.receipts) or "-")
            response.set_header("Cache-Control", "no-store")
        return response

    def _check_server(self, environ: Mapping[str, Any]) -> None:
        """Test clients and wsgiref deny that they have threads, so only known servers are believed."""
        is_known = any(name in environ for name in ("gunicorn.socket", "werkzeug.socket", "uwsgi.version"))
        if self.member.runtime and is_known and not environ.get("wsgi.multithread") and "uwsgi.core" not in environ:
            if not environ.get("wsgi.multiprocess"):
                raise PartFailed("unavailable", NEEDS_THREADS)
            self._warn_once(f"all workers can wait for each other, because {NEEDS_THREADS}")

    def _check_handle(self, request: Request, scope: Scope) -> None:
        if request.endpoint and request.method not in READS and scope.owner and not scope.is_handle_used:
            remedy = "writes on other connections commit by themselves"
            self._warn_once(f"{request.endpoint.route} joins, but has not used local_transaction(): {remedy}")

    def _warn_once(self, text: str) -> None:
        if text not in self._warnings:
            self._warnings.add(text)
            log.warning("%s", text)


def problem(failure: PartFailed) -> HeldResponse:
    """Logs a failure, and returns its problem document."""
    status = STATUSES.get(failure.code, 409)
    log.log(logging.INFO if status == 400 else logging.WARNING, "a joined request fails: %s", failure)
    return _document(failure)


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
    if is_read and response.status == 404 and await part._has_no_effect():  # to find nothing is an answer
        response.set_header(STEPS, "-")
        response.set_header("Cache-Control", "no-store")
    if response.has_failed or response.status >= 400 or (part.always_takes_step and response.status in REDIRECTS):
        raise _HandlerFailed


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
