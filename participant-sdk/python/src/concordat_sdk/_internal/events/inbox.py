"""Stores the id of a record in the transaction of its effect."""

from __future__ import annotations

import contextlib
import itertools
import json
import time
import weakref
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass
from typing import Any

from concordat_sdk._internal.events.checks import has_transaction, warn_once
from concordat_sdk._internal.events.records import Record
from concordat_sdk._internal.mysql import events as mysql
from concordat_sdk._internal.shared import metrics, schema_floor, tracing
from concordat_sdk._internal.shared.doubts import Doubts
from concordat_sdk._internal.shared.stores import silence
from concordat_sdk._internal.shared.stores.database import PING
from concordat_sdk.errors import UnknownRecord, describe, error_number, sqlstate
from concordat_sdk.store import Adapter, Value, resolved

RESULTS = ("handled", "duplicate", "unknown")  # by the verdict of concordat_receive()
DENIED_NUMBERS = (1142, 1143, 1370)  # a privilege on MySQL
TRIM_INTERVAL = 60  # seconds
IS_CURRENT = f"""SELECT concordat_revision() >= {schema_floor.POSTGRES_REVISION} AND concordat_may_receive()
   AND has_table_privilege('concordat_inbox_state', 'UPDATE') AND has_table_privilege('concordat_inbox_retry', 'UPDATE')
   AND has_table_privilege('concordat_inbox_retention', 'UPDATE')"""
RECEIVE_ALL = """SELECT string_agg(concordat_receive(
    r->>0, r->>1, (r->>2)::int, (r->>3)::bigint, (r->>4)::bigint, decode(r->>5, 'hex'), decode(r->>6, 'hex'),
    (r->>7)::bigint, (r->>8)::int, r->>9, (r->>10)::int, (r->>11)::bigint, (r->>12)::bigint, decode(r->>13, 'hex'),
    decode(r->>14, 'hex'), (r->>15)::boolean)::text, '') FROM jsonb_array_elements(%s::text::jsonb) r"""
ADD_SKIPPED = """UPDATE concordat_inbox_position SET skipped = skipped + %s
 WHERE consumer = %s AND topic = %s AND partition = %s"""
GUARD = "DECLARE concordat_batch NO SCROLL CURSOR WITH HOLD FOR SELECT concordat_refuse_commit()"
AUTOCOMMIT = "the store is in autocommit mode, so a failed effect could not be rolled back: turn autocommit off"

_savepoints = itertools.count()  # on MySQL a savepoint replaces an older one with its name


@dataclass
class _Known:
    """What the inboxes of one store have found out."""

    has_transactions: bool = False
    is_current: bool = False  # on PostgreSQL: the tables and the privileges are new enough
    trim_at: float = float("-inf")


_by_store: weakref.WeakKeyDictionary[object, _Known] = weakref.WeakKeyDictionary()


class Inbox:
    """Any thread may call it."""

    def __init__(self, store: Adapter, counts: metrics.Metrics, keep_days: int) -> None:
        self.store = store
        self.metrics = counts
        self._keep_days = keep_days
        self.doubts = Doubts(counts)
        self._known = _Known()
        with contextlib.suppress(TypeError):  # a store may be unhashable
            self._known = _by_store.setdefault(store._store, self._known)

    async def once(self, consumer: str, record: Record, effect: Callable[[Any], object]) -> bool:
        """Processes a record in a transaction of the store. Returns whether the effect ran."""
        try:
            with span(consumer, record):
                async with self.transaction() as tx:
                    result = await self.process(tx, consumer, record, effect)
        except BaseException as error:
            self.count_failure(consumer, error)
            raise
        self.count(consumer, result)
        await self.trim()
        return result == "handled"

    async def trim(self) -> None:
        """Lets some old ids expire if that is due, but never in the caller's transaction. It only logs a failure."""
        if time.monotonic() < self._known.trim_at or self.store.has_outer_transaction():
            return
        self._known.trim_at = time.monotonic() + TRIM_INTERVAL
        try:
            async with self.transaction() as tx:
                has_more = int(await self.call(tx, "inbox_trim"))
            if has_more:
                self._known.trim_at = time.monotonic()
        except Exception as error:  # noqa: BLE001 - stores raise the errors of their libraries
            warn_once(f"the inbox cannot delete old ids, and tries again each minute: {describe(error)}")

    def count(self, consumer: str, *results: str) -> None:
        """Counts the records of a transaction that has committed."""
        self.metrics.record(metrics.BATCHES, consumer)
        for result in results:
            self.metrics.record(metrics.RECORDS, consumer, result)

    def count_failure(self, consumer: str, error: BaseException) -> None:
        """Counts a record whose transaction has failed."""
        self.metrics.record(metrics.RECORDS, consumer, "unknown" if isinstance(error, UnknownRecord) else "failed")

    @contextlib.asynccontextmanager
    async def transaction(self) -> AsyncIterator[Any]:
        """Begins a transaction, or a savepoint in the caller's. Raises ValueError in autocommit mode."""
        store = self.store
        try:
            if not (is_nested := store.has_outer_transaction()) and self._needs_revisions():
                async with store.transaction() as tx:
                    await self._check_revisions(tx)
            async with store.transaction() as tx:
                has_autocommit = await store.has_autocommit(tx)
                if has_autocommit or (has_autocommit is None and not self._known.has_transactions):
                    if not await has_transaction(store, tx):
                        raise ValueError(AUTOCOMMIT)
                    self._known.has_transactions = True
                async with (
                    self._savepoint(tx) if is_nested and not store.sets_savepoints() else contextlib.nullcontext()
                ):
                    yield tx
                    if is_nested and self._needs_revisions():
                        await self._check_revisions(tx)
        finally:
            store.release_thread()

    async def call(self, tx: Any, name: str, *values: Value | bytes) -> Any:
        """Calls a function or a procedure. Stores bind no bytes, so those go as hexadecimal text."""
        if self.store.is_mysql():
            start, decoded = f"CALL {self.store._revisions.name(name)}", "UNHEX(%s)"
        else:
            start, decoded = f"SELECT concordat_{name}", "decode(%s, 'hex')"
            if not self._known.is_current:
                await self._check_postgres(tx)
        marks = ", ".join([decoded if isinstance(one, bytes) else "%s" for one in values])
        texts = [one.hex() if isinstance(one, bytes) else one for one in values]
        try:
            return await self.store.query(f"{start}({marks})", texts, tx)
        except Exception as error:
            self._known.is_current = False  # a restore may have brought an older schema back
            if error_number(error) in DENIED_NUMBERS:
                await self._reload_privileges(tx)
                raise RuntimeError(schema_floor.TOO_OLD) from error
            raise

    @contextlib.asynccontextmanager
    async def batch(self, tx: Any, consumer: str, records: Sequence[Record]) -> AsyncIterator[Sequence[str | None]]:
        """Yields a verdict for each record of one partition, or None where `process` must ask for it.

        PostgreSQL stores all ids before the first effect, so a cursor keeps the handlers from committing them.
        """
        if len(records) == 1 or self.store.is_mysql():
            yield [None] * len(records)
            return
        movers = (records[0], max(records, key=lambda one: one.time_ms), records[-1])
        rows = [[*one.for_receive(consumer, self._keep_days), one in movers] for one in records]
        answer = await self.store.query(RECEIVE_ALL, [json.dumps(rows, ensure_ascii=False, default=bytes.hex)], tx)
        verdicts = [RESULTS[int(digit)] for digit in answer]
        if skipped := sum(verdicts[at] == "duplicate" and one not in movers for at, one in enumerate(records)):
            await self.store.query(ADD_SKIPPED, [skipped, consumer, records[0].topic, records[0].partition], tx)
        await self.store.query(GUARD, (), tx)
        with silence.unlimited():  # once for all handlers, because it takes several system calls
            yield verdicts
        await self.store.query("CLOSE concordat_batch", (), tx)

    async def process(
        self, tx: Any, consumer: str, record: Record, effect: Callable[[Any], object], verdict: str | None = None
    ) -> str:
        """Runs the effect of a new record in `tx`, and returns handled or duplicate. Raises UnknownRecord."""
        store, savepoint = self.store, f"concordat_inbox_{next(_savepoints)}"
        result = verdict or await self._receive(tx, consumer, record)
        if result == "handled":
            if store.is_mysql():
                await store.query(f"SAVEPOINT {savepoint}", (), tx)
            await resolved(effect(tx))
            # This fails if the effect has swallowed an error that has ended the transaction.
            if store.is_mysql():
                await mysql.require_transaction(store, tx, savepoint)
            elif not verdict:
                await store.query(PING, (), tx)
            elif store._may_defer_writes or await store.has_autocommit(tx):  # the next handler must see those writes
                await store.query("MOVE 0 IN concordat_batch", (), tx)
        elif result == "unknown":
            problem = (
                f"the inbox cannot know whether {consumer} has processed offset {record.offset} of "
                f"{record.topic}[{record.partition}]: run `concordat inbox settle "
                "--database URL --consumer NAME --topic TOPIC --processed-from OFFSET`"
            )
            place = f"{consumer} at {record.topic}[{record.partition}]"
            raise UnknownRecord(self.doubts.note("unknown-record", problem, place))
        return result

    async def _receive(self, tx: Any, consumer: str, record: Record) -> str:
        values, has_defaults = record.for_receive(consumer, self._keep_days), not self.store.is_mysql()
        while has_defaults and values[-1] is None:  # defaults cost less than parameters
            values.pop()
        return RESULTS[int(await self.call(tx, "receive", *values))]

    async def _check_postgres(self, tx: Any) -> None:
        """Raises RuntimeError if the tables or the privileges are too old. Without tables, the next call fails."""
        if not await self.store.query(schema_floor.POSTGRES_HAS_TABLES, (), tx):
            return
        try:
            is_current = await self.store.query(IS_CURRENT, (), tx)
        except Exception as error:
            if sqlstate(error) not in schema_floor.MISSING_STATES:
                raise
            is_current = False
        if not is_current:
            raise RuntimeError(schema_floor.TOO_OLD)
        self._known.is_current = True

    async def _reload_privileges(self, tx: Any) -> None:
        """A session of MySQL sees new privileges on its database only after USE."""
        with contextlib.suppress(Exception):  # the next attempt tries it again
            name = str(await self.store.query("SELECT DATABASE()", (), tx)).replace("`", "``")
            await self.store.query(f"USE `{name}`", (), tx)

    def _needs_revisions(self) -> bool:
        return self.store.is_mysql() and (self.store._revisions.is_stale or not self.store._revisions.is_current)

    async def _check_revisions(self, tx: Any) -> None:
        """Does for MySQL what `_check_postgres` does. It fixes the snapshot, so it comes last in the caller's `tx`."""
        await self.store._revisions.read(lambda text, values: self.store.query(text, values, tx))
        if not self.store._revisions.is_current and int(await self.store.query(schema_floor.MYSQL_HAS_TABLES, (), tx)):
            raise RuntimeError(schema_floor.TOO_OLD)

    @contextlib.asynccontextmanager
    async def _savepoint(self, tx: Any) -> AsyncIterator[None]:
        savepoint = f"SAVEPOINT concordat_inbox_{next(_savepoints)}"
        await self.store.query(savepoint, (), tx)
        try:
            yield
        except BaseException:
            with contextlib.suppress(Exception):  # the whole transaction has ended
                await self.store.query(f"ROLLBACK TO {savepoint}", (), tx)
            raise
        await self.store.query(f"RELEASE {savepoint}", (), tx)


def span(consumer: str, record: Record) -> contextlib.AbstractContextManager[Any]:
    """Continues the trace of a record."""
    return tracing.span(f"process {record.topic}", {"messaging.consumer.group.name": consumer}, record.headers)
