"""The share of one service in a joined transaction. Callers and callees run the same steps."""

from __future__ import annotations

import contextlib
import functools
import logging
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import Any

from concordat_sdk import errors
from concordat_sdk._internal.inner.messages import UNUSED
from concordat_sdk._internal.inner.server import AlreadyJoined
from concordat_sdk._internal.inner.statements import OPAQUE
from concordat_sdk._internal.inner.transactions import InnerTransactions
from concordat_sdk._internal.joining.commit_wait import CommitWait
from concordat_sdk._internal.joining.instance import Instance
from concordat_sdk._internal.participant.branch import BranchState
from concordat_sdk._internal.participant.places import Ticket
from concordat_sdk._internal.participant.runtime import Runtime
from concordat_sdk._internal.participant.work import RollBack
from concordat_sdk._internal.recovery.recovery import Recovery
from concordat_sdk._internal.shared import codec, metrics, outages, tickets, tracing
from concordat_sdk._internal.shared.calls import Call, member, read_call
from concordat_sdk._internal.shared.concurrency import uninterrupted
from concordat_sdk._internal.shared.coordinators.exchange import HOLD_SECONDS
from concordat_sdk._internal.shared.coordinators.interactive import Interactive
from concordat_sdk._internal.shared.coordinators.scope import CannotPrepare, PartFailed, Scope
from concordat_sdk._internal.shared.http_calls import Response
from concordat_sdk._internal.shared.stores.database import Attempt

log = logging.getLogger("concordat")

STAY_OPEN = "carry-vote, stay-open"
REPORT_SECONDS = 2
LONGEST_IDLE_MS = 2**31 - 1
PLACE_SECONDS = 5
HOOK_SECONDS = 3  # that a caller waits for its hooks
MAX_ENDPOINT_BYTES = 200
ALREADY_JOINED = (
    "already takes part in this transaction: set its option instance_url, or make one call that writes, after all reads"
)
NO_VOTE = "a vote needs a free thread of the server, and /v1/branches at the service's url"
_NOTIFIED = ": publish an event, or send NOTIFY in a commit hook"
_UNSEEN_WRITE = (
    "an independent request of this transaction has written here, and this request cannot see its rows: "
    "return what the caller needs from that request"
)


@dataclass(frozen=True)
class Entry:
    """How a service enters a transaction. `access` is write, read or independent."""

    xid: str
    endpoint: str
    access: str = "write"
    callers: Sequence[str] = ()
    headers: Mapping[str, str] = field(default_factory=dict)
    isolation: str | None = None
    is_caller: bool = False
    _tickets: tickets.Tickets | None = None  # None if the caller knows no open parts
    _is_reachable: bool = True  # instance_url leads to this process alone
    _is_second: bool = False  # a block on a second database, in the process of the enclosing work


class Part:
    """The part of a service without a database. It only collects the receipts of its calls."""

    always_takes_step = False  # even if its work has written nothing
    must_be_used = False  # the endpoint may have written, and has reported a success

    def __init__(self, entry: Entry, name: str | None) -> None:
        self.scope = Scope(entry.xid, [*entry.callers, name] if name else entry.callers, entry.headers)
        self.scope._entry, self.scope._tickets = entry, entry._tickets
        self._open_before = set(entry._tickets.counts() if entry._tickets else ())

    @contextlib.asynccontextmanager
    async def running(self) -> AsyncIterator[Any]:
        """Surrounds the work. Errors of the work pass unchanged, and all others become PartFailed."""
        with self.scope.running():
            yield self.scope.xid
        self.scope.require_success()

    async def follow_outcome(self) -> None:
        """Lets the hooks of a caller run before it goes on."""

    async def _has_no_effect(self) -> bool:
        """Tells whether the work could end now without a new step. The part must roll back afterwards."""
        scope = self.scope
        return (
            scope._work.has_only_rolled_back and self._open_before.issuperset(scope.receipts) and not scope._under_way
        )

    def _goes_on_after_404(self) -> bool:
        """Tells whether a read that has found nothing is a success of this part."""
        return False

    def _may_lead_to_login(self) -> bool:
        """Tells whether a redirect would get a receipt although the request may have done nothing."""
        return self.always_takes_step


class DatabasePart(Part):
    """A part whose work runs in a local transaction, which becomes a prepared branch if it has written."""

    _attempt: Attempt
    _place_ticket: Ticket
    _instance: Instance | None = None
    _opened: OpenPart | None = None

    def __init__(self, entry: Entry, name: str, runtime: Runtime, transaction: Interactive) -> None:
        super().__init__(entry, name)
        self._entry = entry
        self._name = name
        self._runtime = runtime
        self._database = runtime.database
        self._transaction = transaction
        call = Call("prepare", entry.xid, -1, {"participant": name}, headers=entry.headers)
        self._state = BranchState(call, runtime.database)
        self.scope._work = self._state._work
        self.scope._await_commit = CommitWait(entry.xid, transaction._exchange, runtime)
        self._inner: InnerTransactions | None = None
        self._carried: dict[str, str] | None = None  # the PREPARE that came with the step
        self._receipt = runtime._open_parts.new_id()
        self._has_begun = False
        self._is_prepared = False
        self._may_commit = False  # the caller has the receipt, and the prepare has been sent

    @contextlib.asynccontextmanager
    async def running(self) -> AsyncIterator[Any]:
        """Surrounds the work, and yields the store's handle. It ends after the vote, unless the part stays open."""
        failure: BaseException | None = None
        try:
            async with self._connection() as tx, self._work(tx) as handle:
                try:
                    yield handle
                except BaseException as error:
                    failure = error
                    raise
        except Exception as error:  # noqa: BLE001 - it is raised below, without a changed context
            failure = failure or self._explain(error)
        if failure is not None:
            raise failure

    async def follow_outcome(self) -> None:
        """Waits briefly for the hooks. The decision may have gone to another process."""
        branches, key = self._runtime.branches, (self._entry.xid, self._state.branch.branch)
        if branches.is_kept(*key):
            with contextlib.suppress(Exception):  # recovery asks again
                if branches.is_stopping and not self._is_rehearsed:  # recovery may have ended, and the port be closed
                    await Recovery(self._runtime, serves=False)._end_parts([key], at_any_age=True)
                for ended in await self._database.outcomes([key]):
                    branches.settle(*key, ended["outcome"])
        if self._state.hook_job is not None:
            await self._runtime.scheduler.wait_for_all([self._state.hook_job], HOOK_SECONDS)

    @contextlib.asynccontextmanager
    async def _connection(self) -> AsyncIterator[Any]:
        """Yields the store's transaction. Afterwards it takes the step, if the work needs one."""
        with self._admitted():
            async with contextlib.AsyncExitStack() as held:
                await held.enter_async_context(self._place())
                yield (tx := await held.enter_async_context(self._local_transaction()))
                if await self._needs_step():
                    await self._take_step(held, tx)
            if self._opened is None and self._is_prepared:
                await self._wait_for_vote()

    @contextlib.contextmanager
    def _admitted(self) -> Iterator[None]:
        """Limits the parts, because each of them holds a thread of a blocking server until its vote."""
        if not self._runtime.parts.acquire(blocking=False):
            raise self._busy("max_parts")
        try:
            yield
        finally:
            self._runtime.parts.release()

    @contextlib.asynccontextmanager
    async def _place(self) -> AsyncIterator[None]:
        branches = self._runtime.branches
        is_local = self._entry.is_caller or self._entry._is_second
        ticket = await branches._places.take(self._entry.xid, PLACE_SECONDS, is_local=is_local)
        if ticket is None:
            raise self._busy("max_prepares" + ": open parts have all places" * branches._places.are_all_open)
        self._place_ticket = ticket
        try:
            yield
        except BaseException:
            if self._may_commit and not self._is_prepared:  # the prepare may only have lost its answer
                self._keep()
            elif not self._is_prepared:
                branches.start_hooks(self._state, "aborted")
            raise
        finally:
            branches._places.leave(ticket)
            self._database.store.release_thread()

    def _busy(self, option: str) -> PartFailed:
        is_stopping = self._runtime.branches.is_stopping
        self._runtime.metrics.record(metrics.NOT_DONE, "later" if is_stopping else "overloaded")
        return PartFailed("unavailable", f"{self._name} is {'stopping' if is_stopping else f'busy ({option})'}")

    @contextlib.asynccontextmanager
    async def _local_transaction(self) -> AsyncIterator[Any]:
        """Always ends with a rollback. The first error counts, because a store may swallow or replace it."""
        self._attempt = await self._database.attempt()
        if refusal := self._attempt.info.refusal:
            raise CannotPrepare(refusal)
        first: BaseException | None = None
        try:
            async with self._attempt.transaction() as tx:
                try:
                    yield tx
                    raise RollBack
                except BaseException as error:
                    first = error
                    if self._inner and not self._is_prepared:
                        with contextlib.suppress(Exception):  # the store's rollback then fails too
                            await self._inner.server.restore_session()
                    raise
        except Exception:
            if first is None:
                raise
        if first is not None and not isinstance(first, RollBack):
            raise first

    @contextlib.asynccontextmanager
    async def _work(self, tx: Any) -> AsyncIterator[Any]:
        store, state, scope = self._database.store, self._state, self.scope
        await self._join(tx)
        with scope.running():
            async with state._guarding(tx, self._inner) as handle:
                scope.owner, scope.handle, scope.is_handle_used = store, handle, store.is_ambient
                if state._work.inner is None:
                    await self._work_unseen()
                yield handle
                if store.is_async and state._work.inner:
                    await state._work.inner.wait_for_tasks()
        if isinstance(state._work.failure, AlreadyJoined):
            raise state._work.failure
        scope.require_success()
        if self.must_be_used and not (
            scope.is_handle_used or scope._has_called or state._is_used or state.needs_outcome
        ):
            state._work.doubt("bypass", UNUSED, place=self._entry.endpoint)
        if state.unwritten and state._work.inner:
            await state._work.inner.hold_for_writes()
        await state.write_remaining(tx)

    async def _join(self, tx: Any) -> None:
        entry, work = self._entry, self._state._work
        if not (self._database.store.has_guard or entry.isolation):
            self._has_begun = await self._attempt.join(entry.xid, self._name, entry.access)
        elif server := await self._attempt._open_part(entry.xid, self._name, entry.access):
            self._has_begun, self._inner = True, self._database._inner(server, work)
            self._inner.has_handle, server.may_stay_open = entry.is_caller, self._may_stay_open
            if server.may_stay_open and self._database.store.optional("_has_begin_listener", tx):
                if server.is_mysql:
                    server.hides_setting = True
                else:  # What it has set would outlive this request. It runs again for each transaction of the work.
                    await server.restart(await server.level(), commits=False)
            if server.misses_write:
                work.doubt("unseen-write", _UNSEEN_WRITE, place=entry.endpoint)
            if entry.is_caller or entry.isolation:
                await self._inner.make_whole(entry.isolation)
        if not self._has_begun:
            raise AlreadyJoined

    async def _work_unseen(self) -> None:
        """Precedes the work of a store that reports no statements."""
        self.always_takes_step = self._entry.access != "read" and not self._database.sees_writes
        if self._inner and not self._database.sees_writes:
            self._inner.has_written = self.always_takes_step
            await self._inner.server.observe(self._inner.root, OPAQUE, is_asked=True)

    async def _needs_step(self) -> bool:
        entry, has_hooks = self._entry, self._state.needs_outcome
        if self._inner is None:
            return await self._attempt.end_joined(entry.xid, has_hooks)
        return await self._attempt._end_part(entry.xid, self._inner, entry.access, has_hooks)

    async def _has_no_effect(self) -> bool:
        if not await super()._has_no_effect() or self._state.needs_outcome or self._state.unwritten:
            return False
        with contextlib.suppress(Exception):  # the handler's own response goes out
            if inner := self._state._work.inner:
                await inner.close()
            return self._state._work.has_only_rolled_back and not await self._needs_step()
        return False

    @property
    def _may_stay_open(self) -> bool:
        entry = self._entry
        is_wanted = entry._tickets is not None and not entry.is_caller and entry._is_reachable
        if not (is_wanted and self._instance and self._instance.option):
            return False
        if hook := self._database.store._borrowing_hook():
            _warn_of_hook(self._name, hook)
        return not hook

    @property
    def _is_rehearsed(self) -> bool:
        return self._transaction._exchange is not self._runtime.exchange(self._entry.xid)

    async def _take_step(self, held: contextlib.AsyncExitStack, tx: Any) -> None:
        """The transaction of a store that does not lend its connection may belong to this thread, so it prepares."""
        has_lock = self._entry.access != "read" or self._attempt._holds_rows
        stays_open = self._may_stay_open and has_lock and self._state._work.inner is not None
        step = await self._send_step(waits=False, prefer=STAY_OPEN if stays_open else "carry-vote")
        if stays_open and self._instance and "part" in step:
            self._state.branch.branch = step["branch"]
            self._opened = OpenPart(self, self._instance, held, tx, step["part"]["remaining_ms"])
            await self._opened.begin()
        else:
            await self._prepare(step)

    async def _prepare(self, step: dict[str, Any]) -> None:
        branch = self._state.branch.branch = step["branch"]
        self._carried = step.get("prepare")
        if not await self._attempt.claim_joined(self._entry.xid, branch):
            raise PartFailed("transaction-closed", "the transaction is aborted")
        self._may_commit = self._opened is not None
        await self._attempt.prepare()
        self._is_prepared = True
        self._keep()

    def _keep(self) -> None:
        """Leaves the hooks to the outcome in the database."""
        self._runtime.branches.keep(self._state)
        if not self._is_rehearsed:  # no coordinator knows a rehearsal
            self._runtime.branches._await_decision(self._entry.xid, self._state.branch.branch)

    def _awaits_decision(self) -> bool:
        is_open = self._opened is not None and not self._opened.is_closed
        return is_open or self._runtime.branches.is_kept(self._entry.xid, self._state.branch.branch)

    async def _carry_vote(self) -> str | None:
        """Serves the PREPARE that came with the step. Returns the preference that reports a yes."""
        if not self._carried:
            return None
        identity, path = self._database._identity, f"/{self._entry.xid}/{self._state.branch.branch}/prepare"
        try:
            call, database = read_call("POST", path, {}, self._carried["body"].encode()), self._carried["database"]
            if not isinstance(call, Call) or not call.is_vote:
                return None
            if not identity.accepts(database) and await identity.rejection(database):
                return None
            return (
                self._carried["prefer"] if member(await self._runtime.protocol.answer(call), "vote") == "yes" else None
            )
        except Exception as error:  # noqa: BLE001 - the leader then asks for the vote
            log.info("%s carries no vote: %s", self._entry.xid, errors.describe(error))
            return None

    async def _wait_for_vote(self) -> None:
        step = await self._send_step(waits=True, prefer=await self._carry_vote())
        if step["phase"] != "prepared":
            why = step.get("last_error") or NO_VOTE
            raise PartFailed("transaction-closed", f"the step of {self._name} is {step['phase']}: {why}")
        self.scope._confirm([self._receipt], ())

    def _step(self, **members: object) -> str:
        endpoint = self._entry.endpoint.encode(errors="replace")[:MAX_ENDPOINT_BYTES].decode(errors="ignore")
        joined = {"callers": self._entry.callers, "endpoint": endpoint}
        if self._entry.is_caller and (counts := self._entry._tickets and self._entry._tickets.counts()):
            members["counts"] = counts
        return codec.encode({"name": self._receipt, "participant": self._name, "joined": joined, **members})

    async def _send_step(self, waits: bool, prefer: str | None) -> dict[str, Any]:
        response = await self._transaction.step(self._step(), waits, tracing.trace_headers(self._entry.headers), prefer)
        if response.is_success:
            return response.body
        if response.status in (404, 409) and response.code != "participant-paused":
            failure = PartFailed("transaction-closed", response.detail + (f" ({NO_VOTE})" if waits else ""))
        else:
            detail = f"the coordinators have not taken the step of {self._name}: {response.detail}"
            failure = PartFailed("unavailable", detail)
        raise outages.after(response.status, response.code, failure)

    def _explain(self, error: Exception) -> PartFailed:
        if isinstance(error, PartFailed):
            return error
        if isinstance(error, AlreadyJoined):
            return PartFailed("already-joined", f"{self._name} {ALREADY_JOINED}")
        if isinstance(error, errors.Doubt):
            return PartFailed("part-failed", str(error))
        has_no_session = not self._has_begun or self._attempt.is_broken
        is_unavailable = has_no_session or errors.is_unavailable(error) or self._database.store.is_lost(error)
        remedy = _NOTIFIED if self._inner and self._inner.has_notified and errors.sqlstate(error) == "0A000" else ""
        failure = PartFailed("unavailable" if is_unavailable else "part-failed", errors.describe(error) + remedy)
        failure.__cause__ = error
        return failure


@functools.cache
def _warn_of_hook(name: str, hook: str) -> None:
    log.warning(
        "a transaction can write at %s only once in spite of instance_url, because a further request would keep the "
        "tenant or role that the first one got from %s. Set those in each transaction instead",
        name,
        hook,
    )


class OpenPart:
    """Owns the place and the local transaction, which are in `held`. Any thread may call it.

    One user has the connection at a time: a request, or the first call that closes an idle part. If the part is closed
    during a request, that request rolls it back. It is created during its first request.
    """

    def __init__(
        self, first: DatabasePart, instance: Instance, held: contextlib.AsyncExitStack, tx: Any, remaining_ms: int
    ) -> None:
        self.first = first
        self.xid = first._entry.xid
        self.inner = first._inner  # of the latest request
        self.is_closed = False
        self._instance = instance
        self._store = first._database.store
        self._parts = first._runtime._open_parts
        self._lend: Callable[[], AbstractContextManager[Any]]
        self._lend = self._store.optional("_keep_open", tx) or (lambda: contextlib.nullcontext(tx))
        self._held = held.pop_all()
        self._deadline = time.monotonic() + remaining_ms / 1000
        self._lock = threading.RLock()  # a signal handler may call stop()
        self._requests = 1
        self._is_running = True

    async def begin(self) -> None:
        """Ends the first request. Raises as `turn` does."""
        async with self.turn(self.first.scope):
            self._parts.by_id[self.first._receipt] = self
            if self._parts.has_stopped:
                raise PartFailed("unavailable", f"{self.first._name} has stopped")
            self.first._runtime.branches._places.keep_open(self.first._place_ticket)
            if not self.first._is_rehearsed:
                self._parts.start(self._watch)

    def take_turn(self, count: int) -> None:
        """Raises PartFailed, and then leaves the part alone. Otherwise enter `turn` at once."""
        with self._lock:
            if self.is_closed:
                raise lost(self.first._name)
            if self._is_running or count != self._requests:
                why = "another request is running" if self._is_running else "another request has used this ticket"
                raise PartFailed("out-of-turn", f"{why}: call {self.first._name} one request at a time, each once")
            self._is_running, self._requests = True, self._requests + 1

    @contextlib.asynccontextmanager
    async def turn(self, scope: Scope) -> AsyncIterator[Any]:
        """Yields the store's transaction, and then gives the scope the new ticket. An error rolls the part back."""
        first = self.first
        try:
            with self._connection() as tx:
                yield tx
                remaining_ms = int((self._deadline - time.monotonic()) * 1000)
                await first._attempt._limit_idle_time(min(max(remaining_ms, 1), LONGEST_IDLE_MS))
            ticket = tickets.Ticket(first._name, first._receipt, self._requests, self._instance.url or "")
            ticket = self._instance.signed(self.xid, ticket)
            with self._lock:
                if self.is_closed:
                    raise PartFailed("transaction-closed", "the transaction has ended during this request")
                self._is_running = False
        except BaseException as error:
            await uninterrupted(self._fail(f"a request has failed ({_kind_of(error)})"), self._store.is_async)
            raise
        scope._confirm([first._receipt], [ticket])

    async def end(self, why: str | None) -> None:
        """Rolls the part back, now or after its request. With a reason it aborts the transaction."""
        with self._lock:
            was_closed, self.is_closed, is_idle = self.is_closed, True, not self._is_running
        if not was_closed:
            if is_idle:
                await self._roll_back()
            await self._report(why)

    async def close(self, count: int, step: dict[str, Any]) -> None:
        """Prepares and votes, if the caller has seen all requests."""
        with self._lock:
            if fits := not (self.is_closed or self._is_running) and count == self._requests:
                self.is_closed = True
        if not fits:
            await self.end(f"the caller has seen {count} of its requests, but it has begun {self._requests}")
            return
        try:
            async with self._ending():
                await self.first._prepare(step)
        except Exception as error:  # noqa: BLE001 - the leader tells the caller
            log.warning("%s: the open part cannot prepare: %s", self.xid, errors.describe(error))
            await self._report(f"the prepare has failed ({_kind_of(error)})")
            return
        with contextlib.suppress(PartFailed):  # the leader asks for the vote, or has decided
            await self.first._wait_for_vote()

    async def _watch(self) -> None:
        why: str | None = "its owner has stopped waiting for the commit"
        try:
            while not self.is_closed and (seconds := self._deadline - time.monotonic()) > 0:
                response = await self._repeat_step(HOLD_SECONDS, seconds, lambda: not self.is_closed)
                if not (response.is_success and "part" in response.body):
                    is_over = response.is_success or response.status in (0, 404, 409)
                    why = None if is_over else f"the coordinators have answered its step with {response.status}"
                    return
                if count := response.body["part"]["count"]:
                    await self.close(count, response.body)
            why = None
        except Exception:
            log.exception("%s: an open part fails", self.xid)
        finally:
            await self.end(why)

    async def _fail(self, why: str) -> None:
        with self._lock:
            was_closed, self.is_closed = self.is_closed, True
        await self._roll_back()
        await self._report(None if was_closed else why)

    async def _roll_back(self) -> None:
        with contextlib.suppress(Exception):  # the error is this one, which starts the abort hooks
            async with self._ending():
                raise lost(self.first._name)

    async def _report(self, why: str | None) -> None:
        if why:
            await self._repeat_step(0, REPORT_SECONDS, lambda: True, failure=why)

    async def _repeat_step(self, hold: int, seconds: float, is_wanted: Callable[[], bool], **members: str) -> Response:
        step = self.first._step(**members)
        return await self.first._transaction._repeat_step(step, STAY_OPEN, hold, seconds, is_wanted)

    @contextlib.asynccontextmanager
    async def _ending(self) -> AsyncIterator[None]:
        """Gives the connection and the place back after the block."""
        try:
            with self._connection():
                async with self._held:
                    yield
        finally:
            self._parts.by_id.pop(self.first._receipt, None)

    @contextlib.contextmanager
    def _connection(self) -> Iterator[Any]:
        with self._lend() as self.first._attempt._tx:
            yield self.first._attempt._tx


def lost(name: str) -> PartFailed:
    """Returns the error for a request that comes too late."""
    return PartFailed("part-lost", f"the work of this transaction at {name} is rolled back or prepared")


def _kind_of(error: BaseException) -> str:
    """Names an error without its message, which may have data of the application."""
    if isinstance(error, PartFailed):
        return error.code
    if isinstance(error, errors.Doubt):
        return str(error).partition(":")[0]
    return f"error {code}" if (code := errors.error_code(error)) else type(error).__name__.lstrip("_")[:100]
