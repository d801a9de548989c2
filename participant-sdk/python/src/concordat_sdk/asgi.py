"""Lets the endpoints of FastAPI, Starlette or another ASGI application join transactions."""

from __future__ import annotations

import asyncio
import contextvars
import functools
import sys
from collections.abc import Awaitable, Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from concordat_sdk._internal.joining import forwarding
from concordat_sdk._internal.joining.callee import Callee, HeldResponse, Joins, Request, _forward
from concordat_sdk._internal.participants import AsyncParticipants, Participants
from concordat_sdk._internal.shared import web
from concordat_sdk._internal.shared.concurrency import run, uninterrupted
from concordat_sdk._internal.shared.coordinators.scope import TRANSACTION, _PlainRequest

_HEADER = TRANSACTION.lower().encode()
MAX_THREADS = 1024  # they start on demand, and max_parts rejects requests long before


class JoiningMiddleware:
    """Runs requests for the listed endpoints in their caller's transaction, and serves /v1/branches.

        app.add_middleware(JoiningMiddleware, service=service, joins=["POST /orders/{id}"])

    Add it after all other middleware, so that it wraps them. `service` is AsyncParticipants, or Participants for `def`
    handlers with a blocking store. A service without a database passes a client. `isolation` maps endpoints to levels:
    each of them joins as one transaction at its level. Raises ValueError or TypeError for bad settings.

    The endpoints in `required` join too, and answer 400 to a request without a transaction.

    Joining is beta: see docs/reference/stability.md.
    """

    def __init__(
        self,
        app: Callable[..., Awaitable[None]],
        service: Joins,
        *,
        joins: Iterable[str] = (),
        independent: Iterable[str] = (),
        isolation: Mapping[str, str] | None = None,
        required: Iterable[str] = (),
    ) -> None:
        self._app = app
        self._service = service
        self._callee = Callee(service, joins, independent, isolation, required=required)
        self._threads = ThreadPoolExecutor(MAX_THREADS, "concordat-parts")
        if (runtime := self._callee.member.runtime) and runtime().database.store.is_bound_to_thread:
            raise TypeError(
                "this store's transactions belong to one thread: use concordat_sdk.django.JoiningMiddleware"
            )

    async def __call__(self, scope: Mapping[str, Any], receive: web.Receive, send: web.Send) -> None:
        """Serves a request."""
        if scope["type"] != "http":
            return await self._app(scope, receive, send)
        path = _route_path(scope)
        if path.startswith(web.ROUTES) and isinstance(self._service, Participants | AsyncParticipants):
            return await self._service.asgi(scope, receive, send)
        response: HeldResponse | None
        if any(name.lower() == _HEADER for name, _ in scope["headers"]):
            request = Request(scope["method"], self._callee.find(scope["method"], path), web.asgi_headers(scope))
            response = await uninterrupted(self._serve(request, scope, receive))
        else:
            response = self._callee._refusal(scope["method"], path)
        if response is None:
            with _PlainRequest():
                return await self._app(scope, receive, send)
        response._limit_waits()
        sent = [(name.lower().encode("latin-1"), value.encode("latin-1")) for name, value in response.headers]
        await send({"type": "http.response.start", "status": response.status, "headers": sent})
        await send({"type": "http.response.body", "body": bytes(response.body)})

    async def _serve(self, request: Request, scope: Any, receive: web.Receive) -> HeldResponse:
        """With a blocking store the part has a thread of its own, which waits while the loop runs the application."""
        handle, loop = functools.partial(self._handle, scope, receive), asyncio.get_running_loop()
        if owner := self._callee._owner_of(request):
            return await loop.run_in_executor(self._threads, _forward, owner, await forwarding.of_asgi(scope, receive))
        if self._callee.member.is_async or self._callee.member.runtime is None:
            return await self._callee.serve(request, handle, HeldResponse())

        async def handle_in_loop(response: HeldResponse) -> None:
            asyncio.run_coroutine_threadsafe(handle(response), loop).result()

        def serve() -> HeldResponse:
            return run(self._callee.serve(request, handle_in_loop, HeldResponse()))

        return await loop.run_in_executor(self._threads, contextvars.copy_context().run, serve)

    async def _handle(self, scope: Any, receive: web.Receive, response: HeldResponse) -> None:
        earlier_error, is_complete = sys.exception(), False

        async def hold(message: Mapping[str, Any]) -> None:
            nonlocal is_complete
            if message["type"] == "http.response.start":
                headers = message.get("headers", ())
                response.status = message["status"]
                response.headers = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in headers]
                # Starlette sends the response of an exception handler inside its `except` block.
                response.has_failed = sys.exception() not in (None, earlier_error)
            elif message["type"] == "http.response.body":
                response.write(message.get("body", b""))
                is_complete = not message.get("more_body")

        offered = scope.get("extensions") or {}  # those for responses would send the body in another way
        scope["extensions"] = {name: one for name, one in offered.items() if not name.startswith("http.response.")}
        await self._app(scope, receive, hold)
        response.has_failed |= not is_complete


def _route_path(scope: Mapping[str, Any]) -> str:
    path: str = scope["path"]
    root = scope.get("root_path", "")
    return path.removeprefix(root) if path.startswith(f"{root}/") else path
