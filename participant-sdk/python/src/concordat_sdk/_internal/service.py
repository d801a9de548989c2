"""What Participants and AsyncParticipants share: the functions, the start and the stop, and the checks of a call."""

from __future__ import annotations

import contextlib
import contextvars
import logging
import os
import threading
import time
import weakref
from collections.abc import AsyncIterator, Callable, Mapping
from dataclasses import replace
from typing import Any, Generic, TypeAlias, TypeVar

from concordat_sdk._internal.inner.blocks import set_level
from concordat_sdk._internal.inner.work_state import current_work
from concordat_sdk._internal.joining.instance import Instance
from concordat_sdk._internal.joining.member import NO_COORDINATORS, Member
from concordat_sdk._internal.mysql.inner import warn_of_level
from concordat_sdk._internal.participant import routes, secret
from concordat_sdk._internal.participant.admissions import Admission
from concordat_sdk._internal.participant.batches import INTERRUPTED, Batches, read_batch
from concordat_sdk._internal.participant.facts import FactsRequest
from concordat_sdk._internal.participant.functions import Function, Functions, Reservation
from concordat_sdk._internal.participant.registration import check_url
from concordat_sdk._internal.participant.runtime import Runtime
from concordat_sdk._internal.recovery.recovery import Recovery
from concordat_sdk._internal.shared import forks, metrics, schema_floor, tracing
from concordat_sdk._internal.shared.calls import Call, Reply, later, read_call, rejection
from concordat_sdk._internal.shared.coordinators.scope import current_scope
from concordat_sdk._internal.shared.stores.identity import HEADER
from concordat_sdk.errors import Unavailable, describe, error_code, sqlstate
from concordat_sdk.options import Settings
from concordat_sdk.store import Adapter, Tx

log = logging.getLogger("concordat")

Decorated = TypeVar("Decorated", bound=Callable[..., Any])
Incoming: TypeAlias = Call | list[Call | Reply] | Reply  # a call, a batch, or the rejection of either
NOT_DONE = {409: "refused", 500: "unknown", 503: "later"}
OUTER_TRANSACTION = "the work of a branch needs a transaction of its own, but this thread is inside another one"
HOOK_SECONDS = 60  # that a test waits for hooks

_services: weakref.WeakSet[Service[Any]] = weakref.WeakSet()
_fork_locks: dict[int, threading.Lock] = {}  # by process, because an inherited lock may be taken
_inherited: list[Runtime] = []  # closing their connections in a child would end the sessions of the parent


class Service(Generic[Tx]):
    """The base of both kinds of services. `metrics()` returns the service's metrics as Prometheus text.

    `reply_headers` has the headers to send with each reply of `serve`. They offer batches, and name the database.
    """

    def __init__(self, store: Adapter, settings: Settings) -> None:
        if not isinstance(settings.coordinators, str):  # start() rejects a string
            settings = replace(settings, coordinators=list(settings.coordinators))
        if settings.settings and store.is_mysql():
            raise ValueError("the option settings needs PostgreSQL: on MySQL use metadata")
        self.metrics = metrics.Metrics(metrics.SERVICE_SERIES)
        self.reply_headers = (
            {"Concordat-Batch": "requests", "Concordat-Batch-Prepares": "1"} if settings.batches else {}
        )
        self._outside_requests = contextvars.copy_context()  # each call of a batch gets a copy
        self._store = store
        self._settings = settings
        self._functions = Functions(joined=settings.name)
        self._member = Member(
            settings.name,
            store.is_async,
            lambda xid: self._runtime.exchange(xid),
            self._active_runtime,
            settings.groups,
        )
        self._member._locate(Instance(settings.instance_url, settings.secret_file, settings.url, settings.tls))
        if settings.name:
            store.enable_joining()
        self._was_started = False
        self._reset()
        self._process = os.getpid()
        _services.add(self)

    def _reset(self) -> None:
        self._runtime = Runtime(self._store, self._settings, self._functions, self.metrics)
        self._recovery: Recovery | None = None
        self._start_lock = threading.RLock()

    def _leave_parent(self) -> None:
        """Replaces what the child of a fork has inherited. uWSGI forks without running Python's hooks."""
        if (process := os.getpid()) == self._process:
            return
        with _fork_locks.setdefault(process, threading.Lock()):
            if process != self._process:
                _inherited.append(self._runtime)
                self.metrics.reset()
                self._reset()
                self._process = process

    def _check_url(self) -> None:
        check_url(self._settings.url, [url for urls in self._settings.nodes_by_group().values() for url in urls])

    def _active_runtime(self) -> Runtime:
        return self._runtime

    @contextlib.asynccontextmanager
    async def _local_transaction(self, level: str | None) -> AsyncIterator[Tx]:
        scope = current_scope()
        if scope and scope.owner is self._store and scope._is_outlived():
            await scope._await_commit()
            scope = None
        if scope:
            async with self._member._block(scope, level, admits_guests=False) as tx:
                yield tx
        else:
            async with self._store.transaction() as tx:
                await set_level(self._store, tx, level)
                yield tx

    async def _fence(self, tx: Tx, lock: str, token: int) -> None:
        await self._active_runtime().database._fence(tx, lock, token, current_work())

    def on(self, name: str) -> Callable[[Decorated], Decorated]:
        """Decorates the work of a participant: `function(tx, payload)`.

        The function runs in a transaction of the store, and must neither commit nor roll back. It may raise Refused,
        Conflict or TryLater. Its return value is the result of a saga's step, or of a branch that asks for it. A
        payload that is annotated with a dataclass or a Pydantic model is converted. Raises ValueError for a name that
        is taken, and TypeError if the function is `async def` in a blocking service or the reverse.
        """
        return self._decorator(self._functions.works, name)

    def undo(self, name: str) -> Callable[[Decorated], Decorated]:
        """Decorates the function that undoes a saga's step: `function(tx, payload, result)`.

        Without it the service refuses the undo. The rules and errors are those of `on`.
        """
        return self._decorator(self._functions.undoes, name)

    def reservation(
        self,
        name: str,
        *,
        reserve: Callable[..., Any],
        confirm: Callable[..., Any],
        release: Callable[..., Any],
        release_when_begun: bool = False,
    ) -> None:
        """Adds a participant that reserves, and later confirms or releases. Each function is `function(tx, payload)`.

        Each function commits at once, so no row stays locked. `confirm` and `release` are repeated until they succeed.
        With `release_when_begun`, `release` also runs after a `reserve` that failed or crashed. Raises as `on` does.
        """
        if name in (*self._functions.names(), self._settings.name):
            raise ValueError(f"{name} is there twice")
        by_operation = {"prepare": reserve, "commit": confirm, "abort": release}
        functions = {operation: Function(one, self._store.is_async) for operation, one in by_operation.items()}
        self._functions.reservations[name] = Reservation(functions, release_when_begun)

    def has_outer_transaction(self) -> bool:
        """Tells whether this thread is inside a transaction that the work would join, such as Django's `atomic`."""
        return self._store.has_outer_transaction()

    def _decorator(self, functions: dict[str, Function], name: str) -> Callable[[Decorated], Decorated]:
        def keep(function: Decorated) -> Decorated:
            checked = Function(function, self._store.is_async)
            if name in functions or (functions is self._functions.works and name in self._functions.reservations):
                raise ValueError(f"{name} is there twice")
            functions[name] = checked
            return function

        return keep

    def _start(self) -> bool:
        """Starts recovery. Returns False if it runs already."""
        self._leave_parent()
        with self._start_lock:
            if self._recovery is not None:
                return False
            self._check_url()
            recovery = Recovery(self._runtime)
            recovery.start()
            self._recovery, self._was_started, self._runtime.branches.is_stopping = recovery, True, False
            self._runtime._open_parts.has_stopped = False
            return True

    def _start_for_migration(self) -> Recovery:
        """Starts a recovery of its own, which serves no call and so accepts old tables."""
        runtime = Runtime(self._store, self._settings, self._functions, self.metrics)
        runtime.database._is_migrating = True
        recovery = Recovery(runtime, serves=False)
        recovery.start()
        return recovery

    async def _log_problems(self) -> None:
        if problem := await self._own_problem():
            log.error("%s", problem)
        elif self._member._has_endpoints and self._store.is_mysql() and not forks.is_master():
            await warn_of_level(self._store)
        limit, prepares = self._store.pool_limit(), self._settings.max_prepares
        if limit is not None and limit <= prepares:
            remedy = "enlarge the pool, or lower max_prepares"
            log.warning("%s branches at a time can take all %s connections of the pool: %s", prepares, limit, remedy)

    async def _stop(self) -> None:
        self._leave_parent()
        branches, end = self._runtime.branches, time.monotonic() + self._settings.stop_timeout
        branches.is_stopping, self._was_started = True, False
        recovery, open_parts = self._recovery, self._runtime._open_parts
        if recovery or open_parts.by_id:
            await branches.drain(self._settings.stop_timeout)
        await open_parts.stop()
        if recovery:
            await recovery.stop()
            self._recovery = None
        await branches.wait_for_hooks(max(end - time.monotonic(), 1))

    async def _own_problem(self) -> str | None:
        settings = self._settings
        if problem := secret.secret_problem(settings.secret_file) or await self._runtime.database.check():
            return problem
        if settings.metadata and not ((info := self._runtime.database.info) and info.keeps_results):
            return schema_floor.TOO_OLD_FOR.format("the options metadata and settings")
        if settings.name and not self._member.exchange(""):
            return NO_COORDINATORS
        needs_secret = settings.secret_file is None and (settings.name or self._functions.names())
        return secret.DOES_NOT_REGISTER if needs_secret and not (settings.url and settings.nodes_by_group()) else None

    async def _problem(self) -> str | None:
        recovery = self._recovery
        return await self._own_problem() or (recovery.problem() if recovery else None)

    def _read(self, method: str, path: str, headers: Mapping[str, str], body: bytes) -> Incoming | FactsRequest:
        """Authenticates and parses a request."""
        route = routes.route_of(method, path)
        if route is None or (route == "batch" and not self._settings.batches):
            return rejection(404, "no such path")
        if route not in routes.OF_PEERS and (rejected := self._check_secret(headers)):
            return rejected
        if route == "facts":
            return FactsRequest(headers.get("concordat-probe", ""))
        if route == "batch":
            return read_batch(body)
        return read_call(method, path, {name: one for name, one in headers.items() if name != secret.HEADER}, body)

    def _check_secret(self, headers: Mapping[str, str]) -> Reply | None:
        if self._settings.secret_file is not None:
            return secret.check_file(self._settings.secret_file, headers.get("authorization", ""))
        registrations = list(self._runtime._facts.registrations.values())
        drawn = [one for registration in registrations for one in registration.secrets]
        return secret.check_drawn(drawn, headers.get(secret.HEADER, ""))

    def _doubts_database(self, incoming: Incoming, headers: Mapping[str, str]) -> bool:
        wanted = headers.get(HEADER.lower(), "")
        return not isinstance(incoming, Reply) and not self._runtime.database._identity.accepts(wanted)

    async def _check_database(self, incoming: Incoming, headers: Mapping[str, str]) -> Incoming:
        """Replaces a request for another database with its rejection."""
        if not self._doubts_database(incoming, headers):
            return incoming
        identity = self._runtime.database._identity
        rejected = await identity.rejection(headers[HEADER.lower()])
        if identity.ids:
            self.reply_headers[HEADER] = identity.header
        return rejected or incoming

    async def _serve_incoming(self, incoming: Incoming, batches: Batches) -> Reply:
        if isinstance(incoming, Reply):
            return incoming
        if isinstance(incoming, Call):
            return await self._serve(incoming)
        return await batches.answer(incoming)

    async def _serve(self, call: Call) -> Reply:
        return await self._serve_admitted(self._runtime._admissions.admit(call))

    async def _serve_admitted(self, admission: Admission) -> Reply:
        runtime, reply = self._runtime, INTERRUPTED
        try:
            known = None if admission.waiting is None else await runtime.scheduler._result(admission.waiting)
            reply = await self._answer_and_count(admission.call) if admission.may_run else known or self._put_off()
        finally:
            runtime._admissions.end(admission, reply)
        return reply

    def _put_off(self) -> Reply:
        is_stopping = self._runtime.branches.is_stopping
        self.metrics.record(metrics.NOT_DONE, "later" if is_stopping else "overloaded")
        return later("the service is stopping" if is_stopping else "the service is busy")

    async def _answer_and_count(self, call: Call) -> Reply:
        try:
            return self._count(await self._answer(call))
        except Exception as error:  # noqa: BLE001 - the coordinator must get an answer
            return self._count(self._failure(call, error))

    def _count(self, reply: Reply) -> Reply:
        if reply.status in NOT_DONE:
            self.metrics.record(metrics.NOT_DONE, NOT_DONE[reply.status])
        return reply

    async def _answer(self, call: Call) -> Reply:
        protocol = self._runtime.protocol
        if not protocol.uses_pool(call):
            return await protocol.answer(call)
        if self.has_outer_transaction():
            raise RuntimeError(OUTER_TRANSACTION)
        attributes: dict[str, str | int] = {"concordat.xid": call.xid, "concordat.branch": call.branch}
        with tracing.span(f"{call.operation} {call.participant}", attributes, call.headers):
            return await protocol.answer(call)

    async def _carry_out(self, call: Call) -> Reply:
        reply = await self._runtime.protocol.answer(call)
        await self._runtime.branches.wait_for_hooks(HOOK_SECONDS)
        return reply

    def _failure(self, call: Call, error: Exception) -> Reply:
        state, is_unavailable = sqlstate(error), isinstance(error, Unavailable)
        stack = None if error_code(error) or is_unavailable else error
        log.error("%s of %s/%s: %s", call.operation, call.xid, call.branch, describe(error), exc_info=stack)
        if is_unavailable and not call.is_work:
            return later("the database is not available", 0.25)
        # A missing right or table stays missing, so a prepare votes no.
        # In one phase 409 means aborted, but an earlier call may have committed.
        is_final = call.operation == "prepare" and state.startswith("42") and not is_unavailable
        return rejection(409 if is_final and not call.is_vote else 500, describe(error))


def _after_fork() -> None:
    for service in _services:
        service._leave_parent()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
