"""Runs a function in the transaction of a branch, and records how far that got."""

from __future__ import annotations

import asyncio
import contextlib
import enum
import json
import logging
from typing import Any

from concordat_sdk._internal.participant.branch import BranchState
from concordat_sdk._internal.participant.functions import Function
from concordat_sdk._internal.shared import codec, numbers
from concordat_sdk._internal.shared.calls import Call, Reply
from concordat_sdk._internal.shared.stores.database import Attempt, Database
from concordat_sdk.errors import Refused, TryLater, Unavailable, error_code, message
from concordat_sdk.store import resolved

log = logging.getLogger("concordat")

_MAX_RESULT_BYTES = 16384


class Stage(enum.Enum):
    """How far the transaction has got. Nothing can have committed before ENDING."""

    CONNECTING = enum.auto()
    TAKEN = enum.auto()  # another call has the branch, or has finished it
    WORKING = enum.auto()
    ENDING = enum.auto()
    PREPARED = enum.auto()
    COMMITTED = enum.auto()


class RollBack(Exception):
    """Makes the store roll back. After a prepare, its transaction is an empty one."""


class Work:
    """One attempt at the work of a branch. `function` is a Refused if the service has no function for the call."""

    def __init__(self, database: Database, call: Call, function: Function | Refused) -> None:
        self.call = call
        self.state = BranchState(call, database)
        self.stage = Stage.CONNECTING
        self.error: Exception | None = None
        self.result: str | None = None  # as JSON
        self._use: str | None = None
        self._needs_entry = False  # the prepare is not recorded yet
        self._answer: Reply | None = None  # if the record has kept the work from running
        self._database = database
        self._function = function
        self._metadata = call._metadata
        self._prepares = call.operation == "prepare"
        self._arguments = [call.payload]
        if call.is_undo:
            self._arguments = [call.payload.get("payload"), call.payload.get("result")]

    async def run(self) -> None:
        """Runs the transaction, and sets `stage` and `error`.

        The first error counts. A store may swallow it, or raise another one while it rolls back.
        """
        attempt = None
        try:
            attempt = await self._database.attempt()
            if self._needs_entry and not attempt._takes_entry() and (known := await self._database.enter(self.call)):
                self.stage, self._answer = Stage.TAKEN, known
                return
            if self._prepares and attempt.info.refusal:
                raise Refused(attempt.info.refusal)
            if self.call._wants_result and self.call.operation == "prepare":
                await self._database._require_results(self._prepares)
            async with self._transaction(attempt) as tx:
                try:
                    await self._transact(attempt, tx)
                except Exception as error:
                    self.error = await self._explain(error, tx)
                    raise
                if self.stage is not Stage.ENDING:
                    raise RollBack
            if self.stage is Stage.ENDING and self.error is None:
                self.stage = Stage.COMMITTED
        except Exception as error:  # noqa: BLE001 - the caller classifies it
            if self.error is None and self.stage not in (Stage.TAKEN, Stage.PREPARED):
                self.error = error
        if attempt and attempt.is_broken and self.error is not None and not isinstance(self.error, TryLater):
            self.error = Unavailable(message(self.error))
            self.stage = Stage.WORKING if self.stage is Stage.ENDING else self.stage

    def _with_use(self, reply: Reply, state: str) -> Reply:
        """Adds the use that is stored with the work, if the call has one."""
        if self._use is None or "use" not in self.call.body:
            return reply
        return Reply(reply.status, f'{reply.body[:-1]}, "use": {json.dumps(self._use)}, "state": "{state}"}}')

    async def _transact(self, attempt: Attempt, tx: Any) -> None:
        if not await self._claim(attempt):
            self.stage, self._answer = Stage.TAKEN, attempt._answer
            return
        await self._apply_metadata(tx)
        self.stage, self._use = Stage.WORKING, attempt._use
        database, work = self._database, self.state._work
        inner = database._inner(attempt._server(), work, is_function=True) if database.store.has_guard else None
        async with self.state._guarding(tx, inner):
            await self._call_function()
        if work.failure is not None:
            raise work.failure
        await self.state.write_remaining(tx)
        if self._prepares and self.result:
            await attempt._keep_result(self.call, self.result)
        self.stage = Stage.ENDING
        if self._prepares:
            await attempt.prepare()
            self.stage = Stage.PREPARED
        else:
            await self._leave(attempt)

    async def _apply_metadata(self, tx: Any) -> None:
        """Gives the metadata to the branch, and the settings to the transaction."""
        call, options = self.call, self._database._settings
        metadata = self.state.branch.metadata = dict.fromkeys(options.metadata) | self._metadata
        for key in options.metadata:
            if key not in self._metadata or (not metadata[key] and key in options.settings.values()):
                if call.operation != "abort":  # a confirm cannot refuse, so it is repeated
                    raise Refused(f"the transaction needs a value for the metadata {key}")
                log.warning("%s/%s is released without the metadata %s", call.xid, call.branch, key)
        settings = [*((name, metadata[key]) for name, key in options.settings.items()), ("role", call._role)]
        if values := [text for name, value in settings if value for text in (name, value)]:
            setting = ", ".join(["pg_catalog.set_config(%s, %s, true)"] * (len(values) // 2))
            await self._database.store.query(f"SELECT {setting}", values, tx)

    async def _call_function(self) -> None:
        if isinstance(self._function, Refused):
            raise self._function
        try:
            result = await resolved(self._function(self.state.handle, *self._arguments))
        except asyncio.CancelledError as error:
            if self._database.store.is_async and (task := asyncio.current_task()) and task.cancelling():
                raise
            raise RuntimeError("the function awaited a task that was cancelled") from error
        is_step = self.call.operation == "commit-one-phase" and not self.call.is_undo
        if self.call._wants_result or (is_step and result is not None):
            self.result = encode_result(result)

    async def _explain(self, error: Exception, tx: Any) -> Exception:
        """Unwraps the error of a task group. For a store without a guard, finds out whether the connection broke."""
        while isinstance(error, ExceptionGroup):
            error = error.exceptions[0]
        store = self._database.store
        is_unclear = not (store.has_guard or isinstance(error, Refused | TryLater) or error_code(error))
        if self.stage is Stage.WORKING and is_unclear and store.is_lost(error):
            return error if await self._database.is_alive(tx) else Unavailable(message(error))
        return error

    def _transaction(self, attempt: Attempt) -> contextlib.AbstractAsyncContextManager[Any]:
        return attempt._transaction_for(self.call)

    async def _claim(self, attempt: Attempt) -> bool:
        return await attempt.claim(self.call)

    async def _leave(self, attempt: Attempt) -> None:
        await attempt.leave(self.call, self.result)


class ReservationWork(Work):
    """One attempt to reserve, confirm or release. Each of them commits at once."""

    def __init__(self, database: Database, call: Call, function: Function) -> None:
        super().__init__(database, call, function)
        self._prepares = False
        self._payload = numbers.dumps(call.payload) if call.operation == "prepare" else None  # the work may change it

    def _transaction(self, attempt: Attempt) -> contextlib.AbstractAsyncContextManager[Any]:
        return attempt.transaction()

    async def _claim(self, attempt: Attempt) -> bool:
        claimed = await attempt.claim_reservation(self.call)
        if claimed is None:
            return False
        if self.call.operation != "prepare":
            self._arguments = [numbers.loads(claimed["payload"] or "null")]
            self._metadata = self._metadata | (claimed.get("metadata") or {})
            self.state.branch._headers = {**self.call.headers, **(claimed.get("headers") or {})}
        return True

    async def _leave(self, attempt: Attempt) -> None:
        await attempt.leave_reservation(self.call, self._payload, result=self.result)


def encode_result(result: object) -> str:
    """The limit counts bytes of UTF-8. Escapes take more, but pass a connection with any character set."""
    text = codec.encode(result)
    if len(text) > _MAX_RESULT_BYTES:
        with contextlib.suppress(UnicodeError):  # half of a surrogate pair needs its escape
            return json.dumps(result, allow_nan=False, default=codec._plain, ensure_ascii=False).encode().decode()
    return text
