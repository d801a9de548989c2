"""A participant's side of the protocol: it turns each call into work and SQL, and their results into a reply."""

from __future__ import annotations

import contextlib
import logging
from dataclasses import replace

from concordat_sdk import errors
from concordat_sdk._internal.participant.entries import Entries
from concordat_sdk._internal.participant.functions import Function, Functions, Reservation
from concordat_sdk._internal.participant.open_branches import OpenBranches
from concordat_sdk._internal.participant.work import ReservationWork, Stage, Work, encode_result
from concordat_sdk._internal.shared import metrics
from concordat_sdk._internal.shared.calls import COMMITTED, Call, Reply, later, member, rejection
from concordat_sdk._internal.shared.concurrency import Scheduler, pause
from concordat_sdk._internal.shared.stores import standby
from concordat_sdk._internal.shared.stores.database import Database
from concordat_sdk.errors import Conflict, Refused, TryLater, Unavailable, describe, error_code, first_line, message

log = logging.getLogger("concordat")

YES = Reply(200, '{"status": 200, "vote": "yes"}')
_YES_BEGINS = YES.body[:-1]
UNAVAILABLE_SECONDS = 0.25
VOTE_PAUSES_MS = (1, 2, 4, 8, 16, 32, 64)


class Protocol:
    """Any thread may call it. Its methods raise an error only if the effect of the call is unknown."""

    def __init__(
        self,
        database: Database,
        functions: Functions,
        branches: OpenBranches,
        counters: metrics.Metrics,
        scheduler: Scheduler,
    ) -> None:
        self.entries = Entries(database, scheduler)
        self._database = database
        self._functions = functions
        self._branches = branches
        self._metrics = counters
        self._scheduler = scheduler

    def uses_pool(self, call: Call) -> bool:
        """Tells whether the call runs a function of the application."""
        return call.is_work or (call.operation in ("commit", "abort") and self._reservation(call) is not None)

    def announce(self, call: Call) -> None:
        """Lets a prepare share the statement for its record."""
        if call.operation == "prepare" and self._reservation(call) is None and not self._missing_keys(call):
            self.entries.announce(call)

    def _missing_keys(self, call: Call) -> list[str]:
        return [key for key in self._database._settings.metadata if key not in call._metadata]

    async def answer(self, call: Call) -> Reply:
        """Carries out a call."""
        with standby.required():
            return await self._answer(call)

    async def _answer(self, call: Call) -> Reply:
        if call.is_vote:
            return self._count_vote(await self._vote(call))
        if not call.is_work and call.operation not in ("commit", "abort"):
            return await self._database.serve(call)
        if call.is_work and (missing := self._missing_keys(call)):
            keys = ",".join(self._database._settings.metadata)
            remedy = f"concordat participant set {call.participant} --metadata-keys {keys}"
            return later(f"the call lacks the metadata {missing[0]}: let the service register, or run {remedy}", 1)
        if call.operation == "abort" and (rejected := await self._database._check_abort(call)):
            return rejected
        if not self.uses_pool(call):
            return await self.end_prepared(call)
        try:
            reservation = self._reservation(call)
            reply = await (self._serve_reservation(call, reservation) if reservation else self._work(call))
        finally:
            self._database.store.release_thread()
        return self._count_vote(reply) if call.operation == "prepare" else reply

    async def _vote(self, call: Call) -> Reply:
        """The call can arrive just before the request has prepared its work, possibly at another replica."""
        for milliseconds in VOTE_PAUSES_MS:
            if (reply := await self._database.vote(call)).status != 503:
                return reply
            await pause(self._scheduler, milliseconds / 1000)
        return await self._database.vote(call)

    def _count_vote(self, reply: Reply) -> Reply:
        if vote := "yes" if reply.body.startswith(_YES_BEGINS) else member(reply, "vote"):
            self._metrics.record(metrics.VOTES, vote)
        return reply

    async def end_prepared(self, call: Call) -> Reply:
        """Commits or aborts a branch in any state, without the application's pool."""
        has_ended, reply = await self._database.end_prepared(call)
        if has_ended:
            self._count_outcome(call)
        reply = await self._answer_decision(call, reply)
        if (outcome := "committed" if reply is COMMITTED else member(reply, "outcome")) in ("committed", "aborted"):
            self._branches.settle(call.xid, call.branch, outcome)
        return reply

    async def _answer_decision(self, call: Call, known: Reply | None = None) -> Reply:
        reply = known or await self._database.answer(call)
        # The branch of another use contradicts no decision.
        if reply.status == 409 and member(reply, "use") in (
            None,
            call.body.get("use"),
        ):  # concordat_alarm has it as well
            self._metrics.record(metrics.ALARMS)
            log.error("%s/%s: %s was decided: %s", call.xid, call.branch, call.operation, reply.body)
        return reply

    def _count_outcome(self, call: Call) -> None:
        self._metrics.record(metrics.OUTCOMES, "aborted" if call.operation == "abort" else "committed")

    def _reservation(self, call: Call) -> Reservation | None:
        if not self._functions.reservations or call.is_undo:
            return None
        return self._functions.reservations.get(self._functions.resolve(call.participant))

    def _function(self, call: Call) -> Function | Refused:
        name = self._functions.resolve(call.participant)
        if name not in self._functions.names():
            return Refused(f"this service has no participant {name}")
        if call.is_undo:
            return self._functions.undoes.get(name) or Refused(f"this service has no undo {name}")
        return self._functions.works[name]

    async def _work(self, call: Call) -> Reply:
        work = Work(self._database, call, self._function(call))
        try:
            work._needs_entry = call.operation == "prepare" and not await self.entries.enter(call)
        except Exception as error:  # noqa: BLE001 - stores raise the errors of their libraries
            reply = await self._answer_error(call, Stage.CONNECTING, error)
        else:
            reply = await self._attempt(work)
        return await self._or_earlier_vote(call, reply) if work.stage is Stage.CONNECTING else reply

    async def _enter_reservation(self, call: Call, release_when_begun: bool) -> Reply | None:
        try:
            return await self._database.enter(call, release_when_begun)
        except Exception as error:  # noqa: BLE001 - stores raise the errors of their libraries
            return await self._answer_error(call, Stage.CONNECTING, error)

    async def _or_earlier_vote(self, call: Call, reply: Reply) -> Reply:
        if reply.status == 503 and call.operation == "prepare":
            with contextlib.suppress(Exception):  # the first error is the answer
                return await self._database.earlier_vote(call) or reply
        return reply

    async def _run(self, work: Work) -> None:
        try:
            await work.run()
        finally:
            work.state._forget_function()
            if work.stage is Stage.PREPARED:
                self._branches.keep(work.state)
            elif work.stage is Stage.COMMITTED:
                self._branches.start_hooks(work.state, "committed")
            elif work.stage is Stage.WORKING or self._is_rejected_ending(work):
                self._branches.start_hooks(work.state, "aborted")

    def _is_rejected_ending(self, work: Work) -> bool:
        if work.stage is not Stage.ENDING or work.error is None:
            return False
        return bool(error_code(work.error)) and not self._database.store.is_lost(work.error)

    async def _attempt(self, work: Work) -> Reply:
        """Runs the work of a prepare or of a commit in one phase."""
        await self._run(work)
        call = work.call
        if work._answer is not None:
            return work._answer
        if work.error is not None:
            return await self._answer_error(call, work.stage, work.error)
        if work.stage is Stage.COMMITTED and call.operation != "prepare":
            self._count_outcome(call)
        # Only the database knows whether a standby has the work, or whether an unknown store has really committed.
        is_unproven = work.stage is Stage.COMMITTED and not self._database.store.has_guard
        if work.stage is Stage.TAKEN or is_unproven or (await self._database.schema_info()).confirm:
            return await self._database.answer(call)
        reply, state = (YES, "prepared") if call.operation == "prepare" else (COMMITTED, "committed")
        reply = Reply(200, f'{reply.body[:-1]}, "result": {work.result}}}') if work.result else reply
        return work._with_use(reply, state)

    async def _answer_error(self, call: Call, stage: Stage, error: Exception) -> Reply:
        if isinstance(error, TryLater):
            return later(first_line(error.reason), error.seconds)
        if isinstance(error, Refused):
            reason = first_line(str(error))
            reason = errors.as_conflict(reason) if isinstance(error, Conflict) else reason
            members = {"code": first_line(str(error.code))} if error.code else {}
            try:
                members |= {} if error.details is None else {"details": encode_result(error.details)}
            except TypeError, ValueError:
                reason += " (its details cannot be sent as JSON)"
            if (await self._database.schema_info()).keeps_results:  # older SQL would store them in the context
                call = replace(call, body=call.body | members)
            return await self._database.answer(call, reason)
        if stage is Stage.ENDING and self._database.store.is_lost(error):
            raise error
        code = error_code(error)
        has_no_session = stage is Stage.CONNECTING and (not code or errors.is_login_rejected(error))
        if errors.is_unavailable(error) or has_no_session:
            log.warning("%s/%s is put off: %s", call.xid, call.branch, describe(error))
            return later("the database is not available", UNAVAILABLE_SECONDS)
        reason, is_conflict = message(error) if code else describe(error), errors.is_conflict(error)
        log.warning("%s/%s: %s", call.xid, call.branch, reason, exc_info=None if is_conflict else error)
        return await self._database.answer(call, reason, error)

    async def _serve_reservation(self, call: Call, reservation: Reservation) -> Reply:
        try:
            await self._database.schema_info()
        except Unavailable as error:
            return later(str(error), 1)
        if call.operation == "prepare":
            return await self._reserve(call, reservation)
        if call.operation != "commit-one-phase":
            return await self._end_reservation(call, reservation)
        vote = await self._reserve(replace(call, operation="prepare"), reservation)
        if vote.status == 409:
            return vote
        if vote.status == 503:  # another call may be at work, or this one may need a release
            return rejection(500, member(vote, "reason"))
        if member(vote, "vote") == "yes":
            confirmed = await self._end_reservation(replace(call, operation="commit"), reservation)
            if confirmed.status != 200:  # 503 would say that nothing was done
                return rejection(500, f"reserved, but not confirmed: {member(confirmed, 'reason')}")
        return await self._database.answer(call)

    async def _reserve(self, call: Call, reservation: Reservation) -> Reply:
        reply = await self._enter_reservation(call, reservation.release_when_begun)
        reply = reply or await self._attempt(ReservationWork(self._database, call, reservation.functions["prepare"]))
        if reservation.release_when_begun and member(reply, "vote") == "no":
            await self._end_reservation(replace(call, operation="abort"), reservation)  # recovery repeats a failure
        return reply

    async def _end_reservation(self, call: Call, reservation: Reservation) -> Reply:
        work = ReservationWork(self._database, call, reservation.functions[call.operation])
        await self._run(work)
        if isinstance(work.error, TryLater):
            return later(first_line(work.error.reason), work.error.seconds)
        if work.error is not None:
            stack = None if isinstance(work.error, Unavailable) else work.error
            log.warning("%s of %s/%s: %s", call.operation, call.xid, call.branch, describe(work.error), exc_info=stack)
            return later(describe(work.error), 1)
        if work.stage is Stage.COMMITTED:
            self._count_outcome(call)
        return await self._answer_decision(call)
