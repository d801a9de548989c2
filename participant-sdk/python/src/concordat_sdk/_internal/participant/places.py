"""Decides which work may run. docs/internals/places.md has the rules.

Waiting work has no thread and no timer of its own. One job watches all of it, and ends when nothing waits.
"""

from __future__ import annotations

import contextlib
import contextvars
import enum
import itertools
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from concordat_sdk._internal.shared.concurrency import Scheduler, pause
from concordat_sdk._internal.shared.stores.blockers import Answer

FIRST_QUESTION_SECONDS = 0.01
LONGEST_QUESTION_SECONDS = 0.08
BRIEF_SECONDS = 0.03  # for a call that finds no room in the queue
STALL_SECONDS = 0.5
LONGEST_SECONDS = 5
# After a wait in vain the service is overloaded, or the waiting calls keep decisions from arriving.
# So no call enters the queue for this time, or until all work has ended.
PAUSE_SECONDS = 2


class Right(enum.Enum):
    """Why work may run."""

    PLACE = enum.auto()
    SPARE = enum.auto()
    PASS = enum.auto()


@dataclass(eq=False, slots=True)
class Ticket:
    """A request for a place. `decided` is a future if the work has to wait. It may run if it then has a `right`."""

    xid: str
    right: Right | None = None
    decided: Any = None
    arrived_at: float = 0
    seconds: float = 0
    is_queued: bool = False  # it counts against max_queued
    is_joined: bool = False
    is_local: bool = False  # the application has begun this work, so a stop does not refuse it
    is_open: bool = False  # an open part has this place


class Places:
    """Any thread may call it.

    `ask` returns the future of an Answer. `holds` tells whether this process has a prepared branch of an xid.
    While `is_closed`, only local work begins. `on_idle` hears that the last work has ended.
    """

    def __init__(
        self,
        scheduler: Scheduler,
        count: int,
        max_queued: int,
        *,
        ask: Callable[[], Any],
        holds: Callable[[str], bool],
        is_closed: Callable[[], bool],
        on_idle: Callable[[], None],
        lets_pass: bool = True,
    ) -> None:
        self.working = 0
        self._scheduler = scheduler
        self._max_queued = max_queued
        self._ask = ask
        self._holds = holds
        self._is_closed = is_closed
        self._on_idle = on_idle
        self._lets_pass = lets_pass
        self._lock = threading.RLock()  # a signal handler may call stop()
        self._count = self._free = count
        self._open = 0  # places of open parts
        self._callers = 0  # places of work that the application has begun
        self._opened_at = 0.0
        self._has_spare = True
        self._waiting: dict[Ticket, None] = {}  # the oldest first
        self._queued = 0
        self._answer = Answer()
        self._freed_at = 0.0
        self._paused_until = 0.0
        self._ask_at = 0.0
        self._interval = FIRST_QUESTION_SECONDS
        self._is_asking = False
        self._is_watched = False
        self._watcher: Any = None  # a loop keeps only weak references

    def request(self, xid: str, seconds: float | None = None, *, is_local: bool = False) -> Ticket:
        """Returns at once. Call `leave` afterwards in any case. `seconds` replaces the limits of the queue."""
        ticket = Ticket(xid, is_joined=seconds is not None, is_local=is_local)
        with self._lock:
            if (self._is_closed() and not is_local) or self._grant(ticket):
                return ticket
            self._enqueue(ticket, seconds)
            needs_watcher, self._is_watched = not self._is_watched, True
        if needs_watcher:
            self._start_watcher()
        return ticket

    async def take(self, xid: str, seconds: float | None = None, *, is_local: bool = False) -> Ticket | None:
        """Requests and waits. Returns None after a refusal. Otherwise call `leave` afterwards."""
        ticket = self.request(xid, seconds, is_local=is_local)
        try:
            if ticket.decided is not None:
                await self._scheduler._result(ticket.decided)
        except BaseException:
            self.leave(ticket)
            raise
        return ticket if ticket.right else None

    def leave(self, ticket: Ticket) -> None:
        """Ends the work or the wait. A second call does nothing."""
        with self._lock:
            right, ticket.right = ticket.right, None
            if right is None:
                self._remove(ticket)
                return
            self.working -= 1
            self._paused_until = self._paused_until if self.working else 0
            self._has_spare |= right is Right.SPARE
            if right is Right.PLACE:
                self._free += 1
                self._open -= ticket.is_open
                self._callers -= ticket.is_local
                self._freed_at = time.monotonic()
                self._ask_soon(self._freed_at)
            decided = self._decide()
        _wake(decided)
        if not self.working:
            self._on_idle()

    def keep_open(self, ticket: Ticket) -> None:
        """Hears that the work stays open for further requests."""
        with self._lock:
            if ticket.right is Right.PLACE:
                ticket.is_open, self._opened_at = True, time.monotonic()
                self._open += 1

    @property
    def are_all_open(self) -> bool:
        """Whether open parts have all places. They may be waiting for the very callers that wait here."""
        return 0 < self._count <= self._open

    def refuse_waiting(self, *, spares_local: bool = True) -> None:
        """Ends the waits that a stop refuses, or all of them."""
        with self._deciding() as decided:
            decided += self._refuse(spares_local=spares_local)

    def _grant(self, ticket: Ticket) -> bool:
        """A place is free only while nothing waits, so a new ticket overtakes none."""
        if self._free > 0:
            self._free -= 1
            self._callers += ticket.is_local
            ticket.right = Right.PLACE
        elif not self._lets_pass:
            return False
        elif ticket.xid in self._answer.blocking:
            ticket.right = Right.PASS
        elif self._has_spare and (self._may_take_spare(ticket) or ticket.xid in self._answer.prepared):
            self._has_spare = False
            ticket.right = Right.SPARE
        else:
            return False
        self.working += 1
        return True

    def _may_take_spare(self, ticket: Ticket) -> bool:
        is_behind_callers = self._callers == self._count and ticket.is_joined and not ticket.is_local
        return is_behind_callers or self._holds(ticket.xid)

    def _enqueue(self, ticket: Ticket, seconds: float | None) -> None:
        now = ticket.arrived_at = time.monotonic()
        ticket.decided = self._scheduler._future()
        if seconds is None:
            ticket.is_queued = self._queued < self._max_queued and now >= self._paused_until
            seconds = LONGEST_SECONDS if ticket.is_queued else BRIEF_SECONDS
        ticket.seconds = seconds
        if not self._waiting:
            self._ask_soon(now)
        self._queued += ticket.is_queued
        self._waiting[ticket] = None

    def _remove(self, ticket: Ticket) -> None:
        if ticket in self._waiting:
            del self._waiting[ticket]
            self._queued -= ticket.is_queued

    def _refuse(self, *, spares_local: bool) -> list[Ticket]:
        refused = [ticket for ticket in self._waiting if not (spares_local and ticket.is_local)]
        for ticket in refused:
            self._remove(ticket)
        return refused

    def _decide(self) -> list[Ticket]:
        """Returns the tickets that no longer wait."""
        refused = self._refuse(spares_local=True) if self._is_closed() else []
        granted = []
        named = self._answer.blocking | self._answer.prepared
        candidates = list(itertools.islice(self._waiting, self._free))
        if self._has_spare or named:
            others = itertools.islice(self._waiting, self._free, None)
            candidates += [ticket for ticket in others if self._may_take_spare(ticket) or ticket.xid in named]
        for ticket in candidates:
            if self._grant(ticket):
                self._remove(ticket)
                granted.append(ticket)
        return refused + granted

    @contextlib.contextmanager
    def _deciding(self) -> Iterator[list[Ticket]]:
        """Wakes the tickets of the list after the lock is released, because their callbacks may take other locks."""
        decided: list[Ticket] = []
        with self._lock:
            yield decided
        _wake(decided)

    def _ask_soon(self, now: float) -> None:
        self._interval, self._ask_at = FIRST_QUESTION_SECONDS, now + FIRST_QUESTION_SECONDS

    def _start_watcher(self) -> None:
        try:
            self._watcher = contextvars.Context().run(self._scheduler.spawn, self._watch)
        except RuntimeError:  # the interpreter is shutting down, and starts no threads
            self._is_watched = False
            self.refuse_waiting(spares_local=False)

    async def _watch(self) -> None:
        while (seconds := self._tick()) is not None:
            await pause(self._scheduler, seconds)

    def _tick(self) -> float | None:
        """Refuses and asks as the time demands. Returns the seconds until the next tick, or None if nothing waits."""
        with self._deciding() as decided:
            now = time.monotonic()
            decided += self._decide()
            next_at = now + FIRST_QUESTION_SECONDS
            for ticket in list(self._waiting):
                if (deadline := self._deadline(ticket)) > now:
                    next_at = min(next_at, deadline)
                    continue
                self._remove(ticket)
                decided.append(ticket)
                self._paused_until = now + PAUSE_SECONDS if ticket.is_queued else self._paused_until
            is_watched = self._is_watched = bool(self._waiting)
            if asks := is_watched and not self._is_asking and now >= self._ask_at:
                self._is_asking, self._interval = True, min(2 * self._interval, LONGEST_QUESTION_SECONDS)
            next_at = next_at if self._is_asking else min(next_at, self._ask_at)
        if asks:
            self._ask().add_done_callback(self._hear)
        return next_at - now if is_watched else None

    def _deadline(self, ticket: Ticket) -> float:
        end = ticket.arrived_at + ticket.seconds
        if ticket.is_joined and self.are_all_open:
            return min(end, self._opened_at + STALL_SECONDS)
        return min(end, max(ticket.arrived_at, self._freed_at) + STALL_SECONDS) if ticket.is_queued else end

    def _hear(self, asked: Any) -> None:
        with self._deciding() as decided:
            self._answer, self._is_asking = asked.result(), False
            decided += self._decide()
            self._interval = FIRST_QUESTION_SECONDS if decided else self._interval
            self._ask_at = time.monotonic() + self._interval


def _wake(tickets: list[Ticket]) -> None:
    for ticket in tickets:
        if not ticket.decided.cancelled():
            ticket.decided.set_result(None)
