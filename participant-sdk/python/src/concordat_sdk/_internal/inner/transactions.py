"""The state machine of all stores: it runs the application's transactions on the one connection of a branch."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import time
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

from concordat_sdk._internal.inner import messages
from concordat_sdk._internal.inner.fallible_work import FallibleWork
from concordat_sdk._internal.inner.server import Query, Server
from concordat_sdk._internal.inner.statements import LEVELS, Effect, Statement
from concordat_sdk._internal.inner.transaction import Transaction
from concordat_sdk._internal.inner.turns import Turns
from concordat_sdk._internal.shared.concurrency import Scheduler
from concordat_sdk._internal.shared.gate import ENDED, Gate, _caller
from concordat_sdk.errors import Doubt, WorkEnded, describe, sqlstate

TURN_SECONDS = 5
TASK_POLL_SECONDS = 0.02
_, READ_COMMITTED, REPEATABLE_READ, SERIALIZABLE = LEVELS


class InnerTransactions:
    """Any thread or task of the work may call it. Its methods raise Doubt, WorkEnded and the errors of the driver.

    The real transaction is always open, because it has the lock against a second request. Until it is held, it belongs
    to one inner transaction, and the next one restarts it. The end of a committed transaction is sent before the next
    statement, and is dropped if none follows.
    """

    def __init__(self, server: Server, work: FallibleWork, scheduler: Scheduler, *, is_function: bool = False) -> None:
        self.server = server
        self.work = work
        self.root = Transaction()  # the statements of the work's own handle
        self.has_handle = is_function  # the application has got that handle
        self.is_lent = False
        self.has_written = False  # in a committed transaction
        self.has_locked = False
        self.has_notified = False
        self.commits = 0  # of transactions that have written
        self.watchers = 0  # locks that need `commits` to include the writes of stored functions
        self.block: Callable[[bool], Any]  # returns the store's context manager for a transaction that may admit guests
        self.gate: Gate
        self.database: object = None  # see Bystander
        self.alias: str | None = None  # of that database in Django
        self._has_unclear_commit = False  # a committed transaction may have written in a stored function
        self._is_function = is_function
        self._is_whole = self._is_held = is_function
        self._is_used = False  # an inner transaction has ended in the real one, which is not held
        self._must_roll_back = False  # and it has ended by a rollback
        self._open: list[Transaction] = []
        self._ended: Transaction | None = None
        self._first_reader: Transaction | None = None  # has fixed the snapshot
        self._broken: Exception | None = None  # the real transaction is gone or in an unknown state
        self._declared: str | None = None  # the level of a further request's endpoint
        self._turns = Turns(scheduler)
        self._numbers = itertools.count(1)

    def lend(self, gate: Gate, block: Callable[[bool], Any], query: Query | None = None) -> None:
        """Is called by a store that reports all statements. `query` passes neither the ORM nor the gate."""
        self.gate, self.block, self.is_lent = gate, block, True
        if query and not self.server.is_mysql:
            self.server.query = query

    async def make_whole(self, level: str | None) -> None:
        """Makes all the work one transaction. Call it before the work."""
        if level and level != await self.server.level():
            await self.server.restart(level, commits=True)
        self._is_whole = self._is_held = True

    async def next_request(self, work: FallibleWork, level: str | None) -> InnerTransactions:
        """Follows `close` in a part that stays open. All transactions of the new state machine are later ones."""
        following = InnerTransactions(self.server, work, self._turns._scheduler)
        following._is_held = following.has_written = True
        following._first_reader, following._declared = self._first_reader, level
        await self.server.next_request(self._ended, work)
        return following

    @property
    def is_sending(self) -> bool:
        """Whether the calling thread or task is inside `statement`."""
        return self._turns.is_mine()

    async def hides_writes(self) -> bool:
        """Tells whether the work has committed a write that it could read on any connection if it ran alone."""
        return not self.has_handle and await self.has_committed_writes()

    async def has_committed_writes(self) -> bool:
        """It also asks about stored functions. A row lock may then count as a write."""
        if self._has_unclear_commit and not (self.has_written or self.is_sending):
            async with self._turns.taken():
                await self._ask_about_commits()
        return self.has_written or self._has_unclear_commit

    async def _ask_about_commits(self) -> None:
        is_busy = any(tx.error or (tx.keeps_real and self.server.is_mysql) for tx in (self.root, *self._open))
        if self._has_unclear_commit and self.work.is_open and not (is_busy or self._broken):
            with self._own_statements():
                self._has_unclear_commit = await self.server.has_unseen_writes()

    def alone(self) -> contextlib.AbstractAsyncContextManager[None]:
        """Returns a block in which no other thread or task sends anything."""
        return contextlib.nullcontext() if self.is_sending else self._turns.taken()

    @contextlib.asynccontextmanager
    async def statement(self, tx: Transaction, statement: Statement) -> AsyncIterator[None]:
        """Surrounds a statement of the application."""
        if self.is_sending:  # as in a pipeline, where the library cannot ask
            tx.hides_setting |= bool(statement.local)
            self.server.hides_setting |= bool(statement.local or statement.unclear or statement.hides_setting)
            yield
            self._note(tx, statement)
            return
        async with self._turns.taken():
            await self._wait_for_turn(tx)
            with Gate.statement(self.gate):  # a subclass would take a turn of its own
                try:
                    await self._prepare_for(tx, statement)
                    if statement.unlocks:
                        await self._ask_about_commits()
                    yield
                except BaseException as error:
                    await self._note_error(tx, statement, error)
                    raise
                self._note(tx, statement)
                if tx.is_bare:
                    await self._commit(tx)

    async def end(self, tx: Transaction, *, commits: bool) -> None:
        """Commits or rolls back. A rollback raises nothing: if it cannot be done, the work fails."""
        if tx.is_undone and commits:
            self.work.fail(WorkEnded(messages.COMMITTED_AFTER_ERROR))
        if tx not in self._open:
            return
        async with self.alone():
            if self.gate._is_closed and not commits:  # `close` does it
                return
            try:
                self._require_usable()
                with Gate.statement(self.gate):
                    if tx in self._open:
                        await (self._commit(tx) if commits else self._roll_back(tx))
            except Exception as error:
                if tx in self._open:
                    self.work.fail(error)
                    self._remove(tx)
                if commits:
                    raise

    async def change_level(self, tx: Transaction, statement: Statement) -> None:
        """Applies SET TRANSACTION. A transaction that has only changed settings begins anew."""
        tx.level, tx.is_read_only = statement.level or tx.level, tx.is_read_only or statement.is_read_only
        if tx in self._open and not tx.has_read and not self.is_sending:
            async with self._turns.taken():
                with Gate.statement(self.gate):
                    if self._open[-1:] == [tx] and await self._is_idle_reader(tx):
                        await self._step_aside(tx, keeps_real=False)

    def expose(self, tx: Transaction) -> None:
        """Hears that the application has got the driver's connection, at a moment when nothing can be sent."""
        if tx in self._open:
            tx.keeps_real = tx.may_have_written = True
            tx.counts_as_written |= self.server.is_mysql
        else:
            self._is_held = True
            self.has_written |= self.server.is_mysql

    def lose(self, error: Exception) -> None:
        """Hears that the real transaction is gone."""
        self._broken = self._broken or error
        self.work.fail(error)

    async def wait_for_tasks(self) -> None:
        """Lets tasks that the work has not awaited end their open transactions, so that they are not cut off midway."""

        def is_of_other_task(tx: Transaction) -> bool:
            return isinstance(tx.user, asyncio.Task) and not tx.user.done() and tx.user is not _caller()

        end = time.monotonic() + TURN_SECONDS
        async with self._turns.taken():
            while (left := end - time.monotonic()) > 0 and (
                self._turns.is_wanted or any(map(is_of_other_task, self._open))
            ):
                await self._turns.wait(min(left, TASK_POLL_SECONDS))

    async def close(self) -> None:
        """Ends the transactions that the work has left open. Afterwards the real one takes the library's statements."""
        async with self._turns.taken():
            for tx in self._open[::-1]:
                if tx.has_outer_savepoint:
                    self._remove(tx)
                    self.has_written |= tx.is_dirty
                elif tx.has_written:
                    self.work.fail(WorkEnded(messages.UNCOMMITTED))
                elif self.work.failure is None:
                    await self._roll_back(tx)

    async def hold_for_writes(self) -> None:
        """Precedes writes of the library that follow `close`."""
        await self._hold()
        self.has_written = True

    # Before a statement.

    def _require_usable(self) -> None:
        self.gate.require_open()
        if self._broken is not None:
            raise self._broken

    async def _wait_for_turn(self, tx: Transaction) -> None:
        self._require_usable()
        while self._open and (top := self._open[-1]) is not tx and top not in tx.hosts:
            with Gate.statement(self.gate):
                if await self._is_idle_reader(top):
                    await self._step_aside(top, keeps_real=tx is self.root)
                    top.has_stepped_aside = tx is not self.root
                    continue
            is_nested = top.user is _caller()
            if not is_nested and await self._turns.wait(TURN_SECONDS):
                self._require_usable()
            elif self._open[-1:] == [top]:
                self._require_usable()
                if not (is_nested and (tx is self.root or top.admits_guests or top.has_outer_savepoint)):
                    self.work.doubt("overlap", messages.NESTED if is_nested else messages.WAITED)
                tx.hosts.add(top)

    async def _is_idle_reader(self, tx: Transaction) -> bool:
        if tx.has_outer_savepoint or tx.savepoints or tx.has_guests:
            return False
        if tx.error is None and not tx.is_dirty and tx.may_have_written:
            with self._own_statements():
                tx.has_written, tx.may_have_written = await self.server.has_written(tx), False
        return tx.error is not None or not tx.is_dirty

    async def _step_aside(self, tx: Transaction, *, keeps_real: bool) -> None:
        if tx.error is not None:
            tx.is_undone = True
            await self._roll_back(tx)
            return
        with self._own_statements():
            await self.server.save_settings(tx)
        tx.keeps_real |= keeps_real
        self._remove(tx)
        self._ended = tx
        await self._send_end()
        tx.restored, tx.compared, tx.savepoint, tx.has_read_catalog = {}, {}, None, False

    async def _prepare_for(self, tx: Transaction, statement: Statement) -> None:
        if tx.is_undone:
            raise WorkEnded(messages.AFTER_ERROR)
        if statement.ends:
            self.work.fail(error := WorkEnded(ENDED))
            raise error
        tx.user = _caller()
        if tx is self.root:
            await self._prepare_for_handle(statement)
            return
        await (self._send_end() if tx in self._open else self._enter(tx))
        tx.statements += 1
        if tx.error is None:
            await self._check(tx, statement)
            is_asked = bool(tx.savepoint or tx.is_read_only or self.watchers) or self._needs_first_write
            with self._own_statements():
                await self.server.observe(tx, statement, is_asked=is_asked)

    async def _prepare_for_handle(self, statement: Statement) -> None:
        # The release of an outer savepoint is the last statement of many functions.
        if not (self._is_held and [verb for verb, _ in statement.savepoints] == ["release"]):
            await self._hold()
        self.server.observe_handle(statement)
        if self.server.may_stay_open and self.root.error is None:
            with self._own_statements():
                await self.server.remember_originals(statement)
        if self.server.is_mysql:
            with self._own_statements():
                await self.server.observe(self.root, statement, is_asked=self._needs_first_write)

    @property
    def _needs_first_write(self) -> bool:
        return not (self._is_function or self.has_written)

    async def _hold(self) -> None:
        await self._send_end()
        if not self._is_held and not self._open:
            await self._begin_real(None)
        self._is_held = True

    async def _enter(self, tx: Transaction) -> None:
        earlier = self._ended
        if tx.is_bare and earlier and earlier.is_bare and await self._may_continue(earlier, tx):
            tx.continue_after(earlier)
            self._ended = None
        else:
            await self._send_end()
            if not self._is_held and not self._open:
                await self._begin_real(tx.level)
            else:
                self._is_held = True
                is_plain = tx.has_outer_savepoint or (tx.is_bare and (self.server.is_mysql or not self.watchers))
                tx.savepoint = None if is_plain else f"concordat_inner_{next(self._numbers) if self._open else 0}"
        self._open.append(tx)
        with self._own_statements():
            await self.server.enter(tx)
        has_lost_snapshot = tx.has_stepped_aside and tx.has_read and not self._is_whole
        if has_lost_snapshot and (tx.level or self.server.default_level) in LEVELS[2:]:
            self.work.doubt("overlap", messages.RETURNED)

    async def _may_continue(self, earlier: Transaction, tx: Transaction) -> bool:
        """Tells whether a bare statement can do without the end of the one before."""
        if self.watchers or earlier.savepoint or earlier.level != tx.level:
            return False
        if earlier.restored or earlier.compared or earlier.hides_setting:
            return False
        is_deferred = earlier.has_written and await self.server.has_deferred_constraints()
        return not is_deferred and await self.server.level() in LEVELS[:2]

    async def _begin_real(self, level: str | None) -> None:
        level = level or self.server.default_level or READ_COMMITTED
        if self.server.is_mysql:
            fits = not self._is_used or level == READ_COMMITTED
        else:  # the join has taken a snapshot, and an earlier transaction has fixed now()
            fits = not self._is_used and level == READ_COMMITTED
        if not fits or level != await self.server.level():
            await self._restart(level, commits=not self._must_roll_back)
        self._is_used = self._must_roll_back = False
        self._first_reader = None

    async def _restart(self, level: str, *, commits: bool) -> None:
        with self._own_statements():
            await self.server.restart(level, commits=commits)
        self._is_used = self._must_roll_back = self._has_unclear_commit = False
        self._first_reader = None

    async def _check(self, tx: Transaction, statement: Statement) -> None:
        """Raises the doubts of a statement before it is sent."""
        if tx.is_read_only and statement.effect is Effect.WRITES:
            self.work.doubt("read-only", messages.READ_ONLY)
        wanted = tx.level or self._declared or (None if self._is_whole else self.server.default_level)
        if wanted is None or not statement.effect:
            return
        with self._own_statements():
            level = await self.server.level()
        if LEVELS.index(wanted) > LEVELS.index(level):
            self.work.doubt("stronger-level", messages.STRONGER.format(wanted, level))
        if self._is_whole or statement.is_own or not self._reads(statement) or level in LEVELS[:2]:
            return
        is_shared = level == REPEATABLE_READ or not (self.server.is_mysql or wanted == SERIALIZABLE)
        is_old = self._first_reader is not None and (self._first_reader is not tx or tx.is_bare)
        if (is_shared and is_old) or (statement.locks_table and not tx.has_read):
            self.work.doubt("old-snapshot", messages.OLD_SNAPSHOT.format(level))

    def _reads(self, statement: Statement) -> bool:
        return statement.effect is Effect.UNKNOWN if self.server.is_mysql else bool(statement.effect)

    # After a statement.

    def _note(self, tx: Transaction, statement: Statement) -> None:
        writes = statement.effect is Effect.WRITES
        tx.error = tx.error if self.server.is_mysql else None
        tx.has_written |= writes
        tx.has_locked |= statement.effect is Effect.LOCKS
        tx.may_have_written |= bool(statement.effect)
        tx.keeps_real |= statement.opens_cursor
        self.has_notified |= statement.notifies
        if self._reads(statement):
            tx.has_read, self._first_reader = True, self._first_reader or tx
        if statement.unlocks and (self.has_written or self._has_unclear_commit):  # it had to run, or the lock stays
            self.work.note_doubt("early-unlock", messages.SESSION_LOCK)
        if tx is self.root:
            self._count(writes, tx.has_locked)
        elif writes:
            self.root.writes_of_guests += 1
        for host in self._open:
            if host is not tx and statement.effect:
                host.has_guests = True
                host.writes_of_guests += writes and tx is not self.root
        for verb, name in statement.savepoints if tx is not self.root or tx.fails_by_rollback else ():
            self._note_savepoint(tx, verb, name)

    def _note_savepoint(self, tx: Transaction, verb: str, name: str) -> None:
        if verb == "savepoint":
            tx.savepoints.pop(name, None)
            tx.savepoints[name] = tx.writes_of_guests
        elif verb == "release" and name in tx.savepoints:
            while tx.savepoints.popitem()[0] != name:
                pass
        elif verb == "rollback" and name in tx.savepoints:
            if tx.savepoints[name] != tx.writes_of_guests:
                self.work.fail(WorkEnded(messages.OVERLAP))
            if name.startswith(("sa_savepoint_", "concordat_")):  # SQLAlchemy does not release it afterwards
                self._note_savepoint(tx, "release", name)

    async def _note_error(self, tx: Transaction, statement: Statement, error: BaseException) -> None:
        is_mysql, is_fatal = self.server.is_mysql, self.server.is_rolled_back_by(error)
        tx.error = error if is_fatal else tx.error
        tx.counts_as_written |= is_mysql and statement.effect >= Effect.LOCKS  # some rows or locks may stay
        tx.may_have_written |= bool(statement.effect)
        is_real = tx in self._open and not self._is_held and not (tx.is_bare and tx.statements > 1)
        if is_mysql and not isinstance(error, Exception | GeneratorExit):
            self.lose(WorkEnded(messages.INTERRUPTED))
        elif is_fatal and not is_real and (is_mysql or (tx.is_bare and not tx.savepoint)):
            self.lose(error if is_mysql and isinstance(error, Exception) else _failure(messages.BARE_FAILED, error))
        elif not is_real and sqlstate(error) in ("40001", "40P01"):
            self.work.fail(_failure(messages.CONFLICT, error))
        if tx is self.root:
            self.has_written |= tx.counts_as_written
        elif tx.is_bare:
            await self.end(tx, commits=tx.error is None and self._broken is None)

    # The end of a transaction.

    async def _commit(self, tx: Transaction) -> None:
        if tx.error is not None:
            if not tx.has_outer_savepoint:  # whose release reports the error
                self.work.fail(_failure(messages.COMMITTED_AFTER_ERROR, tx.error))
            await self._roll_back(tx)
            return
        if is_top := self._open[-1] is tx:
            await self._send_end()  # of a guest
        is_unclear = tx.may_have_written and not (tx.is_dirty or tx.has_guests or tx.keeps_real)
        if is_unclear and is_top and (tx.is_read_only or self.watchers):
            with self._own_statements():
                tx.has_written, tx.may_have_written = await self.server.has_written(tx), False
        if tx.is_read_only and tx.has_written:
            self.work.doubt("read-only", messages.READ_ONLY)
        is_checked = not (self.has_handle or tx.is_bare) and (tx.is_dirty or tx.may_have_written)
        is_checked = is_checked and await self.server.has_deferred_constraints()
        self._remove(tx)
        if is_top:
            self._ended = tx
        if is_checked:
            await self._send_end()
        self._has_unclear_commit |= tx.may_have_written
        self._count(tx.has_written or tx.counts_as_written, tx.has_locked)

    def _count(self, has_written: bool, has_locked: bool) -> None:
        self.has_written |= has_written
        self.has_locked |= has_locked
        self.commits += has_written

    async def _send_end(self) -> None:
        """Sends the end of the transaction that has committed last. Only in an endpoint it raises a violation."""
        tx, self._ended = self._ended, None
        if tx is None:
            return
        with self._own_statements():
            if not (self._is_held or tx.is_dirty or tx.keeps_real):
                if not (tx.may_have_written and await self.server.has_written(tx)):
                    self._is_used = True
                    return
                self.has_written = True
            checks = (tx.is_dirty or tx.may_have_written) and not self._open
            # A handler or a caller's block is one transaction, so it may satisfy a deferred constraint later.
            violation = await self.server.commit(tx, self.work, checks=checks, raises=not self.has_handle)
        if violation is None:
            self._is_held = True
            return
        if tx.is_bare:
            self.lose(_failure(messages.BARE_FAILED, violation))
        else:
            tx.error = violation
            await self._undo(tx)
        raise violation

    async def _roll_back(self, tx: Transaction) -> None:
        is_top = self._open[-1] is tx
        if is_top and tx.error is None:
            await self._send_end()  # of a guest
        elif is_top:
            self._ended = None
        self._remove(tx)
        if tx.has_written and tx.fails_by_rollback:
            self.work.fail(WorkEnded(messages.ROLLED_BACK), is_rollback=True)
        if tx.has_outer_savepoint or (is_top and not tx.has_guests and (tx.savepoint or not self._is_held)):
            await self._undo(tx)
        elif tx.error is not None:
            self.lose(_failure(messages.OVERLAP, tx.error))
        elif tx.has_written or tx.counts_as_written:
            self.work.fail(WorkEnded(messages.OVERLAP))
        elif is_top:
            self._ended = tx

    async def _undo(self, tx: Transaction) -> None:
        with self._own_statements():
            if tx.has_outer_savepoint:
                return
            if tx.savepoint:
                await self.server.roll_back(tx)
                return
            is_clean = tx.error is None and not (tx.is_dirty or tx.has_settings)
            if is_clean and not (tx.may_have_written and await self.server.has_written(tx)):
                self._is_used = self._must_roll_back = True
                return
        await self._restart(self.server.default_level or READ_COMMITTED, commits=False)
        self.has_written = self.has_notified = False
        self.gate._forget_deadlock()

    def _remove(self, tx: Transaction) -> None:
        self._open.remove(tx)
        self._turns.wake()

    @contextlib.contextmanager
    def _own_statements(self) -> Iterator[None]:
        """After an error in these, the state of the real transaction is unknown."""
        try:
            yield
        except Doubt:
            raise
        except BaseException as error:
            self.lose(error if isinstance(error, Exception) else WorkEnded(messages.INTERRUPTED))
            raise


def _failure(text: str, cause: BaseException) -> WorkEnded:
    error = WorkEnded(f"{text} ({describe(cause)})")
    error.__cause__ = cause
    return error
