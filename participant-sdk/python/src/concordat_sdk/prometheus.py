"""Publishes the package's metrics through prometheus_client."""

from __future__ import annotations

import threading
from typing import Any, Protocol
from weakref import WeakKeyDictionary, proxy

from prometheus_client import REGISTRY, CollectorRegistry, Counter, Gauge

from concordat_sdk._internal.shared.metrics import Family, Metrics


class _Source(Protocol):
    metrics: Metrics


class _Collectors:
    """The collectors in one registry. They are ordinary counters and gauges, so multiprocess mode adds them up."""

    def __init__(self, registry: CollectorRegistry) -> None:
        self._registry = proxy(registry)
        self._lock = threading.Lock()
        self._collectors: dict[Family, Any] = {}

    def __call__(self, family: Family, labels: tuple[str, ...], value: float) -> None:
        collector = self._collectors.get(family) or self._create(family)
        series = collector.labels(*labels) if labels else collector
        (series.inc if family.is_counter else series.set)(value)

    def _create(self, family: Family) -> Any:
        with self._lock:
            if family not in self._collectors:
                self._collectors[family] = (
                    Counter(*family, registry=self._registry)
                    if family.is_counter
                    else Gauge(*family, registry=self._registry, multiprocess_mode="livemostrecent")
                )
            return self._collectors[family]


_by_registry: WeakKeyDictionary[CollectorRegistry, _Collectors] = WeakKeyDictionary()


def register(source: _Source, registry: CollectorRegistry = REGISTRY) -> None:
    """Adds the metrics of a service, a consumer or `Events` to the registry. The counters of several sources add up."""
    source.metrics.subscribe(_by_registry.setdefault(registry, _Collectors(registry)))
