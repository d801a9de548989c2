"""A collector of spans, as OpenTelemetry's exporters expect one: OTLP over HTTP, in protobuf.

    with Collector() as collector:
        … programs with OTEL_EXPORTER_OTLP_ENDPOINT=collector.url …
        collector.trace("4bf92f3577b34da6a3ce929d0e0e4736")

Threads: spans may be read while programs send more.
"""

from __future__ import annotations

import ssl
import threading
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Self

from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest


@dataclass(frozen=True)
class Span:
    service: str
    name: str
    trace_id: str
    span_id: str
    parent_id: str  # "" at the beginning of a trace
    attributes: dict[str, str | int]
    failed: bool


class Collector:
    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        self._bodies: list[bytes] = []
        bodies = self._bodies

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["Content-Length"]))
                status = 200 if self.path == "/v1/traces" else 404
                if status == 200:
                    bodies.append(body)
                self.send_response(status)
                self.send_header("Content-Type", "application/x-protobuf")
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, *_: object) -> None:
                """Says nothing: the tests have their own words."""

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        if tls:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self._server.server_port}"

    def __enter__(self) -> Self:
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()

    def trace(self, trace_id: str) -> list[Span]:
        """All spans of one trace that have arrived."""
        wanted = bytes.fromhex(trace_id)
        return [span for body in list(self._bodies) if wanted in body for span in _spans(body) if span.trace_id == trace_id]


def _spans(body: bytes) -> list[Span]:
    found = []
    for resource in ExportTraceServiceRequest.FromString(body).resource_spans:
        service = _values(resource.resource.attributes)["service.name"]
        for scope in resource.scope_spans:
            for span in scope.spans:
                found.append(Span(str(service), span.name, span.trace_id.hex(), span.span_id.hex(), span.parent_span_id.hex(),
                                  _values(span.attributes), span.status.code == span.status.STATUS_CODE_ERROR))
    return found


def _values(attributes) -> dict[str, str | int]:
    return {one.key: getattr(one.value, one.value.WhichOneof("value")) for one in attributes}
