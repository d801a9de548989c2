"""Lets the prepares that wait for a place share one statement and one commit for their records."""

from __future__ import annotations

import threading
from dataclasses import dataclass, field
from typing import Any

from concordat_sdk._internal.shared.calls import Call
from concordat_sdk._internal.shared.concurrency import Scheduler
from concordat_sdk._internal.shared.stores.database import Database
from concordat_sdk.errors import error_code, is_unavailable

WAIT_SECONDS = 10  # for the statement of another call; the coordinator waits no longer


@dataclass
class _Group:
    calls: list[Call]
    is_done: Any  # an event
    entered: set[int] = field(default_factory=set)  # the ids of the calls whose work may begin
    outage: Exception | None = None


class Entries:
    """Any thread may call it. It tells calls apart by their identity, because a repeated call equals the first."""

    def __init__(self, database: Database, scheduler: Scheduler) -> None:
        self._database = database
        self._scheduler = scheduler
        self._lock = threading.Lock()
        self._waiting: dict[int, Call] = {}  # announced, and in no group yet
        self._groups: dict[int, _Group] = {}

    def announce(self, call: Call) -> None:
        """Lets another prepare record this one. Call `withdraw` when the call is answered."""
        with self._lock:
            self._waiting[id(call)] = call

    def withdraw(self, call: Call) -> None:
        """Forgets the call."""
        with self._lock:
            self._waiting.pop(id(call), None)
            self._groups.pop(id(call), None)

    async def enter(self, call: Call) -> bool:
        """Records the call together with all that wait. Returns False if it needs a statement of its own.

        Raises only if the database is not available.
        """
        with self._lock:
            is_first = self._waiting.pop(id(call), None) is not None and bool(self._waiting)
            if is_first:
                calls, self._waiting = [call, *self._waiting.values()], {}
                self._groups |= dict.fromkeys(map(id, calls), _Group(calls, self._scheduler.event()))
            group = self._groups.get(id(call))
        if group is None:
            return False
        if is_first:
            await self._enter_all(group)
        elif not group.is_done.is_set():
            await self._scheduler.wait(group.is_done, WAIT_SECONDS)
        if group.outage:
            raise group.outage
        return id(call) in group.entered

    async def _enter_all(self, group: _Group) -> None:
        try:
            group.entered = {id(group.calls[position]) for position in await self._database.enter_all(group.calls)}
        except Exception as error:  # noqa: BLE001 - stores raise the errors of their libraries
            if is_unavailable(error) or not error_code(error):  # any other error may be that of a single call
                group.outage = error
        finally:
            group.is_done.set()
