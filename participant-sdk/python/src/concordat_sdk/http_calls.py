"""Requests to coordinators and to other participants, without proxies and redirects.

By urllib, which OpenTelemetry's instrumentation knows: traces go on.
"""

from __future__ import annotations

import http.client
import json
import socket
import ssl
import urllib.request
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

# Nothing was sent: the connection was never made.
NOT_SENT = (ConnectionRefusedError, socket.gaierror, ssl.SSLCertVerificationError)


@dataclass
class Heard:
    status: int  # 0: no answer
    body: dict[str, Any] = field(default_factory=dict)
    why: str = ""  # there is no outcome in it
    is_sent: bool = True  # perhaps; else the request has had no effect


class _AnyStatus(urllib.request.HTTPErrorProcessor):
    """Returns errors and redirects like any other answer."""

    def http_response(
        self, request: urllib.request.Request, response: http.client.HTTPResponse
    ) -> http.client.HTTPResponse:
        return response

    https_response = http_response


def ask(
    method: str,
    url: str,
    headers: Mapping[str, str],
    body: str | None = None,
    *,
    timeout: float = 3,
    tls: ssl.SSLContext | None = None,
) -> Heard:
    sent = {**headers, "Content-Type": "application/json"} if body is not None else dict(headers)
    request = urllib.request.Request(url, None if body is None else body.encode(), sent, method=method)
    if request.type not in ("http", "https"):
        raise ValueError(f"{url} is no http:// or https:// URL")
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls), _AnyStatus()
    )
    try:
        with opener.open(request, timeout=timeout) as reply:
            return _heard(request, reply.status, reply.read())
    except (OSError, http.client.HTTPException) as error:
        cause = getattr(error, "reason", error)
        return Heard(0, why=f"{request.host}: {cause or type(cause).__name__}", is_sent=not isinstance(cause, NOT_SENT))


def _heard(request: urllib.request.Request, status: int, text: bytes) -> Heard:
    try:
        told = json.loads(text.removeprefix(b"\xef\xbb\xbf") or b"{}")
    except ValueError:
        told = None
    return Heard(status, told if isinstance(told, dict) else {}, f"{request.host} answered {status}")


def base_urls(urls: Iterable[str]) -> list[str]:
    """Without a slash at the end. Empty texts are left out, because splitting an empty setting gives one."""
    if isinstance(urls, str):
        raise TypeError(f"coordinators is a list of URLs, not one text: {urls.split(',')}")
    found = [url.strip().rstrip("/") for url in urls if url.strip()]
    for url in found:
        if not url.startswith(("http://", "https://")):
            raise ValueError(f"{url} is no http:// or https:// URL")
    return found


def bearer(token: str | None) -> dict[str, str]:
    return {"Authorization": f"Bearer {token}"} if token else {}
