"""The regular tasks of a service: it ends branches in doubt, registers its participants and starts clean-up."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from concordat_sdk._internal.participant.registration import Registration
from concordat_sdk._internal.participant.runtime import Runtime
from concordat_sdk._internal.postgres import poolers
from concordat_sdk._internal.recovery.inquiry import Inquiry
from concordat_sdk._internal.shared import forks, metrics
from concordat_sdk._internal.shared.calls import Call, Reply
from concordat_sdk.errors import message

log = logging.getLogger("concordat")

PAUSE = 1.0  # seconds between polls
PAUSE_WHILE_STOPPING = 0.2
_PART_SECONDS = 0.25  # the age at which a part asks for its decision, and the pause until it asks again
JOIN_SECONDS = 1.0
REPORT_AFTER_MS = 60_000
_TOO_LONG = "in_doubt_too_long: no coordinator or participant knows the outcome after a minute"
_FULL_LIST = 100  # such a list may leave out branches that are still in doubt
_MOST_TROUBLES = 100_000
OPERATIONS = {"committed": "commit", "aborted": "abort"}


class Recovery:
    """Polls in the background. With `serves` False it only ends prepared branches, as during a migration.

    Reservations have a loop of their own. Their functions wait for the application's pool, which prepared branches
    can block.
    """

    def __init__(self, runtime: Runtime, serves: bool = True) -> None:
        self._runtime = runtime
        self._serves = serves
        self._registrations: dict[str, Registration] = {}
        runtime._facts.registrations = self._registrations
        self._add_registrations()
        self._ages_ms: dict[str, list[int]] = {}  # of the branches in doubt, by their kind
        self._troubles: dict[str, dict[str, str]] = {}  # that have been logged, by kind and subject
        self._stopped = runtime.scheduler.event()
        self._jobs: list[Any] = []

    def start(self) -> None:
        """Starts the loops."""
        self._runtime.connections.keeps_idle = True
        self._jobs = [self._runtime.scheduler.spawn(lambda: self._repeat(self.poll))]
        if self._serves:
            self._jobs.append(self._runtime.scheduler.spawn(self._run_beside_requests))
        if self._serves and self._runtime.settings.name:
            self._jobs.append(self._runtime.scheduler.spawn(self._fetch_decisions))

    async def _fetch_decisions(self) -> None:
        """Requests that wait for a part's rows can take all threads of the server, so no call would arrive."""
        scheduler, branches = self._runtime.scheduler, self._runtime.branches
        while not self._stopped.is_set():
            await scheduler.wait(branches._has_parts, PAUSE)
            if await scheduler.wait(self._stopped, _PART_SECONDS):
                break
            if parts := branches._parts_older_than(_PART_SECONDS):
                await self._attempt("tasks", "the decisions of parts", self._end_parts(parts))
                self._runtime.database.store.release_thread()

    async def _end_parts(self, parts: list[tuple[str, int]], *, at_any_age: bool = False) -> None:
        runtime, inquiry, waiting = self._runtime, self._inquiry(), set(parts)
        for branch in await runtime.database.in_doubt(0):
            if (key := (branch["xid"], branch["branch"])) not in waiting:
                continue
            waiting.remove(key)
            if at_any_age or branch["age_ms"] < runtime.settings.grace * 1000:  # afterwards it is in doubt
                await self._end(branch, inquiry, runtime.protocol.end_prepared, is_in_doubt=False)
        for ended in await runtime.database.outcomes(list(waiting)) if waiting else ():
            runtime.branches.settle(ended["xid"], ended["branch"], ended["outcome"])

    async def _run_beside_requests(self) -> None:
        if not forks.is_master():
            runtime = self._runtime
            runtime._facts.shares_pooler = await poolers.warn_if_shared(runtime.database.store, runtime.connections)
        await self._repeat(self.poll_reservations)

    async def stop(self) -> None:
        """Ends the loops, and closes the connections for decisions."""
        self._stopped.set()
        self._runtime.branches._has_parts.set()
        self._runtime.connections.keeps_idle = False
        for job in self._jobs:
            await self._runtime.scheduler.join(job, JOIN_SECONDS)
        await self._runtime._clean_up.join()
        await self._runtime.connections.close_idle()

    def problem(self) -> str | None:
        """Returns why the service is not registered. With branches in doubt it stays ready to get their outcomes."""
        problems = (one.problem for one in list(self._registrations.values()))
        return None if any(list(self._ages_ms.values())) else next(filter(None, problems), None)

    async def poll(self) -> None:
        """Does each task once, except for reservations. Logs each trouble once."""
        inquiry = self._inquiry()
        self._add_registrations()
        identity = self._runtime.database._identity
        if self._serves:
            self._runtime._clean_up.watch()
            await self._attempt("tasks", "the database's id", identity.poll())
        for name, registration in self._registrations.items():
            # A registration without the ids would clear them.
            if identity.ids is not None and not self._runtime.branches.is_stopping and registration.is_due():
                registration._ids = identity.header
                await self._attempt("tasks", name, registration.attempt(inquiry.request))
        await self._attempt("tasks", "branches in doubt", self._end_prepared(inquiry))

    async def poll_reservations(self) -> None:
        """Confirms or releases the reservations in doubt. That opens the pool, which workers must not inherit."""
        if self._runtime.functions.reservations and self._runtime.database.info and not forks.is_master():
            await self._attempt("tasks", "reservations in doubt", self._end_reservations())

    async def _repeat(self, poll: Callable[[], Awaitable[None]]) -> None:
        while not self._stopped.is_set():
            await poll()
            self._runtime.database.store.release_thread()
            pause = PAUSE_WHILE_STOPPING if self._runtime.branches.is_stopping else PAUSE
            await self._runtime.scheduler.wait(self._stopped, pause)

    def _inquiry(self) -> Inquiry:
        runtime = self._runtime
        return Inquiry(runtime.database, runtime.settings, runtime.scheduler, runtime.metrics)

    def _add_registrations(self) -> None:
        settings = self._runtime.settings
        for group, coordinators in settings.nodes_by_group().items():
            for name in filter(None, [*self._runtime.functions.names(), settings.name]):
                subject = f"{name} in the group {group}" if group else name
                if self._serves and settings.url and subject not in self._registrations:
                    self._registrations[subject] = Registration(name, coordinators, settings)

    async def _attempt(self, kind: str, subject: str, task: Coroutine[Any, Any, None]) -> None:
        troubles = self._troubles.setdefault(kind, {})
        try:
            await task
            troubles.pop(subject, None)
        except Exception as error:  # noqa: BLE001 - the next poll may succeed
            is_alarm = message(error).startswith(_TOO_LONG)
            trouble = _TOO_LONG if is_alarm else message(error)  # The alarm stays the same if its peers change.
            if troubles.get(subject) != trouble:
                if is_alarm:
                    self._runtime.metrics.record(metrics.ALARMS)
                log.log(logging.ERROR if is_alarm else logging.WARNING, "%s: %s", subject, message(error))
            troubles[subject] = trouble

    async def _end_prepared(self, inquiry: Inquiry) -> None:
        database, branches = self._runtime.database, self._runtime.branches
        if database.awaits_repair:
            await database.check()
        own = branches.prepared()
        for ended in await database.outcomes(own) if own else ():
            branches.settle(ended["xid"], ended["branch"], ended["outcome"])
        # A stopping service may no longer get calls, so it asks for its own branches at once.
        grace_ms = int(self._runtime.settings.grace * 1000)
        found = await database.in_doubt(0 if branches.is_stopping else grace_ms)
        due = [one for one in found if one["age_ms"] >= grace_ms or (one["xid"], one["branch"]) in own]
        await self._end_all("prepared", due, inquiry, self._runtime.protocol.end_prepared)
        if self._serves:
            self._runtime._clean_up.start_if_due(self._stopped.is_set)

    async def _end_reservations(self) -> None:
        names, grace_ms = list(self._runtime.functions.reservations), int(self._runtime.settings.grace * 1000)
        due = await self._runtime.database.reservations_in_doubt(names, grace_ms)
        await self._end_all("reserved", due, self._inquiry(), self._runtime.protocol.answer)

    async def _end_all(
        self, kind: str, branches: list[Any], inquiry: Inquiry, end: Callable[[Call], Awaitable[Reply]]
    ) -> None:
        self._ages_ms[kind] = [branch["age_ms"] for branch in branches]
        ages = [age for of_kind in list(self._ages_ms.values()) for age in of_kind]
        self._runtime.metrics.record(metrics.IN_DOUBT, value=len(ages))
        self._runtime.metrics.record(metrics.OLDEST, value=max(ages, default=0) / 1000)
        by_name = {f"{branch['xid']}/{branch['branch']}": branch for branch in branches}
        troubles = self._troubles.get(kind, {})
        if len(branches) < _FULL_LIST or len(troubles) > _MOST_TROUBLES:
            self._troubles[kind] = {name: text for name, text in troubles.items() if name in by_name}
        for name, branch in by_name.items():
            if not self._stopped.is_set():
                await self._attempt(kind, name, self._end(branch, inquiry, end))

    async def _end(
        self,
        branch: dict[str, Any],
        inquiry: Inquiry,
        end: Callable[[Call], Awaitable[Reply]],
        is_in_doubt: bool = True,
    ) -> None:
        context = branch["context"] = branch["context"] or {}
        if context and not context.get("participant"):
            context["participant"] = next(iter(self._runtime.functions.names()), "")
        outcome, source = branch.get("outcome"), None
        if outcome is None:
            outcome, source = await inquiry.outcome_of(branch) or (None, None)
        if outcome is not None:
            context.pop("use", None)  # the outcome is that of the branch's own use
            reply = await end(Call(OPERATIONS[outcome], branch["xid"], branch["branch"], context))
            if reply.status == 200 and source and is_in_doubt:
                self._runtime.metrics.record(metrics.RECOVERED, source)
        elif branch["age_ms"] > REPORT_AFTER_MS:
            peers = ", ".join(inquiry._silent_peers)
            raise TimeoutError(f"{_TOO_LONG}; these peers do not answer: {peers}" if peers else _TOO_LONG)
