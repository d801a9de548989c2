"""Starts transactions. An abort is an exception, so that a caller cannot take it for a success."""

from __future__ import annotations

import asyncio
import ssl
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any, TypeVar, Unpack

from concordat_sdk._internal.client.cuts import Cut, cut_request, run_cut
from concordat_sdk._internal.client.saga import AsyncSaga, Saga, run_saga
from concordat_sdk._internal.joining.blocks import AsyncTransactionBlock, TransactionBlock
from concordat_sdk._internal.joining.member import Member
from concordat_sdk._internal.shared import http_calls
from concordat_sdk._internal.shared.concurrency import run
from concordat_sdk._internal.shared.coordinators.exchange import Exchange, Submission, Transaction, transaction_of
from concordat_sdk._internal.shared.doubts import Doubts, check_switch
from concordat_sdk._internal.shared.metrics import Metrics
from concordat_sdk._internal.shared.token import Token
from concordat_sdk.results import Committed, Status

T = TypeVar("T")


class _Client:
    _is_async = False

    def __init__(
        self,
        coordinators: Iterable[str],
        *,
        token: str | None = None,
        token_file: str | None = None,
        tls: ssl.SSLContext | None = None,
        deadline: float = 30,
        name: str | None = None,
        reserve_retry_xids: bool = False,
        require_outside: bool = True,
        strict: bool | None = None,
    ) -> None:
        request, pause = (http_calls.request_async, asyncio.sleep) if self._is_async else (_request, _pause)
        self._exchange = Exchange(coordinators, Token(token, token_file), tls, deadline, request, pause)
        check_switch(strict)
        check_switch(require_outside, "require_outside")
        self._exchange._reserves_runs = reserve_retry_xids or bool(strict)
        self._member = Member(name, self._is_async, lambda _: self._exchange)
        self.metrics = Metrics()
        self._member._doubts = Doubts(self.metrics)


class Client(_Client):
    """A client that blocks. Any thread may call it.

    `coordinators` has the base URLs of all nodes. `token` is for coordinators with an access file, and `tls` for those
    behind https://. A call takes at most `deadline` seconds, plus the timeout of a saga. Raises ValueError or TypeError
    for invalid URLs. Operators see `name` as the caller of joined transactions. The token in `token_file` takes the
    place of `token`, and a change counts within a second.

    A new transaction inside joined work or a participant's handler raises NotBegun, except in `outside()`.
    With `reserve_retry_xids`, no new xid may end like `.2`, and `status` and `abort` follow the attempts.
    `strict` only implies that option, and `require_outside` has no effect. False raises ValueError for both.
    """

    def transaction(
        self, *, timeout: float | None = None, metadata: Mapping[str, str] | None = None
    ) -> TransactionBlock[str]:
        """Does what `Participants.transaction` does, for a caller without a database. The block gets the xid.

        Joining is beta: see docs/reference/stability.md.
        """
        return TransactionBlock(lambda: self._member, timeout, metadata)

    def submit(self, xid: str, **submission: Unpack[Submission]) -> Committed:
        """Runs a transaction or a saga, and waits for its outcome. `Submission` describes the keyword arguments.

        Choose the xid yourself: `[A-Za-z0-9._-]{1,64}`. The coordinators carry out a repeated submission only once.
        Raises Aborted, OutcomeUnknown or NotBegun, and TypeError for a payload that cannot become JSON.
        """
        return run(self._exchange.submit(transaction_of(xid, submission)))

    def start(self, xid: str, **submission: Unpack[Submission]) -> Handle:
        """Begins a transaction, and returns when the coordinators have stored it. Raises OutcomeUnknown or NotBegun."""
        return Handle(self._exchange, run(self._exchange.start(transaction_of(xid, submission))))

    def saga(
        self,
        xid: str,
        function: Callable[[Saga], T],
        *,
        timeout: float | None = None,
        metadata: Mapping[str, str] | None = None,
    ) -> T:
        """Runs `function(saga)`, commits its steps, and returns its value. A call with the same arguments continues.

        The function must take the same steps for the same results. If Refused leaves it, the saga is undone. Its other
        errors pass unchanged and decide nothing. Raises Aborted, SagaStopped, OutcomeUnknown or NotBegun.
        """
        result: T = run(run_saga(self._exchange, Saga, xid, function, timeout, metadata))
        return result

    def cut(
        self,
        function: Callable[[Cut], T],
        *,
        participants: Iterable[str] = (),
        limit: float | None = None,
        attempts: int = 5,
    ) -> T:
        """Runs `function(cut)` during a cut of the `participants`, by default of all. Returns the function's value.

        The function starts one snapshot in each database. Commits wait meanwhile, so read the snapshots afterwards.
        The cut breaks after `limit` seconds: 0.5 by default, and 2 at most. Then the function runs again, and must
        first end its earlier snapshots. Its errors release the hold and pass unchanged. Raises CutError if none of
        the `attempts` is confirmed.
        """
        result: T = run(run_cut(self._exchange, function, cut_request(participants, limit), attempts, is_async=False))
        return result

    def status(self, xid: str) -> Status | None:
        """Returns the state of a transaction, or None for an unknown xid. Raises OutcomeUnknown without an answer."""
        return run(self._exchange.status(xid))

    def abort(self, xid: str) -> Status | None:
        """Aborts an undecided transaction. Returns its state, which can be committed, or None for an unknown xid.

        Raises OutcomeUnknown without an answer.
        """
        return run(self._exchange.abort(xid))


class Handle:
    """A transaction that `Client.start` has begun. It runs whether or not you ask for its result."""

    def __init__(self, exchange: Exchange, transaction: Transaction) -> None:
        self.xid = transaction.xid
        self._exchange = exchange
        self._transaction = transaction

    def result(self) -> Committed:
        """Waits as `submit` does, and repeats the work after conflicts. Raises Aborted or OutcomeUnknown."""
        return run(self._exchange.submit(self._transaction))


class AsyncClient(_Client):
    """A client for asyncio, which occupies no thread while it waits. The arguments are those of `Client`."""

    _is_async = True

    def transaction(
        self, *, timeout: float | None = None, metadata: Mapping[str, str] | None = None
    ) -> AsyncTransactionBlock[str]:
        """Does for `async with` and `async def` what `Client.transaction` does.

        Joining is beta: see docs/reference/stability.md.
        """
        return AsyncTransactionBlock(lambda: self._member, timeout, metadata)

    async def submit(self, xid: str, **submission: Unpack[Submission]) -> Committed:
        """Runs a transaction as `Client.submit` does. Cancelling the call does not abort the transaction."""
        return await self._exchange.submit(transaction_of(xid, submission))

    async def start(self, xid: str, **submission: Unpack[Submission]) -> AsyncHandle:
        """Begins a transaction, and returns when the coordinators have stored it. Raises OutcomeUnknown or NotBegun."""
        return AsyncHandle(self._exchange, await self._exchange.start(transaction_of(xid, submission)))

    async def saga(
        self,
        xid: str,
        function: Callable[[AsyncSaga], Awaitable[T]],
        *,
        timeout: float | None = None,
        metadata: Mapping[str, str] | None = None,
    ) -> T:
        """Awaits `function(saga)` as `Client.saga` runs it. Cancelling the call does not abort the saga."""
        result: T = await run_saga(self._exchange, AsyncSaga, xid, function, timeout, metadata)
        return result

    async def cut(
        self,
        function: Callable[[Cut], Awaitable[T]],
        *,
        participants: Iterable[str] = (),
        limit: float | None = None,
        attempts: int = 5,
    ) -> T:
        """Awaits `function(cut)` as `Client.cut` runs it. Cancelling the function releases the hold."""
        result: T = await run_cut(self._exchange, function, cut_request(participants, limit), attempts, is_async=True)
        return result

    async def status(self, xid: str) -> Status | None:
        """Returns the state of a transaction, or None for an unknown xid. Raises OutcomeUnknown without an answer."""
        return await self._exchange.status(xid)

    async def abort(self, xid: str) -> Status | None:
        """Aborts an undecided transaction as `Client.abort` does."""
        return await self._exchange.abort(xid)


class AsyncHandle:
    """A transaction that `AsyncClient.start` has begun. It runs whether or not you ask for its result."""

    def __init__(self, exchange: Exchange, transaction: Transaction) -> None:
        self.xid = transaction.xid
        self._exchange = exchange
        self._transaction = transaction

    async def result(self) -> Committed:
        """Waits as `submit` does, and repeats the work after conflicts. Raises Aborted or OutcomeUnknown."""
        return await self._exchange.submit(self._transaction)


async def _request(*arguments: Any, **options: Any) -> http_calls.Response:
    return http_calls.request(*arguments, **options)


async def _pause(seconds: float) -> None:
    time.sleep(seconds)  # noqa: ASYNC251 - `run` drives this coroutine without an event loop
