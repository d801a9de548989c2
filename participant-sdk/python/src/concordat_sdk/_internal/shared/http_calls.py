"""Sends requests to coordinators and to other participants, without proxies and redirects.

Blocking requests use urllib, which OpenTelemetry can instrument. Asynchronous requests use asyncio's streams.
"""

from __future__ import annotations

import asyncio
import functools
import http.client
import io
import ipaddress
import socket
import ssl
import urllib.error
import urllib.request
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import SplitResult, urlsplit

from concordat_sdk._internal.shared import numbers

NOT_SENT = (ConnectionRefusedError, socket.gaierror, ssl.SSLCertVerificationError)  # no connection was made
MAX_ANSWER = 64 << 20
TIMEOUT = 3.0


@dataclass
class Response:
    """An answer, or the reason why there is none."""

    status: int  # 0: no answer
    body: dict[str, Any] = field(default_factory=dict)
    why: str = ""  # for messages, if the body explains nothing
    is_sent: bool = True  # False: the request has had no effect

    @property
    def is_success(self) -> bool:
        """Whether the status is 2xx."""
        return 200 <= self.status < 300

    @property
    def code(self) -> str:
        """The code of a problem document, or an empty string."""
        return str(self.body.get("code") or "")

    @property
    def detail(self) -> str:
        """What went wrong, for messages."""
        return str(self.body.get("detail") or self.code or self.why)


def request(
    method: str,
    url: str,
    headers: Mapping[str, str],
    body: str | None = None,
    *,
    timeout: float = TIMEOUT,
    tls: ssl.SSLContext | None = None,
) -> Response:
    """Sends a request and waits for the answer. Raises ValueError for a URL of another scheme."""
    parts = _split(url)
    sent = {**headers, "Content-Type": "application/json"} if body is not None else dict(headers)
    prepared = urllib.request.Request(url, None if body is None else body.encode(), sent, method=method)
    try:
        with _opener(_context(parts, tls)).open(prepared, timeout=timeout) as reply:
            text = reply.read(MAX_ANSWER)
            if reply.length:
                raise http.client.IncompleteRead(text)
            return _response(parts, reply.status, text)
    except (OSError, http.client.HTTPException) as error:
        cause = error.reason if isinstance(error, urllib.error.URLError) else error
        return _failure(parts, cause, is_sent=not isinstance(cause, NOT_SENT))


async def request_async(
    method: str,
    url: str,
    headers: Mapping[str, str],
    body: str | None = None,
    *,
    timeout: float = TIMEOUT,
    tls: ssl.SSLContext | None = None,
) -> Response:
    """Does the same as `request`, and occupies no thread while it waits."""
    parts, writer = _split(url), None
    message, context = _message(method, parts, headers, body), _context(parts, tls)
    try:
        async with asyncio.timeout(timeout):
            port = parts.port or (443 if context else 80)
            reader, writer = await asyncio.open_connection(parts.hostname, port, ssl=context)
            writer.write(message)
            return _response(parts, *await _read_answer(reader))
    except (OSError, EOFError, ValueError, asyncio.LimitOverrunError, http.client.HTTPException) as error:
        return _failure(parts, error, is_sent=writer is not None)
    finally:
        if writer is not None:
            writer.transport.abort()


def base_urls(urls: Iterable[str]) -> list[str]:
    """Returns the URLs without a final slash. Skips empty ones, which come from splitting an empty setting."""
    if isinstance(urls, str):
        raise TypeError(f"coordinators is a list of URLs, not one text: {urls.split(',')}")
    found = [url.strip().rstrip("/") for url in urls if url.strip()]
    for url in found:
        _split(url)
    return found


def address_of(url: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    """Returns the IP address in a URL, or None for a host name other than localhost."""
    try:
        host = urlsplit(url).hostname or ""
        return ipaddress.ip_address("127.0.0.1" if host == "localhost" else host)
    except ValueError:
        return None


def bearer(token: str | None) -> dict[str, str]:
    """Returns the header for a token."""
    return {"Authorization": f"Bearer {token}"} if token else {}


def _split(url: str) -> SplitResult:
    if not url.startswith(("http://", "https://")):
        raise ValueError(f"{url} is no http:// or https:// URL")
    return urlsplit(url)


def _context(parts: SplitResult, tls: ssl.SSLContext | None) -> ssl.SSLContext | None:
    return None if parts.scheme == "http" else tls or _default_context()


@functools.cache
def _default_context() -> ssl.SSLContext:
    """Loading the system's certificates takes many milliseconds, so it happens once."""
    return ssl.create_default_context()


@functools.lru_cache(maxsize=16)
def _opener(context: ssl.SSLContext | None) -> urllib.request.OpenerDirector:
    """The opener has one handler, so it returns errors and redirects like any other answer."""
    opener = urllib.request.OpenerDirector()
    opener.add_handler(urllib.request.HTTPSHandler(context=context) if context else urllib.request.HTTPHandler())
    return opener


def _message(method: str, parts: SplitResult, headers: Mapping[str, str], body: str | None) -> bytes:
    content = (body or "").encode()
    sent = {"Host": parts.netloc, "Connection": "close", **headers}
    if body is not None:
        sent |= {"Content-Type": "application/json", "Content-Length": str(len(content))}
    target = parts.path + (f"?{parts.query}" if parts.query else "")
    lines = [f"{method} {target} HTTP/1.1", *(f"{name}: {value}" for name, value in sent.items())]
    if any("\r" in line or "\n" in line for line in lines):
        raise ValueError("a header of the request has a line break")
    return "\r\n".join([*lines, "", ""]).encode("latin-1") + content


async def _read_answer(reader: asyncio.StreamReader) -> tuple[int, bytes]:
    status = 100
    while status < 200:
        first, _, rest = (await reader.readuntil(b"\r\n\r\n")).partition(b"\r\n")
        _version, code, *_ = first.split()
        status, headers = int(code), http.client.parse_headers(io.BytesIO(rest))
    if status in (204, 304):
        return status, b""
    is_chunked = "chunked" in headers.get("Transfer-Encoding", "").lower()
    if not is_chunked and "Content-Length" in headers:
        return status, await reader.readexactly(_within_limit(int(headers["Content-Length"])))
    body = bytearray()
    while part := await (_read_chunk(reader) if is_chunked else reader.read(1 << 16)):
        body += part
        _within_limit(len(body))
    return status, bytes(body)


async def _read_chunk(reader: asyncio.StreamReader) -> bytes:
    size = _within_limit(int((await reader.readuntil(b"\r\n")).partition(b";")[0], 16))
    return (await reader.readexactly(size + 2))[:-2] if size else b""


def _within_limit(size: int) -> int:
    if not 0 <= size <= MAX_ANSWER:
        raise ValueError("the answer is too long")
    return size


def _response(parts: SplitResult, status: int, text: bytes) -> Response:
    try:
        body = numbers.loads(text or b"{}")
    except ValueError:
        body = None
    return Response(status, body if isinstance(body, dict) else {}, f"{parts.netloc} answered {status}")


def _failure(parts: SplitResult, cause: object, is_sent: bool) -> Response:
    return Response(0, why=f"{parts.netloc}: {str(cause) or type(cause).__name__}", is_sent=is_sent)
