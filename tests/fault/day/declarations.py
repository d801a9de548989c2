"""Reads the manual's table, and finds the requests that an event has affected beyond its row."""

import re
from dataclasses import dataclass
from functools import cache

import manual
from teams import EVENTS, LOADS

PAGE = "docs/operating/routine-events.md"
LIMIT = 5  # seconds. A request that takes longer, or aborts, has noticed an event.

_WHO = {
    "nobody": lambda stream, target: False,
    "the team that sends it": lambda stream, target: stream.team == target and stream is not EVENTS,
    "clients of that service": lambda stream, target: target in stream.services,
    "consumers": lambda stream, target: stream is EVENTS,
    "all clients": lambda stream, target: True,
}


@dataclass(frozen=True)
class Declaration:
    who: str
    seconds: int
    counts_from_start: bool  # otherwise the seconds count from the event's end
    banner: str  # what the banner names after a minute; empty if it need not turn

    def word_for(self, target):
        return target if self.banner == "the service" else self.banner.split()[-1]


@cache
def declarations():
    """Maps the first cell of each row to its declaration."""
    section = (manual.SOURCE / PAGE).read_text(encoding="utf-8").split("\n## Who notices\n")[1].partition("\n## ")[0]
    rows = [line.strip("|").split("|") for line in section.splitlines() if line.startswith("|")][2:]
    found = {}
    for event, who, how_long, banner in ([cell.strip() for cell in row] for row in rows):
        who = who.removesuffix(" but the sale's clients")  # The sale is one of the LOADS.
        time = re.fullmatch(r"|for (\d+) s from its start|until (\d+) s after the event", how_long)
        assert time and who in _WHO and bool(how_long) == (who != "nobody"), f"{PAGE}: the row of {event}"
        name = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", event)
        found[name] = Declaration(who, int(time[1] or time[2] or 0), bool(time[1]), banner)
    return found


@dataclass
class Occurrence:
    """An event that has begun. Its `target` is a service or a team."""

    label: str
    declaration: Declaration
    target: str
    began: float
    ended: float = float("inf")

    @property
    def recovered(self):
        """The time by which everything must work again."""
        return (self.began if self.declaration.counts_from_start else self.ended) + self.declaration.seconds

    def may_affect(self, request):
        overlaps = request.sent <= self.recovered and (request.answered or float("inf")) >= self.began
        return overlaps and _WHO[self.declaration.who](request.stream, self.target)


def complaint(request, occurrences, now):
    """Returns what is wrong with this request so far, or None. An event excuses only requests that it may affect."""
    excuses = [one for one in occurrences if one.may_affect(request)]
    if request.stream in LOADS:  # These wait for each other by design, but their own event is no reason to abort.
        is_excused = any(one.declaration.who != "the team that sends it" for one in excuses)
        return request.outcome if request.outcome != request.stream.outcome and not is_excused else None
    if request.outcome == "aborted" and not excuses:
        return "aborted"
    if (request.answered or now) > max([request.sent, *(one.recovered for one in excuses)]) + LIMIT:
        return "did not recover in time" if excuses else f"took over {LIMIT} s"
    return None
