"""Draws the rounds of a day from its seed, and writes them as text from which they can be played alone."""

from typing import NamedTuple

from routine_events import EVENTS, SERVICES, Event

# Each day has these rounds, because a draw would seldom pair their events.
SAGA_ROUNDS = "holds+hand-over holds+dead-service:warehouse undos+dead-service:warehouse"


class Choice(NamedTuple):
    event: Event
    target: str

    def __str__(self):
        return self.event.name + (f":{self.target}" if self.target else "")

    @property
    def takes(self):
        return self.event.takes | ({self.target} & set(SERVICES))


def fit_together(one, other):
    return not (one.takes & (other.takes | other.event.needs) or other.takes & one.event.needs)


def draw_rounds(rng):
    """Yields rounds of one or two events without end. Each event comes once before any comes again.

    The upgrade is not among them: a day that begins with a release has it as its first round.
    """
    while True:
        left = [Choice(event, rng.choice(event.targets)) for name, event in EVENTS.items() if name != "upgrade"]
        rng.shuffle(left)
        while left:
            chosen = [left.pop()]
            partners = [one for one in left if fit_together(one, chosen[0])]
            if partners and rng.random() < 0.6:
                chosen.append(partners[0])
                left.remove(partners[0])
            yield chosen


def text_of(chosen):
    return "+".join(map(str, chosen))


def parse_rounds(text):
    """Reads rounds such as "dead-service:warehouse+dump hand-over". Without a target, an event gets its first."""

    def choice(word):
        name, _, target = word.partition(":")
        assert name in EVENTS, f"{name} is no event. These are: {' '.join(EVENTS)}"
        assert target in ("", *EVENTS[name].targets), f"{name} has the targets {EVENTS[name].targets}"
        return Choice(EVENTS[name], target or EVENTS[name].targets[0])

    return [[choice(word) for word in one.split("+")] for one in text.split()]
