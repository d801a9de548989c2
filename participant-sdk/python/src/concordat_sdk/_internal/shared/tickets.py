"""The tickets of open parts, and their header."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

OPEN = "Concordat-Open"
FORWARDED = "Concordat-Forwarded"
MAX_TICKETS = 64
OWNER = re.compile(r"https?://[A-Za-z0-9._:\[\]-]{1,200}")
_TICKET = re.compile(rf"([a-z0-9-]{{1,63}})~([a-z0-9-]{{1,32}})~([1-9][0-9]{{0,8}})~({OWNER.pattern})~([0-9a-f]{{32}})")


class Ticket(NamedTuple):
    """`requests` is the count of the requests that the part has run."""

    participant: str
    id: str
    requests: int
    owner: str
    mac: str = ""

    def __str__(self) -> str:
        return "~".join(map(str, self))


def read_tickets(header: str) -> list[Ticket] | None:
    """Returns None if the header is malformed."""
    if header.strip() == "-":
        return []
    found = [_TICKET.fullmatch(one.strip()) for one in header.split(",", MAX_TICKETS)]
    tickets = [Ticket(one[1], one[2], int(one[3]), one[4], one[5]) for one in found if one]
    return tickets if len(tickets) == len(found) <= MAX_TICKETS else None


class Tickets:
    """The newest ticket of each part. The scope's lock guards `merge`."""

    def __init__(self, tickets: Iterable[Ticket] = ()) -> None:
        self._by_id: dict[str, Ticket] = {}
        self.merge(tickets)

    def merge(self, tickets: Iterable[Ticket]) -> None:
        """Keeps the highest count for each id."""
        merged = dict(self._by_id)  # readers take no lock
        for ticket in tickets:
            if ticket.id not in merged or merged[ticket.id].requests < ticket.requests:
                merged[ticket.id] = ticket
        self._by_id = merged

    def of(self, participant: str | None) -> Ticket | None:
        """Returns the ticket of a service."""
        return next((one for one in self._by_id.values() if one.participant == participant), None)

    def counts(self) -> dict[str, int]:
        """Returns the member `counts` for the leader."""
        return {one.id: one.requests for one in self._by_id.values()}

    def header(self) -> str:
        """Returns the value of the header."""
        return ",".join(map(str, self._by_id.values())) or "-"
