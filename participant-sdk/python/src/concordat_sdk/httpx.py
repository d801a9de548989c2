"""Passes joined transactions on through httpx."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Mapping
from typing import Any, TypeVar

import httpx

from concordat_sdk._internal.adapters.hooks import Hooks, raise_if
from concordat_sdk._internal.shared.coordinators.scope import outgoing_call
from concordat_sdk._internal.shared.doubts import check_switch

Client = TypeVar("Client", bound=httpx.Client | httpx.AsyncClient)
ORIGIN = "concordat.origin"  # httpx copies the extensions of a request to its redirects
_HOOKS = Hooks("httpx 0.29", Client=("_send_single_request",))


def instrument(client: Client, *, strict: bool = True) -> Client:
    """Makes the calls of a Client or an AsyncClient part of the running transaction, and returns the client.

    Without a transaction a call raises NoTransaction, except in `outside()` and in a request that has passed the
    middleware. A participant's handler may also send GET and HEAD. The client keeps its transports and all other
    settings. Raises RuntimeError if httpx lacks the hook. `strict` has no effect, and False raises ValueError.
    """
    check_switch(strict)
    raise_if(_HOOKS.problem(Client=client))
    send: Callable[..., Any] = client._send_single_request  # event hooks do not hear of a request that fails

    def send_blocking(request: httpx.Request) -> Any:
        with _call(request) as answered:
            response = send(request)
            answered(response.status_code, response.headers)
            return response

    async def send_async(request: httpx.Request) -> Any:
        with _call(request) as answered:
            response = await send(request)
            answered(response.status_code, response.headers)
            return response

    vars(client)["_send_single_request"] = send_async if hasattr(client, "aclose") else send_blocking
    return client


@contextlib.contextmanager
def _call(request: httpx.Request) -> Iterator[Callable[[int, Mapping[str, str]], None]]:
    """The request has the headers only while it is sent, so that neither a redirect nor a later use inherits them."""
    origin, headers = (request.url.scheme, request.url.netloc), request.headers
    request.extensions, request.headers = {ORIGIN: origin, **request.extensions}, headers.copy()
    is_diverted = request.extensions[ORIGIN] != origin
    try:
        with outgoing_call(request.method, request.url.path, request.headers, is_diverted=is_diverted) as answered:
            yield answered
    finally:
        request.headers = headers
