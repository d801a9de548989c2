"""Runs the work in an XA transaction, or else in a local one. The store's own transaction stays empty."""

from __future__ import annotations

import contextlib
import json
import math
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager
from typing import Any

from concordat_sdk._internal.inner.server import Server
from concordat_sdk._internal.inner.transactions import InnerTransactions
from concordat_sdk._internal.mysql.commits import FAILS_IF_READ_ONLY
from concordat_sdk._internal.mysql.driver import Link
from concordat_sdk._internal.mysql.inner import MysqlServer
from concordat_sdk._internal.shared import numbers
from concordat_sdk._internal.shared.calls import Call
from concordat_sdk._internal.shared.coordinators.exchange import XID
from concordat_sdk._internal.shared.stores.database import Attempt, SchemaInfo
from concordat_sdk.errors import EffectUnknown, error_number, is_connection_lost, message
from concordat_sdk.store import Adapter, Value, resolved, run

DUPLICATE_KEY = 1062
DUPLICATE_XID = 1440
_OUTSIDE_XA = 1400
_OUT_OF_RANGE = 1690
_READ_ONLY = "the server is read-only: connect to the primary"
NO_HOOKS = "on MySQL a joined GET or HEAD cannot register hooks: use another method"


def _xa_id_of(call: Call, info: SchemaInfo) -> str:
    if not XID.fullmatch(call.xid):
        raise ValueError(f"{call.xid!r} is no xid")
    return f"'{call.xid}','{info.prefix}:{call.branch:d}',1"


class MysqlAttempt(Attempt):
    """It never lets a connection return to its pool inside XA, where it would swallow the writes of other requests."""

    _link: Link
    _real: MysqlServer

    def __init__(self, store: Adapter, info: SchemaInfo) -> None:
        super().__init__(store, info)
        self._is_nested = store.has_outer_transaction()  # a test's transaction, which must go on
        self._xa_id: str | None = None  # set once XA START has succeeded
        self._part: str | None = None  # of joined work that may write
        self._is_free: bool | None = None  # set once the transaction of a claim has begun
        self._has_ended = False
        self._limits_idle_time = False
        self._is_clean = False  # the session has no open transaction

    @contextlib.asynccontextmanager
    async def transaction(self) -> AsyncIterator[Any]:
        """Ignores errors after the prepare or the commit, because they concern an empty transaction."""
        async with self._surrounding(self._store.transaction()) as tx:
            yield tx

    def _transaction_for(self, call: Call) -> AbstractAsyncContextManager[Any]:
        """The package's own pool, which blocks, needs no statement before and after the work."""

        def begin(link: Link) -> None:
            self._link = link
            self._is_free = run(self._begin(call))

        lend = None if self._is_nested or not XID.fullmatch(call.xid) else self._store._shortcut()
        return self._surrounding(lend(begin, lambda: self._is_clean)) if lend else self.transaction()

    @contextlib.asynccontextmanager
    async def _surrounding(self, transaction: AbstractAsyncContextManager[Any]) -> AsyncIterator[Any]:
        try:
            async with transaction as tx, self._store.hold(tx) as self._link:
                try:
                    yield tx
                except BaseException as error:
                    if not (self._has_ended or self._is_nested):
                        await self._clean_up(error)
                    raise
                finally:
                    if self._limits_idle_time and self._is_clean:
                        await self._restore_idle_time()
        except Exception:
            if not self._has_ended:
                raise

    async def claim(self, call: Call) -> bool:
        return await self._claim("claim", call) is not None

    async def _keep_result(self, call: Call, result: str) -> None:
        await self._call("keep_result", call.xid, call.branch, result, False)

    async def prepare(self) -> None:
        """A read-only server still prepares, and its successor may never learn of that. So a check surrounds it."""
        check = f"SELECT {FAILS_IF_READ_ONLY}"
        await self._end(check, f"XA PREPARE {self._xa_id}", check)

    async def leave(self, call: Call, result: str | None) -> None:
        await self._call("leave", call.xid, call.branch, call.undone_branch, result)
        await self._commit()

    async def claim_reservation(self, call: Call) -> Any:
        return await self._claim("claim_reservation", call, numbers.dumps(call.payload))

    async def leave_reservation(self, call: Call, payload: str | None, *, result: str | None = None) -> None:
        await self._call("leave_reservation", call.operation, call.xid, call.branch)
        if result:
            await self._call("keep_result", call.xid, call.branch, result, True)
        await self._commit()

    async def join(self, xid: str, participant: str, access: str) -> bool:
        await self._send("ROLLBACK")
        part = await self._call("join", xid, participant, access)
        if part is None:
            return False
        self._part = None if access == "read" else part["part"]
        return await self._begin_part(part)

    def _server(self) -> Server:
        return MysqlServer(self._link, {})

    async def _open_part(self, xid: str, participant: str, access: str) -> Server | None:
        await self._send("ROLLBACK")
        part = await self._call("open_part", xid, participant, access)
        if part is None or not await self._begin_part(part):
            return None
        self._part, self._real = part["part"], MysqlServer(self._link, part)
        return self._real

    async def _end_part(self, xid: str, inner: InnerTransactions, access: str, has_hooks: bool) -> bool:
        if (access != "read" and inner.has_locked) or inner.has_written or await self._real.has_unseen_writes():
            await self._real.lock()
            self._holds_rows = True
        return self._holds_rows or has_hooks

    async def _limit_idle_time(self, milliseconds: int) -> None:
        saving = "" if self._limits_idle_time else "@concordat_idle = @@SESSION.wait_timeout, "
        self._limits_idle_time = True
        await self._send(f"SET {saving}SESSION wait_timeout = {math.ceil(milliseconds / 1000):d}")

    async def _restore_idle_time(self) -> None:
        try:
            await self._send("SET SESSION wait_timeout = @concordat_idle")
        except Exception:  # noqa: BLE001 - the pool must not get the connection with this limit
            await resolved(self._link.close())

    async def _begin_part(self, part: dict[str, Any]) -> bool:
        for statement in part["begin"]:
            if not await self._send(statement, unless=DUPLICATE_KEY):
                return False
            if statement.startswith("XA START"):
                self._xa_id = part["id"]
        return True

    async def end_joined(self, xid: str, has_hooks: bool) -> bool:
        if has_hooks and self._part is None:
            raise RuntimeError(NO_HOOKS)
        return self._part is not None

    async def claim_joined(self, xid: str, branch: int) -> bool:
        return await self._call("claim_joined", xid, branch, self._part) is not None

    async def _claim(self, procedure: str, call: Call, *more: Value) -> Any:
        if self._is_free is None:
            self._is_free = self._is_nested or await self._begin(call)
        if not self._is_free:
            return None
        values = (call.operation, call.xid, call.branch, call.context, call.work, *more)
        return self._read_claim(await self._call(procedure, *values))

    async def _begin(self, call: Call) -> bool:
        if self.info.refusal:
            return await self._send("START TRANSACTION")
        xa_id = _xa_id_of(call, self.info)
        try:
            is_free = await self._send(f"XA START {xa_id}", unless=DUPLICATE_XID)
        except Exception as error:
            if error_number(error) != _OUTSIDE_XA:
                raise
            await self._send("ROLLBACK")  # the framework has sent a query
            is_free = await self._send(f"XA START {xa_id}", unless=DUPLICATE_XID)
        self._xa_id = xa_id if is_free else None
        return is_free

    async def _commit(self) -> None:
        if not self._is_nested:
            await self._end(f"XA COMMIT {self._xa_id} ONE PHASE" if self._xa_id else "COMMIT")

    async def _end(self, *statements: str) -> None:
        if self._xa_id:
            await self._send(f"XA END {self._xa_id}")
        try:
            for statement in statements:
                await self._send(statement)
        except Exception as error:
            raise EffectUnknown(_READ_ONLY if error_number(error) == _OUT_OF_RANGE else message(error)) from error
        self._has_ended = self._is_clean = True

    async def _clean_up(self, error: BaseException) -> None:
        """Rolls back, or else ends the session. A cancellation may have interrupted a statement."""
        try:
            if isinstance(error, Exception) and not isinstance(error, EffectUnknown):
                self.is_broken = is_connection_lost(error, without_state=False)
                self._is_clean = await self._roll_back() and not self.is_broken
        finally:
            if not self._is_clean:
                with contextlib.suppress(Exception):  # the first error counts
                    await resolved(self._link.close())

    async def _roll_back(self) -> bool:
        if self._xa_id:
            with contextlib.suppress(Exception):  # it fails after a deadlock
                await self._send(f"XA END {self._xa_id}")
        try:
            return await self._send(f"XA ROLLBACK {self._xa_id}" if self._xa_id else "ROLLBACK")
        except Exception as error:  # noqa: BLE001 - each driver has its own errors
            self.is_broken |= is_connection_lost(error, without_state=True)
            return False

    async def _send(self, statement: str, unless: int | None = None) -> bool:
        """Returns False for the error `unless`."""
        try:
            await resolved(self._link.query(statement, ()))
        except Exception as error:
            if error_number(error) != unless:
                raise
            return False
        return True

    async def _call(self, procedure: str, *values: Value) -> Any:
        sql = self._store._revisions.call(procedure, values)
        return json.loads(await resolved(self._link.query(sql, values)) or "null")
