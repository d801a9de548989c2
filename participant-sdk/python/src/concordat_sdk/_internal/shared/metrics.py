"""The counters and gauges of a service or a consumer."""

from __future__ import annotations

import json
import threading
from collections.abc import Callable
from typing import NamedTuple


class Family(NamedTuple):
    """A metric. A name that ends in `_total` is a counter, and any other is a gauge."""

    name: str
    help: str
    labels: tuple[str, ...] = ()

    @property
    def is_counter(self) -> bool:
        """Whether the metric only grows."""
        return self.name.endswith("_total")


VOTES = Family("concordat_branch_votes_total", "Votes on branches.", ("vote",))
OUTCOMES = Family("concordat_branch_outcomes_total", "Branches that have been committed or aborted.", ("outcome",))
NOT_DONE = Family("concordat_branch_calls_not_done_total", "Calls that were not carried out.", ("why",))
RECOVERED = Family("concordat_branch_recovered_total", "Branches in doubt that recovery has ended.", ("by",))
INQUIRIES = Family("concordat_branch_inquiries_total", "Requests for the outcome of a branch in doubt.")
BALLOTS = Family("concordat_branch_ballots_total", "Ballots that this participant has started.")
ALARMS = Family("concordat_branch_alarms_total", "Alarms that need an operator.")
IN_DOUBT = Family("concordat_branches_in_doubt", "Prepared branches that wait for their outcome.")
OLDEST = Family("concordat_branch_oldest_in_doubt_seconds", "Age of the oldest branch in doubt.")
_CLEAN_UP_BEHIND = Family(
    "concordat_clean_up_behind_seconds", "How long clean-up has been failing or working off a backlog."
)
DOUBTS = Family("concordat_doubts_total", "Doubts that work does what it would do alone.", ("kind",))
RECORDS = Family("concordat_inbox_records_total", "Kafka records.", ("consumer", "result"))
BATCHES = Family("concordat_inbox_batches_total", "Transactions that the inbox has committed.", ("consumer",))
REWINDS = Family("concordat_inbox_rewinds_total", "Partitions that were read again after lost commits.", ("consumer",))
ID_CONFLICTS = Family("concordat_inbox_id_conflicts_total", "Duplicates with another key or payload.", ("consumer",))
PARKED = Family("concordat_inbox_parked_records", "Parked records that wait for an operator.", ("consumer",))
BLOCKED = Family("concordat_inbox_blocked_seconds", "Longest time that a partition has been failing.", ("consumer",))
LOST = Family("concordat_inbox_lost_offsets", "Offsets that Kafka deleted before they were read.", ("consumer",))

SERVICE_SERIES: dict[Family, tuple[str, ...]] = {
    VOTES: ("yes", "no"),
    OUTCOMES: ("committed", "aborted"),
    NOT_DONE: ("refused", "later", "unknown", "overloaded"),
    RECOVERED: ("coordinator", "peers", "ballot"),
    **dict.fromkeys((INQUIRIES, BALLOTS, ALARMS, IN_DOUBT, OLDEST, _CLEAN_UP_BEHIND), ()),
}

Listener = Callable[[Family, tuple[str, ...], float], None]


class Metrics:
    """Any thread may call it. Calling the object returns the metrics in the Prometheus text format."""

    def __init__(self, series: dict[Family, tuple[str, ...]] | None = None) -> None:
        self._series = series or {}
        self._listeners: list[Listener] = []
        self.reset()

    def reset(self) -> None:
        """Starts from zero, as the child of a fork must."""
        self._lock = threading.RLock()
        self._values: dict[Family, dict[tuple[str, ...], float]] = {
            family: {(label,): 0 for label in labels} if labels else {(): 0} for family, labels in self._series.items()
        }

    def record(self, family: Family, *labels: str, value: float = 1) -> None:
        """Adds the value to a counter, or sets a gauge."""
        with self._lock:
            values = self._values.setdefault(family, {})
            values[labels] = value + (values.get(labels, 0) if family.is_counter else 0)
            for listener in self._listeners:
                listener(family, labels, value)

    def subscribe(self, listener: Listener) -> None:
        """Passes the present values to the listener, and then each call of `record`."""
        with self._lock:
            if listener in self._listeners:
                return
            self._listeners.append(listener)
            for family, values in self._values.items():
                for labels, value in values.items():
                    listener(family, labels, value)

    def __call__(self) -> str:
        """Returns the metrics in the Prometheus text format."""
        lines = []
        with self._lock:
            for family, values in self._values.items():
                lines.append(f"# HELP {family.name} {family.help}")
                lines.append(f"# TYPE {family.name} {'counter' if family.is_counter else 'gauge'}")
                lines += [f"{family.name}{_labels(family, labels)} {value}" for labels, value in values.items()]
        return "".join(f"{line}\n" for line in lines)


def _labels(family: Family, values: tuple[str, ...]) -> str:
    pairs = [f"{name}={json.dumps(one, ensure_ascii=False)}" for name, one in zip(family.labels, values, strict=True)]
    return f"{{{','.join(pairs)}}}" if pairs else ""
