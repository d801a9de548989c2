"""What a function knows about its branch, and what it can do with it."""

from __future__ import annotations

import contextlib
import contextvars
import functools
import inspect
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Iterable, Iterator, Mapping
from typing import Any, TypeVar
from uuid import UUID

from concordat_sdk._internal.events.outbox import Event, write_all
from concordat_sdk._internal.inner.blocks import inner_block
from concordat_sdk._internal.inner.statements import checked_level
from concordat_sdk._internal.inner.transactions import InnerTransactions
from concordat_sdk._internal.inner.work_state import WorkState
from concordat_sdk._internal.participant.contexts import in_present_context
from concordat_sdk._internal.shared import numbers
from concordat_sdk._internal.shared.calls import Call
from concordat_sdk._internal.shared.concurrency import Blocking, run
from concordat_sdk._internal.shared.stores.database import Database
from concordat_sdk.errors import WorkEnded

Hook = TypeVar("Hook", bound=Callable[[], object])
Statement = Callable[[Any], Coroutine[Any, Any, Any]]  # it gets the transaction
_current: contextvars.ContextVar[Branch | None] = contextvars.ContextVar("concordat_branch", default=None)


def current_branch() -> Branch:
    """Returns the branch whose function is running. Raises LookupError elsewhere."""
    branch = _current.get()
    if branch is None:
        raise LookupError("current_branch() works only in the function of a participant, or in joined work")
    return branch


class Branch:
    """The part of a transaction that this service performs.

    xid, branch: the transaction and the number of the branch. Together they make a key for idempotent calls. Joined
        work gets its number after it has ended, and has -1 until then.
    is_joined: whether the work is that of a joined request, or of `transaction()`.
    participant: the name under which the service was called.
    is_step: whether the call belongs to a saga.
    is_undo: whether the function undoes a step.
    results: the results of the steps that this step `uses`, by their names.
    metadata: the transaction's value for each key that the service declares, or None. It is empty in joined work.
    """

    def __init__(self, call: Call, state: BranchState) -> None:
        self.xid = call.xid
        self.branch = call.branch
        self.participant = call.participant
        self.is_joined = call.branch < 0
        self.is_step = "concordat-results" in call.headers
        self.is_undo = call.is_undo
        has_results = self.is_step and isinstance(call.payload, dict) and call.payload.keys() == {"payload", "results"}
        self.results: dict[str, Any] = numbers.for_types(call.payload["results"]) if has_results else {}
        self.metadata: dict[str, str | None] = {}
        self._headers = call.headers
        self._state = state

    def header(self, name: str) -> str | None:
        """Returns a header of the coordinator's call, or None. Confirm and release get the prepare's mapped headers."""
        return self._headers.get(name.lower())

    def publish(
        self,
        topic: str,
        payload: Any,
        *,
        key: object = None,
        type: str = "",
        headers: Mapping[str, str] | None = None,
        id: UUID | str | None = None,
        max_payload_bytes: int | None = None,
    ) -> Any:
        """Writes an event that is published if the branch commits. Raises WorkEnded after the function.

        `Events` and its `publish` describe the arguments. The event carries the trace context.
        A blocking service gets the event's id. An asynchronous service gets an awaitable for the id. If it does not
        await it, the event is written after the function.
        """
        event = Event(topic, payload, key, type, headers, id, call=self._headers)
        event.check(max_payload_bytes)
        return self._state.send(functools.partial(event.write_in_branch, self._state.database))

    def publish_all(self, events: Iterable[Mapping[str, Any]], *, max_payload_bytes: int | None = None) -> Any:
        """Does the same as `publish` for each event in turn, but needs few statements. Returns the list of their ids.

        An event is a dict with `topic` and `payload`. It may have `key`, `type`, `headers` and `id`. If one event is
        invalid, none is written.
        """
        checked = [Event(**event, call=self._headers) for event in events]
        for event in checked:
            event.check(max_payload_bytes)
        return self._state.send(functools.partial(write_all, checked, self._state.database))

    def fence(self, lock: str, token: int) -> Any:
        """Fails the work with SQLSTATE LK409 if the database has seen a newer token of the lock. Call it before writes.

        A newer holder's fence waits until this branch has ended. An asynchronous service gets an awaitable. If it does
        not await it, the token is compared after the function.
        """
        state = self._state
        return state.send(functools.partial(state.database._fence, lock=lock, token=token, work=state._work))

    def transaction(self, *, isolation: str | None = None) -> Any:
        """Returns a block, for `with` or `async with`, that is an inner transaction of the branch. It gets a handle.

        Its end restores local settings and runs deferred constraints, as a COMMIT does. In a handler or a caller's
        block, a violated one waits for the prepare. After an error a function may go on without the block's writes,
        but joined work fails. Raises WorkEnded after the function.
        """
        self._state.require_open()
        self._state._is_used = True
        block = self._block(checked_level(isolation))
        return block if self._state.database.store.is_async else Blocking(block)

    @contextlib.asynccontextmanager
    async def _block(self, level: str | None) -> AsyncIterator[Any]:
        state = self._state
        try:
            async with inner_block(state._work, state.database.store, state.handle, level, admits_guests=True) as tx:
                yield tx
        except Exception as error:
            if self.is_joined or state._work.inner is None:
                state._work.fail(error, is_rollback=True)
            raise

    def after_commit(self, hook: Hook) -> Hook:
        """Registers `hook()` to run once after the branch has committed, and returns it. Its errors are logged.

        In an asynchronous service it may be a coroutine function. Raises WorkEnded after the function.
        """
        self._state.add_hook("committed", hook)
        return hook

    def after_abort(self, hook: Hook) -> Hook:
        """Registers `hook()` to run once after the work was rolled back, and returns it. See `after_commit`."""
        self._state.add_hook("aborted", hook)
        return hook

    def after_outcome(self, hook: Callable[[bool], object], *, is_needed: bool = False) -> None:
        """Registers `hook(is_committed)` for a store's own clean-up.

        Joined work that has written nothing takes no step for this hook and drops it, unless it `is_needed`.
        """
        self._state.add_hook("committed", lambda: hook(True), is_needed)
        self._state.add_hook("aborted", lambda: hook(False), is_needed)


class _Queued:
    """A statement of an asynchronous service. It is sent when it is awaited for the first time."""

    def __init__(self, state: BranchState, statement: Statement) -> None:
        self._state = state
        self.statement = statement
        self.result: Any = None

    def __await__(self) -> Generator[Any, None, Any]:
        if self in self._state.unwritten:
            self._state.require_open()
            yield from self._state.write_remaining(self._state.handle, self).__await__()
        return self.result


class BranchState:
    """The package's side of a `Branch`: its hooks, its events and the handle of its transaction."""

    def __init__(self, call: Call, database: Database) -> None:
        self.branch = Branch(call, self)
        self.hooks: dict[str, list[Callable[[], object]]] = {"committed": [], "aborted": []}
        self.context = contextvars.copy_context()  # for the hooks
        self.needs_outcome = False  # the application has registered a hook
        self._is_used = False  # the application has run SQL through the Branch
        self.hook_job: Any = None
        self.unwritten: list[_Queued] = []
        self.handle: Any = None
        self.database = database
        self._is_open = False
        self._ended_key: tuple[str, int] | None = None
        self._work = WorkState(database._doubts)
        self._inner: InnerTransactions  # for the store's guard

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Makes this the current branch."""
        token, self._is_open = _current.set(self.branch), True
        try:
            yield
        finally:
            self._is_open, self.handle = False, None
            _current.reset(token)

    @contextlib.asynccontextmanager
    async def _guarding(self, tx: Any, inner: InnerTransactions | None) -> AsyncIterator[Any]:
        """Surrounds the work, and yields its handle. The caller raises `_work.failure` afterwards."""
        if inner is not None:
            self._inner = self._work.inner = inner
        with self.running(), self._work.running():
            async with self.database.store.guard(tx, self.branch) as self.handle:
                if inner is not None and not inner.is_lent:
                    self._work.inner = None
                yield self.handle
        if inner is not None and inner.is_lent:
            await inner.close()

    def _forget_function(self) -> None:
        """Frees what only a running function needs. Its cycles would wait for the garbage collector."""
        self._work.inner = None
        vars(self).pop("_inner", None)
        self._ended_key = self._key
        del self.branch

    @property
    def _key(self) -> tuple[str, int]:
        return self._ended_key or (self.branch.xid, self.branch.branch)

    def require_open(self) -> None:
        """Raises WorkEnded after the function."""
        if not self._is_open:
            raise WorkEnded("the function of this branch has ended")

    def add_hook(self, outcome: str, hook: Callable[[], object], is_needed: bool = True) -> None:
        """Keeps a hook for an outcome."""
        self.require_open()
        if not callable(hook) or (inspect.iscoroutinefunction(hook) and not self.database.store.is_async):
            raise TypeError("a hook must be a function without arguments, and `async def` only in AsyncParticipants")
        store = self.database.store
        self.hooks[outcome].append(in_present_context(store._bind_hook(hook), self.context, store.is_async))
        self.needs_outcome |= is_needed

    def send(self, statement: Statement) -> Any:
        """Runs a statement, or queues it in an asynchronous service."""
        self.require_open()
        self._is_used = True
        if not self.database.store.is_async:
            return run(statement(self.handle))
        self.unwritten.append(_Queued(self, statement))
        return self.unwritten[-1]

    async def write_remaining(self, tx: Any, last: _Queued | None = None) -> None:
        """Runs the queued statements in their order, up to `last`."""
        while last in self.unwritten if last else self.unwritten:
            queued = self.unwritten.pop(0)
            queued.result = await queued.statement(tx)
