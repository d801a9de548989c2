"""A collector of spans, as OpenTelemetry's exporters expect one: OTLP over HTTP, in protobuf.

    with Collector() as collector:
        … programs with OTEL_EXPORTER_OTLP_ENDPOINT=collector.url …
        collector.trace("4bf92f3577b34da6a3ce929d0e0e4736")

Threads: spans may be read while programs send more.
"""

from __future__ import annotations

import ssl
from dataclasses import dataclass

from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
from stub import Stub


@dataclass(frozen=True)
class Span:
    service: str
    name: str
    trace_id: str
    span_id: str
    parent_id: str  # "" at the beginning of a trace
    attributes: dict[str, str | int]
    failed: bool


class Collector(Stub):
    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(self._respond, raw=True, keep_alive=True, tls=tls)
        self._bodies: list[bytes] = []

    def _respond(self, method, path, _headers, body):
        if (method, path) != ("POST", "/v1/traces"):
            return 404, b""
        self._bodies.append(body)
        return 200, b"", {"Content-Type": "application/x-protobuf"}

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
