"""What an inbox must answer, and seeded histories of topics to ask it about. The model forgets nothing."""

from dataclasses import dataclass, replace
from functools import cached_property

from inbox_databases import DAY, NEW, REPEAT, UNKNOWN

KEEP = 8 * DAY


@dataclass(frozen=True)
class Record:
    offset: int
    time_ms: int
    id: bytes | None = None
    source: bytes | None = None
    topic: str = "order"
    partition: int = 0
    origin: tuple | None = None  # the place from which it came to a retry topic

    @cached_property
    def place(self):
        return (self.topic, self.partition, self.offset, self.time_ms)

    @property
    def home(self):
        return self.origin or self.place

    @property
    def message(self):
        return (self.home[0], self.source, self.id) if self.id else self.home


class Model:
    def __init__(self):
        self.done = set()  # places of records that were applied, or skipped as repeats
        self.applied = {}  # message: when
        self.doubtful = set()  # places that 0.5.0 has passed, or whose offset two records have had

    def answers(self, record, now):
        if record.home in self.done or now - self.applied.get(record.message, 0) <= KEEP:
            right = {REPEAT}
        else:
            right = {NEW, REPEAT} if record.message in self.applied else {NEW}
        return right | {UNKNOWN} if {record.home, record.place} & self.doubtful else right

    def commit(self, record, answer, now):
        if answer != UNKNOWN:
            self.done.add(record.home)
        if answer == NEW:
            self.applied[record.message] = now


class Topics:
    """Has gaps, old time stamps, ids that come again, and copies in a retry topic."""

    def __init__(self, random):
        self.random = random
        self.records = []
        self.ends = {}

    def append(self, record):
        partition = (record.topic, record.partition)
        self.ends[partition] = self.ends.get(partition, -1) + self.random.choice((1, 1, 1, 2, 63, 700))
        self.records.append(replace(record, offset=self.ends[partition]))
        return self.records[-1]

    def produce(self, now):
        choice = self.random.choice
        record = Record(0, now - choice((0, 0, 0, 3 * DAY, 20 * DAY)), None, choice((None, None, b"till")))
        record = replace(record, topic=choice(("order", "order", "refund")), partition=choice((0, 1)))
        if self.records and self.random.random() < 0.4:
            earlier = choice(self.records[-40:])
            if self.random.random() < 0.3:
                return self.append(replace(earlier, topic="retry", time_ms=now, origin=earlier.home))
            return self.append(replace(record, id=earlier.id))
        number = len(self.records)
        return self.append(replace(record, id=choice((None, b"%d" % number, number.to_bytes(8), b"%300d" % number))))
