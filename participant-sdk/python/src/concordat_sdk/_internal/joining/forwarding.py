"""Passes a request on to the replica that has its part."""

from __future__ import annotations

import contextlib
import http.client
import socket
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple
from urllib.parse import quote, urlsplit

from concordat_sdk._internal.joining.instance import Instance
from concordat_sdk._internal.shared import http_calls, web
from concordat_sdk._internal.shared.coordinators.scope import PartFailed
from concordat_sdk._internal.shared.tickets import FORWARDED

CONNECT_SECONDS = 2
RESPONSE_SECONDS = 600
MAX_BODY = 64 << 20
OF_ONE_HOP = frozenset(
    ("connection", "expect", "keep-alive", "proxy-authenticate", "proxy-authorization", "proxy-connection")
    + ("te", "trailer", "transfer-encoding", "upgrade")
)
CONSUMED = (
    "the body of this request has been read or changed, so it cannot go to the replica that has its part: "
    "let JoiningMiddleware wrap all other middleware"
)

Headers = list[tuple[str, str]]


class Forwarded(NamedTuple):
    """A request as it has arrived. `body` is None if it is lost."""

    method: str
    target: str
    headers: Headers
    body: bytes | None


class Owner(NamedTuple):
    """Another replica, whose URL a secret of `instance` has signed."""

    url: str
    instance: Instance

    def send(self, request: Forwarded) -> tuple[int, Headers, bytes]:
        """Blocks, and raises PartFailed. It connects anew, because a request on a stale connection is not repeated."""
        headers, body = _checked(request)
        parts = urlsplit(self.url)
        connection = http.client.HTTPConnection(parts.netloc)
        try:
            with contextlib.closing(connection):
                connection.sock = self._connect()
                has_host = any(name.lower() == "host" for name, _ in headers)
                connection.putrequest(request.method, request.target, skip_host=has_host, skip_accept_encoding=True)
                for name, value in headers:
                    connection.putheader(name, value)
                with contextlib.suppress(ConnectionError):  # the owner may answer before it has read the body
                    connection.endheaders(body)
                with connection.getresponse() as response:
                    content = response.read(MAX_BODY)
                    if response.length or response.read(1):
                        raise http.client.IncompleteRead(b"")
                    return response.status, _end_to_end(response.getheaders(), "date", "server"), content
        except (OSError, ValueError, http.client.HTTPException) as error:
            why = str(error) if isinstance(error, OSError) else type(error).__name__  # others quote the request
            raise PartFailed("unavailable", f"{self.url} has this part, and does not answer: {why}") from None

    def _connect(self) -> socket.socket:
        parts = urlsplit(self.url)
        context = http_calls._context(parts, self.instance.tls)
        opened = socket.create_connection((parts.hostname, parts.port or (443 if context else 80)), CONNECT_SECONDS)
        opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if context:
            opened = context.wrap_socket(opened, server_hostname=self.instance.certified_host or parts.hostname)
        opened.settimeout(RESPONSE_SECONDS)
        return opened


def _checked(request: Forwarded) -> tuple[Headers, bytes]:
    body = request.body
    length = next((value for name, value in request.headers if name.lower() == "content-length"), None)
    if body is not None and len(body) > MAX_BODY:
        raise PartFailed("unavailable", "a request that goes to another replica may have at most 64 MiB")
    if body is None or (length is not None and length.strip().lstrip("0") != str(len(body) or "")):
        raise PartFailed("unavailable", CONSUMED)
    headers = [*_end_to_end(request.headers, "content-length"), (FORWARDED, "1")]
    return headers + [("Content-Length", str(len(body)))] * bool(body or length is not None), body


def _end_to_end(headers: Iterable[tuple[str, str]], *dropped: str) -> Headers:
    """`Connection` cannot remove `Host`, which may choose a tenant, or the headers that make a request join."""
    headers = list(headers)
    named = [one.strip().lower() for name, value in headers if name.lower() == "connection" for one in value.split(",")]
    unwanted = {*OF_ONE_HOP, *dropped, *(one for one in named if one != "host" and not one.startswith("concordat-"))}
    return [(name, value) for name, value in headers if name.lower() not in unwanted]


def read_body(read: Callable[[int], bytes], length: int = MAX_BODY + 1) -> bytes:
    """Reads at most one byte more than may be forwarded."""
    body, length = bytearray(), min(length, MAX_BODY + 1)
    while len(body) < length and (chunk := read(min(length - len(body), 1 << 16))):
        body += chunk
    return bytes(body)


def headers_of(environ: Mapping[str, Any]) -> Headers:
    """Returns all headers of a request under WSGI or Django."""
    content = {name: environ.get(name.upper().replace("-", "_")) for name in ("content-type", "content-length")}
    headers = web.wsgi_headers(environ) | {name: str(value) for name, value in content.items() if value}
    return [(name.title(), value) for name, value in headers.items()]


def raw_target(environ: Mapping[str, Any]) -> str | None:
    """Returns the request target, if the server has kept it."""
    return environ.get("RAW_URI") or environ.get("REQUEST_URI")


def of_wsgi(environ: Mapping[str, Any]) -> Forwarded:
    """Reads the request."""
    length = str(environ.get("CONTENT_LENGTH") or "")
    limit = int(length) if length.isdecimal() else MAX_BODY + 1 if environ.get("wsgi.input_terminated") else 0
    path = _quoted((environ.get("SCRIPT_NAME", "") + environ.get("PATH_INFO", "")).encode("latin-1"))
    target = raw_target(environ) or _with_query(path, environ.get("QUERY_STRING", ""))
    body = read_body(environ["wsgi.input"].read, limit)
    return Forwarded(environ["REQUEST_METHOD"], target, headers_of(environ), body)


def asgi_target(scope: Mapping[str, Any]) -> str:
    """Returns the request target. A server puts its root path before the path, and the owner's does so again."""
    path = scope["raw_path"].decode("latin-1").partition("?")[0] if scope.get("raw_path") else _quoted(scope["path"])
    root = scope.get("app_root_path", scope.get("root_path", ""))
    path = path.removeprefix(root) if path.startswith(f"{root}/") else path
    query = scope.get("query_string", b"")  # Django's test client passes text
    return _with_query(path, query if isinstance(query, str) else query.decode("latin-1"))


async def of_asgi(scope: Mapping[str, Any], receive: web.Receive) -> Forwarded:
    """Reads the request."""
    body, event = bytearray(), {"type": "http.request", "more_body": True}
    while event.get("more_body") and len(body) <= MAX_BODY:
        event = received = await receive()
        body += received.get("body", b"")
    headers = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in scope["headers"]]
    is_whole = event["type"] == "http.request"
    return Forwarded(scope["method"], asgi_target(scope), headers, bytes(body) if is_whole else None)


def _quoted(path: str | bytes) -> str:
    return quote(path, safe="/:@!$&'()*+,;=")


def _with_query(path: str, query: str) -> str:
    return f"{path}?{query}" if query else path
