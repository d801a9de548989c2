"""Spans and trace context. They use OpenTelemetry if the application has imported it."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Mapping
from typing import Any

HEADERS = ("traceparent", "tracestate")


def trace_headers(fallback: Mapping[str, str] | None = None) -> dict[str, str]:
    """Returns `traceparent` and `tracestate` of the active span, or else those in `fallback`."""
    headers: dict[str, str] = {}
    if "opentelemetry.trace" in sys.modules:
        _propagator().inject(headers)
    return headers or {name: value for name, value in (fallback or {}).items() if name in HEADERS}


def span(
    name: str, attributes: Mapping[str, str | int], headers: Mapping[str, str] | None = None
) -> contextlib.AbstractContextManager[Any]:
    """Starts a span below the active one. Without an active span, `headers` names the parent."""
    if "opentelemetry.trace" not in sys.modules:
        return contextlib.nullcontext()
    from opentelemetry import trace

    has_parent = trace.get_current_span().get_span_context().is_valid
    parent = None if has_parent or not headers else _propagator().extract(headers)
    return trace.get_tracer("concordat").start_as_current_span(name, parent, attributes=attributes)


def _propagator() -> Any:
    from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

    return TraceContextTextMapPropagator()
