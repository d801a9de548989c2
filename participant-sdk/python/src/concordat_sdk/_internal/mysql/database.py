"""Calls the stored procedures. docs/reference/contract.md describes them."""

from __future__ import annotations

import json
import logging
import re
from collections.abc import Sequence
from typing import Any

from concordat_sdk._internal.mysql.attempt import MysqlAttempt, _xa_id_of
from concordat_sdk._internal.mysql.commits import commit_at_once
from concordat_sdk._internal.mysql.driver import Link
from concordat_sdk._internal.shared import numbers, schema_floor
from concordat_sdk._internal.shared.calls import COMMITTED, Call, Reply, reply_of
from concordat_sdk._internal.shared.coordinators.exchange import XID
from concordat_sdk._internal.shared.stores.blockers import Answer
from concordat_sdk._internal.shared.stores.database import Attempt, Database, SchemaInfo
from concordat_sdk._internal.shared.stores.revisions import Revisions
from concordat_sdk.errors import as_conflict, error_number, is_conflict, is_connection_lost, message
from concordat_sdk.store import Value, resolved

log = logging.getLogger("concordat")

MAX_CALLS = 8
KEEP_DAYS = 30
WITHOUT_HEARD = ("reservations_in_doubt", "outcomes", "forget", "identify")
_OF_PART = re.compile(r"j[^:]*")
PROBLEMS = {
    1046: "the connection has no database: name one in the URL or the settings",
    1305: "the database lacks Concordat's procedures (mysqldump needs --routines): "
    "run concordat schema apply --database URL, or on a new database the migrations",
    1370: "the user cannot call Concordat's procedures: GRANT EXECUTE on the database",
}


class Mysql(Database):
    """The database on MySQL or MariaDB."""

    sees_writes = False
    _has_warned = False

    @property
    def _revisions(self) -> Revisions:
        return self.store._revisions

    async def attempt(self) -> Attempt:
        return MysqlAttempt(self.store, await self.schema_info())

    async def enter(self, call: Call, release_when_begun: bool | None = None) -> Reply | None:
        await self.schema_info()
        # The procedure commits, which would end the transaction of a test.
        if release_when_begun and not self.store.has_outer_transaction():
            values = (call.xid, call.branch, call.context, call.work, numbers.dumps(call.payload))
            is_free = await self.store.query(self._revisions.call("enter_reservation", values), values, None)
            return None if is_free else await self.answer(call)
        is_repeated = release_when_begun is None and call.body.get("attempt", 1) != 1
        return await self.earlier_vote(call) if is_repeated else None

    async def earlier_vote(self, call: Call) -> Reply | None:
        reply = await self.answer(call)
        return None if reply.status == 503 else reply

    async def vote(self, call: Call) -> Reply:
        return await self.answer(call)

    async def answer(self, call: Call, reason: str | None = None, error: Exception | None = None) -> Reply:
        number = error_number(error) or None
        if error is not None and number is None and is_conflict(error):
            reason = as_conflict(reason or "")
        return (await self._answer(call, reason, number))[1]

    async def end_prepared(self, call: Call) -> tuple[bool, Reply]:
        """A joined branch has an id that only the procedure knows."""
        info = await self.schema_info()
        is_plain = XID.fullmatch(call.xid) and not self._is_part(call.xid, call.branch)
        xa_id = _xa_id_of(call, info) if call.operation == "commit" and is_plain and not info.refusal else None
        return await self._answer(call, None, None, xa_id)

    async def in_doubt(self, older_than_ms: int) -> Any:
        info = await self.schema_info()
        if self._revisions.is_stale:
            await self._revisions.read(self._connections.query)
        return [] if info.refusal else await super().in_doubt(older_than_ms)

    async def _blockers(self) -> Answer:
        """The server has one list for all databases. The id of a joined branch does not name its database."""
        info = await self.schema_info()
        if info.refusal:
            return Answer()
        rows = await self._connections.use(lambda link: link.rows("XA RECOVER"))
        ids = [(data[: int(length)], data[int(length) :]) for form, length, _, data in rows if int(form) == 1]
        own = frozenset(xid for xid, rest in ids if rest.startswith(f"{info.prefix}:") or _OF_PART.fullmatch(rest))
        return Answer(prepared=own, is_known=True)

    async def fence(self, tx: Any, lock: str, token: int) -> None:
        values = (lock, token)
        await self._connections.query_apart(self._revisions.call("fence", values), values, self.store)
        await self.store.query(self._revisions.call("fenced", values), values, tx)

    async def forget(self) -> bool:
        return int(await self._decide("forget", KEEP_DAYS)) >= 1000

    async def _inspect(self, procedure: str) -> str:
        """Reads the revisions, and calls a procedure that has the arguments of concordat_ready()."""
        values = (int(self._settings.prepared_transactions), json.dumps(list(self._settings.ignored_tables)))
        await self._revisions.read(self._connections.query)
        return str(await self._connections.use(_Dialogue(self._revisions, procedure, values).run))

    async def _facts(self) -> str:
        return await self._inspect("facts")

    async def _read_info(self) -> str | None:
        try:
            ready = json.loads(await self._inspect("ready"))
        except Exception as error:  # noqa: BLE001 - each driver has its own errors
            return PROBLEMS.get(error_number(error)) or f"the database does not answer: {message(error)}"
        if not (self._is_migrating or (self._revisions.is_current and ready["identity"])):
            self.info = None
            return schema_floor.TOO_OLD
        if ready["warning"] and not self._has_warned:
            self._has_warned = True
            log.warning("%s", ready["warning"])
        refusal = None if ready["xa"] else ready["refusal"]
        self.info = SchemaInfo("", ready["tag"], False, refusal, "keep_result" in self._revisions._highest)
        self.awaits_repair = not ready["xa"] and ready["refusal"] == ready["problem"]
        return ready["problem"]  # type: ignore[no-any-return]

    async def _answer(
        self, call: Call, reason: str | None, number: int | None, commits: str | None = None
    ) -> tuple[bool, Reply]:
        """`commits` is the id of a branch to commit first. The procedure answers if that fails."""
        await self.schema_info()
        dialogue = _Dialogue(
            self._revisions, "answer", (call.operation, call.xid, call.branch, call.context, call.work, reason, number)
        )

        async def answer(link: Link) -> tuple[bool, Reply]:
            if commits and await commit_at_once(link, commits):
                return True, COMMITTED
            reply = reply_of(await dialogue.run(link))
            return dialogue.has_ended_branch, reply

        return await self._connections.use(answer)  # type: ignore[no-any-return]

    async def _decide(self, name: str, *values: Value) -> Any:
        await self.schema_info()
        if name in WITHOUT_HEARD:
            return await self._connections.query(self._revisions.call(name, values), values)
        return await self._connections.use(_Dialogue(self._revisions, name, values).run)


class _Dialogue:
    """Calls a procedure, and sends the XA statements that it asks for."""

    def __init__(self, revisions: Revisions, procedure: str, values: Sequence[Value]) -> None:
        self.has_ended_branch = False
        self._revisions = revisions
        self._procedure = procedure
        self._values = values

    async def run(self, link: Link) -> str:
        reply = None
        for _ in range(MAX_CALLS):
            values = (*self._values, reply)
            text: str = await resolved(link.query(self._revisions.call(self._procedure, values), values))
            if not text.startswith('{"send"'):
                return text
            request = json.loads(text)
            reply = json.dumps(request | await self._send(link, request["send"]))
        raise RuntimeError(f"concordat_{self._procedure} has no answer after {MAX_CALLS} calls")

    async def _send(self, link: Link, statement: str) -> dict[str, Any]:
        try:
            rows = await resolved(link.rows(statement))
        except Exception as error:
            if is_connection_lost(error, without_state=True):
                raise
            return {"error": error_number(error)}
        self.has_ended_branch |= statement.startswith(("XA COMMIT", "XA ROLLBACK"))
        return {"rows": [" ".join(map(str, row)) for row in rows]}
