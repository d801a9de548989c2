"""All SQL that the package sends to PostgreSQL. docs/reference/contract.md describes the functions."""

from __future__ import annotations

import contextlib
import functools
import json
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager
from importlib import resources
from typing import Any

from concordat_sdk._internal.inner.server import Server
from concordat_sdk._internal.inner.transactions import InnerTransactions
from concordat_sdk._internal.postgres.inner import PLAIN, Catalog, PostgresServer, literal
from concordat_sdk._internal.shared import schema_floor
from concordat_sdk._internal.shared.calls import COMMITTED, Call, Reply, reply_of
from concordat_sdk._internal.shared.stores import standby
from concordat_sdk._internal.shared.stores.blockers import Answer
from concordat_sdk._internal.shared.stores.database import INSTALL, PING, Attempt, Database, SchemaInfo
from concordat_sdk._internal.shared.stores.shortcuts import Begun, Select
from concordat_sdk.errors import Unavailable, as_conflict, is_conflict, is_connection_lost, message, sqlstate
from concordat_sdk.store import Value

log = logging.getLogger("concordat")

NOT_HERE = ("42704", "0A000", "42501", "55000")  # a branch is unknown, another database's, another role's, or busy
HARMLESS = PLAIN
UNDEFINED_FUNCTION = "42883"
SWITCHED_OFF = "this service has switched prepared transactions off: use a saga or a reservation"

IS_INSTALLED = "SELECT to_regprocedure('concordat_ready(integer)') IS NOT NULL"
READY = "SELECT concordat_ready(%s)"
_REVISION = "SELECT concordat_revision()"
SESSION_SETTINGS = "SELECT json_build_array(current_setting('role'), current_setting('search_path'))::text"
SET_SESSION = "SELECT set_config('role', %s, false), set_config('search_path', %s, false)"
HAS_TOKEN = "SELECT EXISTS (SELECT FROM {}.concordat_fence WHERE name = %s AND token >= %s)"
RAISE_TOKEN = "SELECT set_config('lock_timeout', '5s', true), {}.concordat_fence(%s, %s)"


def _entry(call: Call) -> tuple[Value, ...]:
    return call.xid, call.branch, call.context, None if call._needs_no_payload else call._payload_text, call.work


def _thin_use(info: SchemaInfo, call: Call) -> str | None:
    """The use of a prepare that concordat_record() and concordat_take() can serve."""
    use = call.body.get("use")
    is_thin = info.keeps_results and call.operation == "prepare" and call._needs_no_payload
    return use if is_thin and isinstance(use, str) else None


def _record(info: SchemaInfo, call: Call) -> tuple[str, *tuple[Value, ...]]:
    """The function that records a prepare, and its arguments."""
    if (use := _thin_use(info, call)) and isinstance(epoch := call.body.get("epoch"), int):
        return "record", call.xid, call.branch, call.context, call.work, epoch, use
    return "enter", *_entry(call)


def _select(info: SchemaInfo, name: str, values: Sequence[Value]) -> str:
    return f"SELECT {info.schema}.concordat_{name}({', '.join(['%s'] * len(values))})"


def _decision(info: SchemaInfo, call: Call) -> str:
    verb = "COMMIT" if call.operation == "commit" else "ROLLBACK"
    return f"{verb} PREPARED '{info.prefix}:{call.xid}:{call.branch}'"


def schema_sql() -> str:
    """Returns one SQL statement that installs or upgrades Concordat's tables and functions.

    The statement skips what the database already has. Run it without parameters, because it contains `%` and `:`.
    """
    return resources.files("concordat_sdk").joinpath("schema.sql").read_text(encoding="utf-8")


class PostgresAttempt(Attempt):
    """Runs the work in the store's own transaction. Each claim returns the SQL that ends the work."""

    _ending: str
    _attempt: str | None  # the id of the transaction, if the prepare asks for the result
    _catalog: Catalog
    _decide: Callable[..., Awaitable[Any]]
    _real: PostgresServer
    _begin: Callable[..., AbstractAsyncContextManager[Begun]] | None = None  # the store's shortcut
    _begun: Begun | None = None
    _enters = False
    _has_written = False  # by its claim

    @contextlib.asynccontextmanager
    async def transaction(self) -> AsyncIterator[Any]:
        async with self._store.transaction() as self._tx:
            yield self._tx

    def _takes_entry(self) -> bool:
        self._enters = self._begin is not None and not self.info.refusal
        return self._enters

    def _transaction_for(self, call: Call) -> AbstractAsyncContextManager[Any]:
        if self._begin is None:
            return self.transaction()
        entry = self._select(*_record(self.info, call)) if self._enters else None
        return self._transaction_after(self._begin(entry, self._claim_of(call)))

    @contextlib.asynccontextmanager
    async def _transaction_after(self, beginning: AbstractAsyncContextManager[Begun]) -> AsyncIterator[Any]:
        async with beginning as begun:
            self._begun, self._tx = begun, begun.tx
            yield self._tx

    async def claim(self, call: Call) -> bool:
        if self._begun and self._begun.answer is not None:
            self._answer = reply_of(self._begun.answer)
            return False
        claimed = self._begun.claimed if self._begun else await self._store.query(*self._claim_of(call), self._tx)
        if claimed is None:
            return False
        members = self._read_claim(json.loads(claimed)) if self._needs_body(call) else {"ending": claimed}
        self._ending, self._attempt = members["ending"], members.get("attempt")
        self._has_written = call.operation == "prepare" or self._use is not None
        return True

    def _needs_body(self, call: Call) -> bool:
        return "use" in call.body or "step_age" in call.body or call._wants_result

    def _claim_of(self, call: Call) -> Select:
        if (use := _thin_use(self.info, call)) and not call._wants_result:
            return self._select("take", call.xid, call.branch, use)
        if self._needs_body(call):
            return self._select("claim_call", call.xid, call.branch, call._claim_context)
        return self._select("claim", call.xid, call.branch, call.operation != "prepare")

    async def _keep_result(self, call: Call, result: str) -> None:
        try:
            if await self._decide("keep_result", call.xid, call.branch, result, self._attempt):
                return
            await self._store.query(PING, (), self._tx)  # fails the work if that has swallowed an error
        except Exception as error:
            if not is_connection_lost(error, without_state=True):
                raise
        raise Unavailable("the result cannot be stored on a connection for decisions")

    async def prepare(self) -> None:
        """The ending begins an empty transaction, for a driver that sends ROLLBACK in any case."""
        is_lazy = self._begun.rolls_back_lazily if self._begun else self._store.optional("_rolls_back_lazily")
        self._ending = self._ending.removesuffix("; BEGIN") if is_lazy else self._ending
        await (self._begun.prepare(self._ending) if self._begun and self._begun.prepare else self._end())

    async def leave(self, call: Call, result: str | None) -> None:
        """The call shares its message with the ending, so it can have no parameters."""
        values = ", ".join(map(literal, (call.xid, call.branch, call.undone_branch, result)))
        await self._store.query(f"{self._ending}; SELECT {self.info.schema}.concordat_leave({values})", (), self._tx)

    async def claim_reservation(self, call: Call) -> Any:
        text = await self._call("claim_reservation", call.operation, call.xid, call.branch)
        claimed = self._read_claim(json.loads(text or "null"))
        if claimed is not None:
            self._ending = claimed["ending"]
        return claimed

    async def leave_reservation(self, call: Call, payload: str | None, *, result: str | None = None) -> None:
        await self._end()
        await self._call("leave_reservation", call.operation, call.xid, call.branch, payload)
        if result:
            await self._call("keep_result", call.xid, call.branch, result)

    async def join(self, xid: str, participant: str, access: str) -> bool:
        return await self._claim("join", xid, participant, access)

    def _server(self, opened: dict[str, Any] | None = None) -> Server:
        self._real = PostgresServer(lambda sql: self._store.query(sql, (), self._tx), opened or {}, self._catalog)
        self._real.claim_has_written = self._has_written
        return self._real

    async def _open_part(self, xid: str, participant: str, access: str) -> Server | None:
        opened = json.loads(await self._call("open_part", xid, participant, access) or "null")
        if opened is None:
            return None
        self._ending = opened["closing"]
        return self._server(opened)

    async def _end_part(self, xid: str, inner: InnerTransactions, access: str, has_hooks: bool) -> bool:
        # Without a step a notification would be lost. With one, PostgreSQL says that it cannot prepare it.
        if await self.end_joined(xid, inner.has_notified):
            return True
        if has_hooks and access == "read":
            await self._real.restart("read committed", commits=True, joining="rejoin_unlocked")
        return has_hooks

    async def end_joined(self, xid: str, has_hooks: bool) -> bool:
        await self._end()
        self._holds_rows = bool(await self._call("has_written", xid))
        return self._holds_rows or has_hooks

    async def _limit_idle_time(self, milliseconds: int) -> None:
        await self._real.query(f"SET LOCAL idle_in_transaction_session_timeout = {milliseconds:d}")

    async def claim_joined(self, xid: str, branch: int) -> bool:
        return await self._claim("claim_joined", xid, branch)

    async def _claim(self, name: str, *values: Value) -> bool:
        self._ending = await self._call(name, *values)
        return self._ending is not None

    async def _end(self) -> None:
        await self._store.query(self._ending, (), self._tx)

    async def _call(self, name: str, *values: Value) -> Any:
        return await self._store.query(*self._select(name, *values), self._tx)

    def _select(self, name: str, *values: Value) -> Select:
        return Select(_select(self.info, name, values), values)


class Postgres(Database):
    """The database on PostgreSQL."""

    _hears_standby = False  # the connections for decisions report a cancelled wait

    async def _read_info(self) -> str | None:
        refusal = None if self._settings.prepared_transactions else SWITCHED_OFF
        try:
            ready = await self._ask_readiness(0 if refusal else self._settings.max_prepares)
            self._hears_standby = self._hears_standby or await standby.is_heard(self._connections.query)
        except Exception as error:  # noqa: BLE001 - stores raise the errors of their libraries
            if sqlstate(error) == UNDEFINED_FUNCTION:
                return f"the database lacks Concordat's functions, or search_path does not lead to them: {INSTALL}"
            return f"the database does not answer: {message(error)}"
        if ready is None:
            self.info = None
            return schema_floor.TOO_OLD
        self.awaits_repair = not self._hears_standby or self._settings.decision_store is not None
        if ready["confirm"] and not (self._hears_standby or self._is_migrating):
            self.info = None
            return standby.UNHEARD
        keeps_results = ready.get("revision", 0) >= schema_floor.POSTGRES_RESULTS_REVISION
        self.info = SchemaInfo(ready["schema"], ready["prefix"], ready["confirm"], refusal, keeps_results)
        return ready["problem"]  # type: ignore[no-any-return]

    async def _ask_readiness(self, prepares: int) -> Any:
        """Returns the result of concordat_ready(), or None if the tables or the privileges are too old."""
        query = self._connections.query
        try:
            ready = json.loads(await query(READY, [prepares]))
            if self._is_migrating:
                return ready
            ready["revision"] = int(await query(_REVISION, ())) if ready.get("identity") else 0
        except Exception as error:
            if sqlstate(error) in schema_floor.MISSING_STATES and await query(schema_floor.POSTGRES_HAS_TABLES, ()):
                return None
            raise
        return ready if ready["revision"] >= schema_floor.POSTGRES_REVISION else None

    async def _work(self, tx: Any, name: str, *values: Value) -> Any:
        return await self.store.query(_select(await self.schema_info(), name, values), values, tx)

    async def _decide(self, name: str, *values: Value) -> Any:
        with standby.required():  # recovery uses the results of its ballots outside any call
            return await self._connections.query(_select(await self.schema_info(), name, values), values)

    async def _blockers(self) -> Answer:
        return Answer(blocking=frozenset(json.loads(await self._decide("blockers"))), is_known=True)

    async def attempt(self) -> Attempt:
        attempt = PostgresAttempt(self.store, await self.schema_info())
        attempt._catalog, attempt._begin, attempt._decide = self._catalog, self.store._shortcut(), self._decide
        return attempt

    @functools.cached_property
    def _catalog(self) -> Catalog:
        return Catalog(lambda: self._decide("catalog"))

    async def enter(self, call: Call, release_when_begun: bool | None = None) -> Reply | None:
        if release_when_begun is None:
            name, *values = _record(await self.schema_info(), call)
        else:
            name = "enter_reservation"
            values = [call.xid, call.branch, call.context, call._payload_text, release_when_begun]
        with standby.required():  # `reserve` must not run before the standby knows that it has begun
            text = await self._work(None, name, *values)
        needs_standby = text is not None or release_when_begun
        if needs_standby and self._settings.decision_store and (await self.schema_info()).confirm:
            text = await self._decide(name, *values)  # the pool may hide the warning of a cancelled wait
        return None if text is None else reply_of(text)

    async def enter_all(self, calls: Sequence[Call]) -> list[int]:
        listed = json.dumps([_entry(call) for call in calls])
        return list(json.loads(await self._work(None, "enter_all", listed)))

    async def earlier_vote(self, call: Call) -> Reply | None:
        text = await self._decide("enter", *_entry(call))
        return None if text is None else reply_of(text)

    async def vote(self, call: Call) -> Reply:
        return reply_of(await self._decide("vote", call.xid, call.branch, call.context))

    async def fence(self, tx: Any, lock: str, token: int) -> None:
        schema = (await self.schema_info()).schema
        if not await self.store.query(HAS_TOKEN.format(schema), (lock, token), tx):
            await self._connections.query_apart(RAISE_TOKEN.format(schema), (lock, token), self.store)
        await self._work(tx, "fenced", lock, token)

    async def answer(self, call: Call, reason: str | None = None, error: Exception | None = None) -> Reply:
        state = sqlstate(error)
        if error is not None and is_conflict(error):
            reason, state = as_conflict(f"SQLSTATE {state}: {reason}" if state else reason or ""), ""
        if call.operation == "abort":
            reason = "the transaction was aborted"
        values = (call.operation, call.xid, call.branch, reason, state)
        if call.body.keys() & {"use", "wants_result", "code", "details"}:
            return reply_of(await self._decide("answer_call", *values, call.context))
        return reply_of(await self._decide("answer", *values))

    async def _check_abort(self, call: Call) -> Reply | None:
        text = "use" in call.body and await self._decide("check_abort", call.xid, call.branch, call.context)
        return reply_of(text) if text else None

    async def end_prepared(self, call: Call) -> tuple[bool, Reply | None]:
        info = await self.schema_info()
        try:
            await self._connections.query(_decision(info, call), ())
        except Exception as error:
            if sqlstate(error) not in NOT_HERE:
                raise
            await self._read_info()  # the prefix may have changed
            return False, None
        return True, COMMITTED if call.operation == "commit" and not info.confirm else None

    async def forget(self) -> bool:
        return bool(await self._decide("forget") >= 1000)
