"""A service or a client as a member of joined transactions: it makes parts, and opens transactions as their caller."""

from __future__ import annotations

import contextlib
import weakref
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from concordat_sdk import errors
from concordat_sdk._internal.inner import own_rows
from concordat_sdk._internal.inner.blocks import inner_block
from concordat_sdk._internal.inner.work_state import WorkState
from concordat_sdk._internal.joining.further import further_part
from concordat_sdk._internal.joining.instance import Instance
from concordat_sdk._internal.joining.part import DatabasePart, Entry, Part
from concordat_sdk._internal.participant.runtime import Runtime
from concordat_sdk._internal.shared import outages, tracing
from concordat_sdk._internal.shared.concurrency import uninterrupted
from concordat_sdk._internal.shared.coordinators.exchange import Exchange, _check_outside
from concordat_sdk._internal.shared.coordinators.group_list import Group, new_joined_xid
from concordat_sdk._internal.shared.coordinators.interactive import COMPLETION_SECONDS, Interactive
from concordat_sdk._internal.shared.coordinators.scope import (
    SERVICE_NAME,
    PartFailed,
    Scope,
    _opening,
    current_scope,
    outside,
)
from concordat_sdk._internal.shared.doubts import Doubts
from concordat_sdk._internal.shared.private_context import InPrivateContext
from concordat_sdk._internal.shared.tickets import Tickets
from concordat_sdk.results import Aborted, NotBegun, OutcomeUnknown, read_status, result_of

NO_NAME = "a service needs a name to join transactions: set the option name"
NO_COORDINATORS = "a service needs coordinators to join transactions: set the option coordinators"
OUTER_TRANSACTION = (
    "joined work needs a database transaction of its own, but this thread is inside atomic(): end that block first, "
    "decorate a calling view with transaction.non_atomic_requests, or use TransactionTestCase in a test"
)
_MAX_CALLERS = 16

_located: list[weakref.ref[Member]] = []  # the services with an instance_url


class Member:
    """Any thread may call it. `runtime` is None for a client, which has no database."""

    def __init__(
        self,
        name: str | None,
        is_async: bool,
        exchange: Callable[[str], Exchange | None],
        runtime: Callable[[], Runtime] | None = None,
        groups: Sequence[Group] = (),
    ) -> None:
        if name is not None and not SERVICE_NAME.fullmatch(name):
            raise ValueError(f"the name {name!r} does not match {SERVICE_NAME.pattern}")
        self.name = name
        self.is_async = is_async
        self.exchange = exchange  # returns the group of an xid. A rehearsal replaces it
        self._groups = groups
        self.runtime = runtime
        self._doubts = Doubts()  # of a client
        self._instance: Instance | None = None  # of a service
        self._has_endpoints = False
        self._rehearsal: Any = None

    def _locate(self, instance: Instance) -> None:
        self._instance = instance
        if instance.option:
            _located.append(weakref.ref(self, _located.remove))

    def _with_seconds(self) -> list[tuple[str | None, Instance]]:
        """Returns this service, and then the other databases of its server. A process may run several servers."""
        own = self._instance and self._instance.option
        found = [(self.name, self._instance)] if self._instance else []
        for other in filter(None, (reference() for reference in _located.copy())):
            instance = other._instance
            if other is not self and instance and (instance.option == own if own else not other._has_endpoints):
                found.append((other.name, instance))
        return found

    def part(self, entry: Entry) -> Part:
        """Returns a new part. Raises PartFailed if the setup does not allow one."""
        part = self._new_part(entry)
        part.scope._rehearsal = self._rehearsal
        return part

    def _new_part(self, entry: Entry) -> Part:
        if self.runtime is None:
            part = Part(entry, self.name)
            part.scope._work = WorkState(self._doubts)
            return part
        runtime = self.runtime()
        if self.name is None:
            raise PartFailed("unavailable", NO_NAME)
        if runtime.database.store.has_outer_transaction():
            raise PartFailed("unavailable", OUTER_TRANSACTION)
        ticket = entry._tickets.of(self.name) if entry._tickets else None
        if ticket and self._instance:
            return further_part(entry, ticket, self._instance, runtime)
        part = DatabasePart(entry, self.name, runtime, self._interactive(entry.xid))
        part._instance = self._instance
        return part

    @contextlib.asynccontextmanager
    async def transaction(
        self, function: str, timeout: float | None, metadata: Mapping[str, str] | None, isolation: str | None = None
    ) -> AsyncIterator[Any]:
        """Runs the block as the caller of a new transaction, or as a share of the running part."""
        if (scope := current_scope()) and scope.is_open:
            async with self._nested(scope, isolation) as handle:
                yield handle
            return
        _check_outside(xid := new_joined_xid(self._groups))
        try:
            part, transaction = (
                self.part(Entry(xid, function, isolation=isolation, is_caller=True, _tickets=Tickets())),
                self._interactive(xid),
            )
        except PartFailed as failure:
            raise NotBegun._invalid(xid, str(failure)) from None
        with _opening(xid), tracing.span(f"transaction {function}", {"concordat.xid": xid}):
            opened = await transaction.open(timeout, metadata, joined=True)
            if opened.status != 201:
                raise outages.after(opened.status, opened.code, NotBegun(xid, opened.detail))
            try:
                async with part.running() as handle:
                    yield handle
            except BaseException as error:
                await self._abort(transaction, part, error)
                raise
            await _commit(transaction, part)

    @contextlib.asynccontextmanager
    async def _nested(self, scope: Scope, level: str | None) -> AsyncIterator[Any]:
        store, inner = self.runtime().database.store if self.runtime else None, scope._work.inner
        if store is None or (scope.owner is store and inner and inner.has_handle and not level):
            with scope.nested(store) as handle:
                yield handle
        else:
            async with self._block(scope, level, admits_guests=True) as tx:
                yield tx

    @contextlib.asynccontextmanager
    async def _block(self, scope: Scope, level: str | None, *, admits_guests: bool) -> AsyncIterator[Any]:
        """An inner transaction in this service's database. In work of another service it is a second part."""
        assert self.runtime is not None
        store = self.runtime().database.store
        own = next((one for one in scope._with_seconds() if one.owner is store), None if scope.is_open else scope)
        async with contextlib.nullcontext(own) if own else InPrivateContext(self._second_part(scope)) as here:
            with here.nested(store) as handle:
                async with inner_block(here._work, store, handle, level, admits_guests=admits_guests) as tx:
                    yield tx

    @contextlib.asynccontextmanager
    async def _second_part(self, scope: Scope) -> AsyncIterator[Scope]:
        """The block is like a call of this service. It stays in the context of `scope`, which also takes its calls."""
        call, steps, opened = f"a block of {self.name or 'another service'}", "-", ""
        if not scope.begin_call(call, True):
            raise errors.NoTransaction("the transaction of this context has ended: use concordat_sdk.outside()")
        known = scope._tickets.of(self.name) if scope._tickets else None
        tickets = scope._tickets and Tickets([known] if known else [])
        entry = replace(scope._entry, callers=scope._chain[:_MAX_CALLERS], isolation=None, is_caller=False)
        if entry.access == "independent" and self._instance and self._instance.option:  # which excludes that access
            entry = replace(entry, access="write")
        try:
            if scope._rehearsal:
                scope._rehearsal._include(self)
            with outside(), own_rows.unlimited():
                part = self.part(replace(entry, _tickets=tickets, _is_second=True))
                async with part.running():
                    scope._work.others += filter(None, [part.scope._work.inner])
                    scope._seconds.append(part.scope)
                    try:
                        yield part.scope
                    finally:
                        scope._seconds.remove(part.scope)
            steps, opened = ",".join(part.scope.receipts) or "-", tickets.header() if tickets else ""
        except (PartFailed, errors.Doubt) as failure:
            scope._work.fail(failure)
            raise
        except BaseException as error:
            failed = PartFailed("part-failed", f"{call} has failed: {errors.describe(error)}")
            scope._work.fail(failed, is_rollback=known is None)
            raise
        finally:
            scope._end_call(call, True, 200, steps, opened)

    async def _abort(self, transaction: Interactive, part: Part, error: BaseException) -> None:
        """Raises Aborted unless the error is the work's own. Its message is not sent, for it may have private data."""
        reason = str(error) if isinstance(error, PartFailed) else f"the caller raised {type(error).__name__}"
        await uninterrupted(transaction.abort(reason, COMPLETION_SECONDS), self.is_async)
        await part.follow_outcome()
        if isinstance(error, PartFailed):
            aborted = Aborted(part.scope.xid, reason, errors.is_conflict(error))
            is_outage = getattr(error, "_is_outage", error.code == "unavailable")
            raise outages.marked(aborted, waits=is_outage or part.scope._has_unavailable_callee) from error.__cause__
        if part.scope._has_unavailable_callee:
            outages.marked(error, waits=True)

    def _interactive(self, xid: str) -> Interactive:
        exchange = self.exchange(xid)
        if exchange is None:
            raise PartFailed("unavailable", NO_COORDINATORS)
        return Interactive(exchange, xid)


async def _commit(transaction: Interactive, part: Part) -> None:
    xid, tickets = part.scope.xid, part.scope._tickets
    response = await transaction._commit(part.scope.receipts, tickets.counts() if tickets else {})
    await part.follow_outcome()
    if response.code == "already-decided":
        raise Aborted(xid, response.detail, False)
    if not response.is_success:
        raise OutcomeUnknown(xid, f"the outcome of {xid} is unknown: {response.detail}")
    result_of(read_status(xid, response.body))
