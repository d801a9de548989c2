"""Lets the endpoints of a WSGI application join transactions. Flask and Django have modules of their own."""

from __future__ import annotations

import functools
import http.client
from collections.abc import Callable, Iterable, Mapping
from typing import Any
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from concordat_sdk._internal.client.client import Client
from concordat_sdk._internal.inner import own_rows
from concordat_sdk._internal.joining import forwarding
from concordat_sdk._internal.joining.callee import Callee, HeldResponse, Request, _forward
from concordat_sdk._internal.participants import Participants
from concordat_sdk._internal.shared import web
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.coordinators.scope import _PlainRequest

RESPONSE = "concordat.response"  # the key of the HeldResponse in the environ of a joined request


class JoiningMiddleware:
    """Runs requests for the listed endpoints in their caller's transaction, and serves /v1/branches.

    `joins` and `independent` have entries like "/debit" or "POST /orders/{id}". `isolation` maps such entries to
    levels: each of them joins as one transaction at its level. A service without a database passes a Client. Raises
    ValueError or TypeError for bad settings.

    The endpoints in `required` join too, and answer 400 to a request without a transaction.

    Joining is beta: see docs/reference/stability.md.
    """

    def __init__(
        self,
        app: WSGIApplication,
        service: Participants[Any] | Client,
        *,
        joins: Iterable[str] = (),
        independent: Iterable[str] = (),
        isolation: Mapping[str, str] | None = None,
        required: Iterable[str] = (),
    ) -> None:
        self._app = app
        self._service = service
        self._callee = Callee(service, joins, independent, isolation, required=required)
        if self._callee.member.is_async:
            raise TypeError("a WSGI application needs Participants or a Client, which block")

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        """Serves a request."""
        own_rows.request_waits.set(None)  # the thread's last request has ended
        method, path = (
            environ["REQUEST_METHOD"],
            environ.get("PATH_INFO", "").encode("latin-1").decode(errors="replace"),
        )
        if path.startswith(web.ROUTES) and isinstance(self._service, Participants):
            return self._service.wsgi(environ, start_response)
        route = functools.partial(self._route_of, environ)
        response: HeldResponse | None
        if "HTTP_CONCORDAT_TRANSACTION" in environ:
            endpoint = self._callee.find(method, path, route())
            response = self._join(Request(method, endpoint, web.wsgi_headers(environ), environ), environ)
        elif (response := self._callee._refusal(method, path, route)) is None:
            with _PlainRequest():
                return self._app(environ, start_response)
        response._limit_waits()
        start_response(f"{response.status} {http.client.responses.get(response.status, 'Unknown')}", response.headers)
        return [bytes(response.body)]

    def _join(self, request: Request, environ: WSGIEnvironment) -> HeldResponse:
        if owner := self._callee._owner_of(request):
            return _forward(owner, forwarding.of_wsgi(environ))
        return run(self._callee.serve(request, functools.partial(self._handle, environ), HeldResponse()))

    def _route_of(self, _environ: WSGIEnvironment) -> str | None:
        return None

    async def _handle(self, environ: WSGIEnvironment, response: HeldResponse) -> None:
        def start(status: str, headers: list[tuple[str, str]], exc_info: Any = None) -> Callable[[bytes], None]:
            response.status, response.headers = int(status[:3]), list(headers)
            response.has_failed |= exc_info is not None
            response.body.clear()
            return response.write

        environ[RESPONSE] = response
        chunks = self._app(environ, start)
        try:
            for chunk in chunks:
                response.write(chunk)
        finally:
            if hasattr(chunks, "close"):
                chunks.close()
