"""A service or a client as a member of joined transactions: it makes parts, and opens transactions as their caller."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from typing import Any

from concordat_sdk import errors, tracing
from concordat_sdk._internal.doubts import Doubts
from concordat_sdk._internal.inner.blocks import inner_block
from concordat_sdk._internal.work_state import WorkState
from concordat_sdk.concurrency import uninterrupted
from concordat_sdk.exchange import Exchange
from concordat_sdk.group_list import Group, new_joined_xid
from concordat_sdk.interactive import COMPLETION_SECONDS, Interactive
from concordat_sdk.joining.part import DatabasePart, Entry, Part
from concordat_sdk.joining.scope import SERVICE_NAME, PartFailed, Scope, _opening, current_scope
from concordat_sdk.results import Aborted, NotBegun, OutcomeUnknown, read_status, result_of
from concordat_sdk.runtime import Runtime

NO_NAME = "a service needs a name to join transactions: set the option name"
NO_COORDINATORS = "a service needs coordinators to join transactions: set the option coordinators"
OUTER_TRANSACTION = (
    "joined work needs a database transaction of its own, but this thread is inside atomic(): end that block first, "
    "decorate a calling view with transaction.non_atomic_requests, or use TransactionTestCase in a test"
)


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

    def part(self, entry: Entry) -> Part:
        """Returns a new part. Raises PartFailed if the setup does not allow one."""
        if self.runtime is None:
            part = Part(entry, self.name)
            part.scope._work = WorkState(self._doubts)
            return part
        runtime = self.runtime()
        if self.name is None:
            raise PartFailed("unavailable", NO_NAME)
        if runtime.database.store.has_outer_transaction():
            raise PartFailed("unavailable", OUTER_TRANSACTION)
        return DatabasePart(entry, self.name, runtime, self._interactive(entry.xid))

    @contextlib.asynccontextmanager
    async def transaction(
        self, function: str, timeout: float | None, metadata: Mapping[str, str] | None, isolation: str | None = None
    ) -> AsyncIterator[Any]:
        """Runs the block as the caller of a new transaction, or as a share of the running part."""
        if (scope := current_scope()) and scope.is_open:
            async with self._nested(scope, isolation) as handle:
                yield handle
            return
        xid = new_joined_xid(self._groups)
        try:
            part, transaction = (
                self.part(Entry(xid, function, isolation=isolation, is_caller=True)),
                self._interactive(xid),
            )
        except PartFailed as failure:
            raise NotBegun(xid, str(failure)) from None
        with _opening(xid), tracing.span(f"transaction {function}", {"concordat.xid": xid}):
            opened = await transaction.open(timeout, metadata, joined=True)
            if opened.status != 201:
                raise NotBegun(xid, opened.detail)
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
        with scope.nested(store) as handle:
            if store is None or (inner and inner.has_handle and not level):
                yield handle
                return
            async with inner_block(scope._work, store, handle, level, admits_guests=True) as tx:
                yield tx

    async def _abort(self, transaction: Interactive, part: Part, error: BaseException) -> None:
        """Raises Aborted unless the error is the work's own. Its message is not sent, for it may have private data."""
        reason = str(error) if isinstance(error, PartFailed) else f"the caller raised {type(error).__name__}"
        await uninterrupted(transaction.abort(reason, COMPLETION_SECONDS), self.is_async)
        await part.follow_outcome()
        if isinstance(error, PartFailed):
            raise Aborted(part.scope.xid, reason, errors.is_conflict(error)) from error.__cause__

    def _interactive(self, xid: str) -> Interactive:
        exchange = self.exchange(xid)
        if exchange is None:
            raise PartFailed("unavailable", NO_COORDINATORS)
        return Interactive(exchange, xid)


async def _commit(transaction: Interactive, part: Part) -> None:
    xid, response = part.scope.xid, await transaction.commit(part.scope.receipts)
    await part.follow_outcome()
    if response.code == "already-decided":
        raise Aborted(xid, response.detail, False)
    if not response.is_success:
        raise OutcomeUnknown(xid, f"the outcome of {xid} is unknown: {response.detail}")
    result_of(read_status(xid, response.body))
