"""A further request of an open part."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator
from typing import Any

from concordat_sdk._internal.joining.instance import OWN_PORTS, Instance
from concordat_sdk._internal.joining.part import DatabasePart, Entry, OpenPart, lost
from concordat_sdk._internal.participant.runtime import Runtime
from concordat_sdk._internal.shared.coordinators.scope import PartFailed
from concordat_sdk._internal.shared.tickets import Ticket


class FurtherPart(DatabasePart):
    """Has its own scope, gate and inner transactions, so that the handles of earlier requests stay closed."""

    def __init__(self, entry: Entry, opened: OpenPart, count: int) -> None:
        first = opened.first
        super().__init__(entry, first._name, first._runtime, first._transaction)
        self._opened = opened
        self._count = count
        self._attempt, self._has_begun = first._attempt, True
        self._state.hooks = first._state.hooks

    @contextlib.asynccontextmanager
    async def _connection(self) -> AsyncIterator[Any]:
        assert self._opened is not None
        self._opened.take_turn(self._count)
        try:
            async with self._opened.turn(self.scope) as tx:
                yield tx
                await self._attempt.end_joined(self._entry.xid, True)
        finally:
            self._state.branch.branch = self._opened.first._state.branch.branch

    async def _join(self, tx: Any) -> None:
        assert self._opened is not None and self._opened.inner is not None
        entry, work = self._entry, self._state._work
        self._inner = self._opened.inner = await self._opened.inner.next_request(work, entry.isolation)

    def _goes_on_after_404(self) -> bool:
        work = self._state._work
        if work.has_only_rolled_back:  # as far as it would be alone, because each inner transaction has a savepoint
            work.failure = None
        return work.has_only_rolled_back

    def _may_lead_to_login(self) -> bool:
        has_written = self._state.unwritten or (self._inner and self._inner.commits)
        return not (has_written or self._state.needs_outcome or self.scope.receipts)


def further_part(entry: Entry, ticket: Ticket, instance: Instance, runtime: Runtime) -> FurtherPart:
    """Finds the part of a ticket. Raises PartFailed."""
    instance.check(entry.xid, ticket)
    if ticket.owner != instance.url:
        raise PartFailed("part-lost", f"the work of this transaction at {ticket.participant} is at another replica")
    opened = runtime._open_parts.by_id.get(ticket.id)
    if isinstance(opened, OpenPart) and opened.xid == entry.xid:
        return FurtherPart(entry, opened, ticket.requests)
    if runtime._open_parts.has_issued(ticket.id):
        raise lost(ticket.participant)
    why = f"another process at {ticket.owner} has begun the work. If the service has not restarted, {OWN_PORTS}"
    raise PartFailed("part-lost", why)
