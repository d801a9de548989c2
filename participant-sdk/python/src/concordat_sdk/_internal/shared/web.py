"""Serves the routes through WSGI and ASGI."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping
from http import HTTPStatus
from typing import Any, TypeAlias

from concordat_sdk._internal.shared.calls import MAX_BODY, Reply

Receive: TypeAlias = Callable[[], Awaitable[Any]]
Send: TypeAlias = Callable[[Any], Awaitable[None]]
ROUTES = "/v1/branches/"


def wsgi_headers(environ: Mapping[str, Any]) -> dict[str, str]:
    """Returns the headers of a request, with names in lower case."""
    return {name[5:].replace("_", "-").lower(): value for name, value in environ.items() if name.startswith("HTTP_")}


def asgi_headers(scope: Mapping[str, Any]) -> dict[str, str]:
    """Returns the headers of a request, with names in lower case. Commas join repeated headers, as in WSGI."""
    values: dict[str, list[str]] = {}
    for name, value in scope["headers"]:
        values.setdefault(name.decode("latin-1").lower(), []).append(value.decode("latin-1"))
    return {name: ",".join(parts) for name, parts in values.items()}


def read_wsgi_body(environ: Mapping[str, Any]) -> bytes:
    """Reads at most one byte more than a call may have. A chunked request has no length, but the server ends it."""
    length = str(environ.get("CONTENT_LENGTH") or "")
    if length.isdecimal():
        return bytes(environ["wsgi.input"].read(min(int(length), MAX_BODY + 1)))
    body = b""
    while environ.get("wsgi.input_terminated") and len(body) <= MAX_BODY:
        if not (part := environ["wsgi.input"].read(MAX_BODY + 1 - len(body))):
            break
        body += part
    return body


def serve_wsgi(
    serve: Callable[..., Reply],
    reply_headers: Mapping[str, str],
    environ: Mapping[str, Any],
    start_response: Callable[..., Any],
) -> Iterable[bytes]:
    """Passes a WSGI request to `serve(method, path, headers, body)`."""
    headers = wsgi_headers(environ)
    reply = serve(environ["REQUEST_METHOD"], environ.get("PATH_INFO", ""), headers, read_wsgi_body(environ))
    text = reply.body.encode()
    sent = [("Content-Type", "application/json"), ("Content-Length", str(len(text))), *reply_headers.items()]
    start_response(f"{reply.status} {HTTPStatus(reply.status).phrase}", sent)
    return [text]


async def serve_asgi(
    serve: Callable[..., Awaitable[Reply]],
    reply_headers: Mapping[str, str],
    scope: Mapping[str, Any],
    receive: Receive,
    send: Send,
) -> None:
    """Passes an ASGI request to `serve(method, path, headers, body)`."""
    body, has_more = b"", True
    while has_more and len(body) <= MAX_BODY:
        event = await receive()
        body += event.get("body", b"")
        has_more = event.get("more_body", False)
    headers = asgi_headers(scope)
    reply = await serve(scope["method"], scope["path"], headers, body)
    text = reply.body.encode()
    sent = [(b"content-type", b"application/json"), (b"content-length", str(len(text)).encode())]
    sent += [(name.lower().encode(), value.encode()) for name, value in list(reply_headers.items())]
    await send({"type": "http.response.start", "status": reply.status, "headers": sent})
    await send({"type": "http.response.body", "body": text})
