"""Inner transactions on PostgreSQL, where a COMMIT also ends local settings and runs deferred constraints."""

from __future__ import annotations

import json
import math
import re
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any

from concordat_sdk._internal.inner.fallible_work import FallibleWork
from concordat_sdk._internal.inner.server import AlreadyJoined, Query, Server
from concordat_sdk._internal.inner.statements import Effect, Statement
from concordat_sdk._internal.inner.transaction import Transaction
from concordat_sdk.errors import WorkEnded, sqlstate

CATALOG_SECONDS = 10
FIRST_RESTORED = ("session_authorization", "role")  # they give the right to restore the others
HAS_WRITTEN = "SELECT pg_catalog.pg_current_xact_id_if_assigned() IS NOT NULL"
SAVEPOINT_HAS_WRITTEN = (
    "SELECT count(*) > 1 FROM pg_catalog.pg_locks "
    "WHERE pid = pg_catalog.pg_backend_pid() AND locktype = 'transactionid'"
)
# A transaction keeps the lock of each table in which it has written or locked rows.
HAS_WRITTEN_AFTER_CLAIM = (
    "SELECT EXISTS (SELECT FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_class c ON c.oid = l.relation "
    "WHERE l.pid = pg_catalog.pg_backend_pid() AND l.mode <> 'AccessShareLock' AND c.relkind IN ('r', 'p', 'm') "
    "AND c.relname NOT IN ('concordat_outcome', 'concordat_use'))"
)
REQUIRE_NO_WRITE = "SELECT 1 / (pg_catalog.pg_current_xact_id_if_assigned() IS NULL)::integer"
UNSEEN_WRITE = "the work has written past the library, on the driver's own connection: use the handle or the ORM"
UNCLEAR = (
    "may be local, and would outlive its transaction: "
    "name it in SET LOCAL or set_config(name, value, true), outside any pipeline"
)
PLAIN = re.compile(r"[A-Za-z0-9._-]*")


class Catalog:
    """The result of concordat_catalog() for one process. Any thread may call it."""

    def __init__(self, read: Callable[[], Awaitable[str]]) -> None:
        self._read = read
        self._known: dict[str, Any] = {}
        self._read_at = -math.inf

    async def get(self) -> dict[str, Any]:
        """Returns the members."""
        if time.monotonic() - self._read_at >= CATALOG_SECONDS:
            self._known = json.loads(await self._read())
            self._read_at = time.monotonic()
        return self._known

    def drop(self) -> None:
        """Makes the next call read again."""
        self._read_at = -math.inf


class PostgresServer(Server):
    """Sends the end of one transaction in one message with the beginning of the next."""

    def __init__(self, query: Query, opened: dict[str, Any], catalog: Catalog) -> None:
        super().__init__(query, opened)
        self.claim_has_written = False  # so the id of the transaction tells nothing about the work
        self._catalog = catalog
        self._handle_sets_constraints = False
        self._handle_has_written = False
        self._session: dict[str, str | None] = {}  # the values before the work has set them for the session
        self._committed: dict[str, str | None] = {}  # those that a restart may have replaced
        self._originals: dict[str, str | None] = {}  # the values before any request has set them

    async def _read_level(self) -> str:
        return str(await self.query("SELECT pg_catalog.current_setting('transaction_isolation')"))

    async def restart(self, level: str, *, commits: bool, joining: str = "rejoin") -> None:
        ending = f"{REQUIRE_NO_WRITE}; {self._opened['commit']}" if commits else "ROLLBACK"
        if commits:
            self._committed = dict(self._session)
        try:
            await self.query(f"{ending}; BEGIN ISOLATION LEVEL {level}; {self._opened[joining]}")
        except Exception as error:
            if sqlstate(error) == "55P03":
                raise AlreadyJoined from error
            if sqlstate(error) == "22012":
                raise WorkEnded(UNSEEN_WRITE) from None
            raise
        self._level = level

    async def enter(self, tx: Transaction) -> None:
        replayed, tx.replayed = tx.replayed, {}
        if replayed:
            tx.restored = await self._values(replayed)
        setting = [f"SAVEPOINT {tx.savepoint}"] if tx.savepoint else []
        await self._send(*setting, *_assignments(replayed, last=FIRST_RESTORED))

    def observe_handle(self, statement: Statement) -> None:
        self._handle_sets_constraints |= statement.sets_constraints
        self._handle_has_written |= statement.effect is Effect.WRITES

    async def observe(self, tx: Transaction, statement: Statement, *, is_asked: bool) -> None:
        tx.has_settings |= statement.has_set or bool(statement.local or statement.calls)
        if self._opened:
            names = [name for name in statement.session if name not in self._session]
            self._session |= {name: tx.restored.get(name, value) for name, value in (await self._values(names)).items()}
        if self.may_stay_open:
            await self.remember_originals(statement)
        local, unclear = [*statement.local], [*statement.unclear]
        if statement.effect and not tx.has_read_catalog:
            catalog, tx.has_read_catalog = await self._catalog.get(), True
            local += catalog.get("settings", ())
            unclear += catalog.get("unclear", ())
        local = [name for name in local if not name.startswith("transaction_")]
        known = tx.compared | tx.restored
        known |= await self._values(name for name in (*local, *unclear) if name not in known)
        tx.restored |= {name: known[name] for name in local}
        tx.compared = {name: known[name] for name in (*tx.compared, *unclear) if name not in tx.restored}
        for name in statement.session:
            tx.restored.pop(name, None)
            tx.compared.pop(name, None)
        tx.hides_setting |= statement.hides_setting

    async def remember_originals(self, statement: Statement) -> None:
        catalog = await self._catalog.get() if statement.effect else {}
        names = [*statement.local, *statement.session, *statement.unclear]
        names += [*catalog.get("settings", ()), *catalog.get("unclear", ())]
        unknown = [name for name in names if name not in self._originals and not name.startswith("transaction_")]
        self._originals |= await self._values(unknown)
        self.hides_setting |= statement.hides_setting

    async def next_request(self, ended: Transaction | None, work: FallibleWork) -> None:
        # It hides the settings of the session too, because alone a pool may reset them.
        if self.hides_setting:
            work.doubt("unclear-setting", f"a setting with a computed name {UNCLEAR}")
        releasing = [f"RELEASE {ended.savepoint}"] if ended and ended.savepoint else []
        deferring = [defer] if (defer := (await self._catalog.get()).get("defer")) else []
        try:
            await self._send(*releasing, *_assignments(self._originals, first=FIRST_RESTORED), *deferring)
        except Exception:
            self._catalog.drop()
            raise

    async def has_written(self, tx: Transaction) -> bool:
        if tx.savepoint or tx.has_outer_savepoint:
            return bool(await self.query(SAVEPOINT_HAS_WRITTEN))
        return await self.has_unseen_writes()

    async def has_unseen_writes(self) -> bool:
        return bool(await self.query(HAS_WRITTEN_AFTER_CLAIM if self.claim_has_written else HAS_WRITTEN))

    async def restore_session(self) -> None:
        # The work's own RESET is rolled back with its last transaction.
        if restoring := _assignments(self._committed, first=FIRST_RESTORED, is_local=False):
            await self._send("ROLLBACK", "BEGIN READ ONLY", *restoring, "COMMIT", "BEGIN")

    async def roll_back(self, tx: Transaction) -> None:
        await self._send(f"ROLLBACK TO {tx.savepoint}", f"RELEASE {tx.savepoint}")

    def is_rolled_back_by(self, error: BaseException) -> bool:
        return bool(sqlstate(error)) or not isinstance(error, Exception | GeneratorExit)

    async def save_settings(self, tx: Transaction) -> None:
        tx.replayed = await self._values(tx.restored)

    async def has_deferred_constraints(self) -> bool:
        return not self._handle_sets_constraints and bool((await self._catalog.get()).get("defer"))

    async def commit(self, tx: Transaction, work: FallibleWork, *, checks: bool, raises: bool) -> Exception | None:
        changed = [name for name, value in (await self._values(tx.compared)).items() if value != tx.compared[name]]
        if changed or tx.hides_setting:
            work.doubt("unclear-setting", f"the setting {', '.join(changed) or 'with a computed name'} {UNCLEAR}")
        restoring = _assignments(tx.restored, first=FIRST_RESTORED)
        releasing = [f"RELEASE {tx.savepoint}"] if tx.savepoint else []
        if not (checks and await self.has_deferred_constraints()):
            await self._send(*restoring, *releasing)
            return None
        defer = (await self._catalog.get()).get("defer") or "SET CONSTRAINTS ALL DEFERRED"
        checking = "SAVEPOINT concordat_check", "SET CONSTRAINTS ALL IMMEDIATE"
        try:
            await self._send(*checking, *restoring, defer, *releasing or ["RELEASE concordat_check"])
        except Exception as error:
            if not sqlstate(error):
                raise
            if is_stale := sqlstate(error) in ("42704", "42809", "3F000"):  # a constraint or a schema has changed
                self._catalog.drop()
            # The handle's own violation may be corrected before its transaction ends.
            if raises and not is_stale and not self._handle_has_written:
                return error
            await self._send("ROLLBACK TO concordat_check", *restoring, *releasing or ["RELEASE concordat_check"])
        return None

    async def _values(self, names: Iterable[str]) -> dict[str, str | None]:
        listed = list(dict.fromkeys(names))
        if not listed:
            return {}
        values = ", ".join(f"pg_catalog.current_setting({literal(name)}, true)" for name in listed)
        found = json.loads(await self.query(f"SELECT pg_catalog.to_json(ARRAY[{values}])::text"))
        return {name: value or None for name, value in zip(listed, found, strict=True)}

    async def _send(self, *statements: str) -> None:
        if statements:
            await self.query("; ".join(statements))


def literal(value: str | int | None) -> str:
    """Returns a value as SQL. A text never stands there as it is, unless it has only harmless characters."""
    if value is None:
        return "NULL"
    if isinstance(value, int):
        return str(value)
    if PLAIN.fullmatch(value):
        return f"'{value}'"
    return f"pg_catalog.convert_from(pg_catalog.decode('{value.encode().hex()}', 'hex'), 'UTF8')"


def _assignments(
    values: Mapping[str, str | None], first: Iterable[str] = (), last: Iterable[str] = (), *, is_local: bool = True
) -> list[str]:
    ranks = {name: rank - 9 for rank, name in enumerate(first)} | {name: rank + 1 for rank, name in enumerate(last)}
    pairs = [(literal(name), literal(values[name] or "")) for name in sorted(values, key=lambda one: ranks.get(one, 0))]
    return [
        f"SELECT pg_catalog.set_config({name}, {value}, {is_local}) "
        f"WHERE coalesce(pg_catalog.current_setting({name}, true), '') <> {value}"
        for name, value in pairs
    ]
