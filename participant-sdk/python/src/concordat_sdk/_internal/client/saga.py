"""A saga as a function. Steps have names, by default their numbers, so all runs with one xid share one history."""

from __future__ import annotations

import datetime
import enum
import threading
from collections.abc import Callable, Coroutine, Mapping
from typing import Any, NoReturn, TypeVar, cast, overload

from concordat_sdk._internal.shared import codec, numbers, outages, tracing
from concordat_sdk._internal.shared.concurrency import call_function, run
from concordat_sdk._internal.shared.coordinators.exchange import Exchange, check_xid
from concordat_sdk._internal.shared.coordinators.interactive import Interactive
from concordat_sdk._internal.shared.http_calls import Response
from concordat_sdk.errors import CONFLICT_MARK, Conflict, Refused
from concordat_sdk.results import (
    Aborted,
    AlreadyCommitted,
    NotBegun,
    OutcomeUnknown,
    SagaStopped,
    TransactionError,
    read_status,
    result_of,
)

T = TypeVar("T")
DONE = ("done", "prepared", "committing", "committed")


class _Compensation(enum.Enum):
    SAME_PAYLOAD = enum.auto()


SAME_PAYLOAD = _Compensation.SAME_PAYLOAD
"""The compensation of a step whose undo gets the step's own payload."""


class _Stop(BaseException):
    """Unwinds the function. `except Exception` does not catch it."""


class _Run:
    """One run of a saga's function. Once it has stopped, it sends nothing more. Any thread may call it."""

    def __init__(self, transaction: Interactive, xid: str) -> None:
        self.xid = xid
        self._transaction = transaction
        self._lock = threading.Lock()
        self._count = 0
        self._names: set[str] = set()
        self._under_way: set[str] = set()
        self._done: list[str] = []
        self._ending: TransactionError | None = None

    def step(
        self, participant: str, payload: Any, members: Mapping[str, Any], kind: Any, given: str | None
    ) -> Coroutine[Any, Any, Any]:
        """Names the step at once, and returns the coroutine that performs it."""
        with self._lock:
            if given and (given.isdecimal() or given in self._names):
                self.stop(SagaStopped(self.xid, f"the step name {given} is a number, or is used twice"))
            name = given or str(self._count + 1)
            step = codec.encode({"name": name, "participant": participant, "payload": payload, **members})
            self._count += not given
            self._names.add(name)
            self._under_way.add(name)
        return self._perform(name, f"step {name} ({participant})", step, kind, "result" in members)

    def stop(self, ending: TransactionError) -> NoReturn:
        """Unwinds the function. The first ending counts."""
        self._ending = self._ending or ending
        raise _Stop(str(self._ending))

    async def finish(self, function: Callable[[], Coroutine[Any, Any, T]]) -> T:
        """Runs the function, and then decides the saga."""
        try:
            result = await function()
        except BaseException as error:
            ending, leaves = self._close(), _leaves(error)
            if not all(isinstance(one, Refused | _Stop) for one in leaves):
                raise
            if ending:
                raise ending from None
            if not all(isinstance(one, Refused) for one in leaves):  # an outer saga has stopped
                raise
            first = cast("Refused", leaves[0])
            self._require_decision(await self._transaction.abort(str(first)), "aborted")
            is_conflict = isinstance(first, Conflict)
            raise Aborted(self.xid, str(first), is_conflict, code=first.code, details=first.details) from first
        if ending := self._close():
            raise ending
        response = await self._transaction.commit(self._done)
        if aborted := await self._aborted(response):
            raise aborted
        self._require_decision(response, "committed")
        return result

    async def _perform(self, name: str, title: str, step: str, kind: Any, asks: bool) -> Any:
        if self._ending:
            self.stop(self._ending)
        try:
            response = await self._transaction.step(step)
            phase = response.body["phase"] if response.is_success else None
            if phase not in (*DONE, "refused"):
                why = (
                    f"is {phase}"
                    if phase
                    else f"{'is rejected' if response.status else 'got no answer'}: {response.detail}"
                )
                stopped = SagaStopped(self.xid, f"{title} {why}")
                self.stop(await self._aborted(response) or outages.after(response.status, response.code, stopped))
        except BaseException:
            self._ending = self._ending or SagaStopped(self.xid, f"{title} was interrupted")
            raise
        with self._lock:
            self._under_way.remove(name)
            if phase == "refused":
                reason = response.body.get("last_error") or f"{title} was refused"
                code, details = response.body.get("refusal_code"), numbers.for_types(response.body.get("details"))
                raise (Conflict if reason.startswith(CONFLICT_MARK) else Refused)(reason, code=code, details=details)
            if asks and "result" not in response.body:
                self.stop(SagaStopped(self.xid, f"the answer for {title} lacks the result"))
            self._done.append(name)
        return codec.decode(response.body.get("result"), kind, f"the result of {title}")

    def _close(self) -> TransactionError | None:
        """Stops later steps. Returns what keeps the run from deciding."""
        with self._lock:
            ending, self._ending = self._ending, SagaStopped(self.xid, "the function has ended")
            if ending is None and self._under_way:
                return SagaStopped(self.xid, f"step {min(self._under_way)} is still under way: wait for each step")
            return ending

    async def _aborted(self, response: Response) -> Aborted | None:
        if response.status in (200, 409) and "outcome" not in response.body:
            response = await self._transaction.read()
        status = read_status(self.xid, response.body)
        return status._error() if status.outcome == "aborted" else None

    def _require_decision(self, response: Response, outcome: str) -> None:
        if response.is_success and response.body["outcome"] == outcome:
            return
        if response.is_success or response.code in ("steps-differ", "already-decided"):
            raise SagaStopped(self.xid, f"this run differs from the saga's record: {response.detail}")
        raise OutcomeUnknown(self.xid, f"the outcome of {self.xid} is unknown: {response.detail}")


class _Saga:
    def __init__(self, this_run: _Run, started: datetime.datetime) -> None:
        self.xid = this_run.xid
        self.started = started
        self._run = this_run

    def stop(self, reason: str) -> NoReturn:
        """Ends this run without a decision, whatever the function catches. `saga()` then raises SagaStopped."""
        self._run.stop(SagaStopped(self.xid, reason))


class Saga(_Saga):
    """What the function of `Client.saga` gets. `xid` and the datetime `started` are the same in each run.

    A run that stops unwinds the function with a BaseException. After that it can neither take steps nor commit.
    """

    @overload
    def step(self, participant: str, payload: Any, *, compensation: Any, name: str | None = None) -> Any: ...

    @overload
    def step(
        self, participant: str, payload: Any, *, compensation: Any, name: str | None = None, result_type: type[T]
    ) -> T: ...

    def step(
        self, participant: str, payload: Any, *, compensation: Any, name: str | None = None, result_type: Any = Any
    ) -> Any:
        """Performs a step, unless an earlier run has, and returns its result. Raises Refused.

        `compensation` is SAME_PAYLOAD, another payload for the undo, or None if there is nothing to undo. Raises
        ValueError if the result does not fit `result_type`. Steps whose order can change need a unique `name`.
        """
        return run(self._run.step(participant, payload, _undone_with(compensation), result_type, name))

    @overload
    def hold(self, participant: str, payload: Any, *, name: str | None = None) -> None: ...

    @overload
    def hold(self, participant: str, payload: Any, *, name: str | None = None, result_type: type[T]) -> T: ...

    def hold(self, participant: str, payload: Any, *, name: str | None = None, result_type: Any = None) -> Any:
        """Prepares or reserves work, which then commits or aborts with the saga. Raises Refused.

        With `result_type` it asks for the work's result, and returns it as `step` does.
        """
        return run(self._run.step(participant, payload, _held(result_type), result_type or Any, name))


class AsyncSaga(_Saga):
    """What the function of `AsyncClient.saga` gets. A step is named when it is called, not when it is awaited."""

    @overload
    def step(
        self, participant: str, payload: Any, *, compensation: Any, name: str | None = None
    ) -> Coroutine[Any, Any, Any]: ...

    @overload
    def step(
        self, participant: str, payload: Any, *, compensation: Any, name: str | None = None, result_type: type[T]
    ) -> Coroutine[Any, Any, T]: ...

    def step(
        self, participant: str, payload: Any, *, compensation: Any, name: str | None = None, result_type: Any = Any
    ) -> Any:
        """Performs a step as `Saga.step` does. Cancelling it stops the run."""
        return self._run.step(participant, payload, _undone_with(compensation), result_type, name)

    @overload
    def hold(self, participant: str, payload: Any, *, name: str | None = None) -> Coroutine[Any, Any, None]: ...

    @overload
    def hold(
        self, participant: str, payload: Any, *, name: str | None = None, result_type: type[T]
    ) -> Coroutine[Any, Any, T]: ...

    def hold(self, participant: str, payload: Any, *, name: str | None = None, result_type: Any = None) -> Any:
        """Prepares or reserves work as `Saga.hold` does."""
        return self._run.step(participant, payload, _held(result_type), result_type or Any, name)


async def run_saga(
    exchange: Exchange,
    kind: type[_Saga],
    xid: str,
    function: Callable[[Any], Any],
    timeout: float | None,
    metadata: Mapping[str, str] | None,
) -> Any:
    """Opens the saga, and runs the function once with an object of this kind."""
    check_xid(xid)
    exchange._check_new(xid)
    transaction = Interactive(exchange, xid)
    with tracing.span("run saga", {"concordat.xid": xid}):
        opened = await transaction.open(timeout, metadata)
        if not opened.is_success:
            raise outages.after(opened.status, opened.code, NotBegun(xid, opened.detail))
        result_of(read_status(xid, opened.body))  # raises Aborted
        this_run = _Run(transaction, xid)
        saga = kind(this_run, datetime.datetime.fromisoformat(opened.body["created_at"]))
        try:
            return await this_run.finish(lambda: call_function(function, saga, kind is AsyncSaga))
        except SagaStopped as error:
            if error.xid == xid and opened.body.get("outcome") == "committed" and not opened.body.get("branches"):
                raise AlreadyCommitted(xid, "the saga is already committed, and its results are forgotten") from None
            raise


def _held(result_type: Any) -> dict[str, Any]:
    return {"hold": True, "result": True} if result_type else {"hold": True}


def _undone_with(compensation: Any) -> dict[str, Any]:
    if compensation is None:
        return {"compensation": None}
    return {"compensation": {} if compensation is SAME_PAYLOAD else {"payload": compensation}}


def _leaves(error: BaseException) -> list[BaseException]:
    """A task group wraps the errors of parallel steps."""
    if isinstance(error, BaseExceptionGroup):
        return [leaf for one in error.exceptions for leaf in _leaves(one)]
    return [error]
