"""What the protocol needs from a database. `sql` implements it for PostgreSQL, and `mysql` for MySQL and MariaDB."""

from __future__ import annotations

import json
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import Any

from concordat_sdk._internal.inner.server import Server
from concordat_sdk._internal.inner.transactions import InnerTransactions
from concordat_sdk._internal.inner.work_state import WorkState
from concordat_sdk._internal.shared import schema_floor
from concordat_sdk._internal.shared.calls import Call, Reply, reply_of
from concordat_sdk._internal.shared.doubts import Doubts
from concordat_sdk._internal.shared.stores.blockers import Answer
from concordat_sdk._internal.shared.stores.connections import DecisionConnections
from concordat_sdk._internal.shared.stores.identity import Identity
from concordat_sdk.errors import Refused, Unavailable, error_code
from concordat_sdk.options import Settings
from concordat_sdk.store import Adapter, Value

INSTALL = "run the application's migrations, or concordat schema apply --database URL"
MAX_INTEGER = 2**31 - 1
PING = "SELECT 1"
_SHARES_POOL = "the result of a prepare needs a connection outside the pool of the work: set decision_store"


@dataclass(frozen=True)
class SchemaInfo:
    """The result of concordat_ready()."""

    schema: str
    prefix: str  # the database's share of the ids of prepared transactions
    confirm: bool  # answers must wait for a synchronous standby
    refusal: str | None  # why the service prepares no transaction
    keeps_results: bool  # and returns the metadata of a reservation


class Attempt(ABC):
    """One transaction of the work. It begins with a claim or with `join`. Only one thread or task may call it."""

    is_broken = False  # the connection was lost before anything could commit
    _use: str | None = None  # that is stored with the claimed work
    _holds_rows = False  # joined work has written or locked, and has the lock against a second request
    _tx: Any  # of the store. That of an open part changes with the thread
    _answer: Reply | None = None  # to a prepare that this attempt has recorded, if its work must not run

    def __init__(self, store: Adapter, info: SchemaInfo) -> None:
        self.info = info
        self._store = store

    def _read_claim(self, claimed: Any) -> Any:
        """Keeps the use that a claim has returned, or raises its refusal."""
        if claimed and "refusal" in claimed:
            raise Refused(claimed["refusal"])
        self._use = claimed.get("use") if claimed else None
        return claimed

    def _takes_entry(self) -> bool:
        """Offers the attempt to do what `Database.enter` does. Returns whether `_transaction_for` will."""
        return False

    def _transaction_for(self, call: Call) -> AbstractAsyncContextManager[Any]:
        """Does what `transaction` does, if `claim` follows. It may send the statements of the claim early."""
        return self.transaction()

    def _server(self) -> Server:
        """Returns the real transaction of a function, after the claim."""
        raise NotImplementedError

    async def _open_part(self, xid: str, participant: str, access: str) -> Server | None:
        """Does what `join` does, for work with inner transactions. Returns the real transaction, or None."""
        raise NotImplementedError

    async def _end_part(self, xid: str, inner: InnerTransactions, access: str, has_hooks: bool) -> bool:
        """Does what `end_joined` does, after `_open_part`. Raises AlreadyJoined."""
        raise NotImplementedError

    async def _keep_result(self, call: Call, result: str) -> None:
        """Stores the result of a claimed branch, before `prepare`."""
        raise NotImplementedError

    async def _limit_idle_time(self, milliseconds: int) -> None:
        """Lets the database end the session if it stays idle. The limit ends with the attempt."""
        raise NotImplementedError

    @abstractmethod
    def transaction(self) -> AbstractAsyncContextManager[Any]:
        """Surrounds all other calls, and yields the store's transaction. An error rolls back what is not prepared."""

    @abstractmethod
    async def claim(self, call: Call) -> bool:
        """Claims the branch. Returns False if another call has it."""

    @abstractmethod
    async def prepare(self) -> None:
        """Prepares a claimed branch."""

    @abstractmethod
    async def leave(self, call: Call, result: str | None) -> None:
        """Writes the outcome of work in one phase. It is committed by the end of the transaction."""

    @abstractmethod
    async def claim_reservation(self, call: Call) -> Any:
        """Claims a reservation. Returns None if the function must not run. Commit and abort get the `payload`."""

    @abstractmethod
    async def leave_reservation(self, call: Call, payload: str | None, *, result: str | None = None) -> None:
        """Does for a reservation what `leave` does. Only a prepare passes the payload and a result."""

    @abstractmethod
    async def join(self, xid: str, participant: str, access: str) -> bool:
        """Begins joined work of a store that reports no statements. Returns False if the service already takes part."""

    @abstractmethod
    async def end_joined(self, xid: str, has_hooks: bool) -> bool:
        """Ends joined work. Returns whether it needs a step."""

    @abstractmethod
    async def claim_joined(self, xid: str, branch: int) -> bool:
        """Makes joined work a branch. Returns False if the branch is aborted."""


class Database(ABC):
    """Calls Concordat's SQL. Any thread may call it.

    Methods with `tx` run in that transaction. `enter` and attempts use the application's pool. All others use the
    connections for decisions.
    """

    sees_writes = True  # the server tells whether a transaction has written

    def __init__(self, store: Adapter, connections: DecisionConnections, settings: Settings) -> None:
        self.store = store
        self.info: SchemaInfo | None = None
        self.awaits_repair = False  # a migration, a grant or a new standby would change `info`
        self._connections = connections
        self._settings = settings
        self._identity = Identity(self._identify)
        self._doubts = Doubts()
        self._is_part: Callable[[str, int], bool] = lambda _xid, _branch: False  # that this process has prepared
        self._is_migrating = False  # only recovery runs: it must end the branches that block the upgrade of old tables

    def _inner(self, server: Server, work: WorkState, *, is_function: bool = False) -> InnerTransactions:
        return InnerTransactions(server, work, self._connections._scheduler, is_function=is_function)

    async def _fence(self, tx: Any, lock: str, token: int, work: WorkState | None) -> None:
        await self.fence(tx, lock, token)
        if work is not None:
            work.fenced.add(lock)

    async def _identify(self, earlier: str) -> str:
        return str(await self._decide("identify", earlier))

    async def _facts(self) -> str:
        """Returns the result of concordat_facts()."""
        return str(await self._decide("facts"))

    async def _check_abort(self, call: Call) -> Reply | None:
        """Returns the reply if an abort must not go on. MySQL's procedures check that as they abort."""
        return None

    async def _blockers(self) -> Answer:
        """Asks which prepared transactions keep others waiting."""
        return Answer()

    async def check(self) -> str | None:
        """Reads the schema's state again. Returns what keeps the service from taking part, and the remedy."""
        refusals = self._connections._refusals
        problem = await self._read_info()
        if problem and self._connections._refusals == refusals:  # a full server would not grant them again
            await self._connections.close_idle()  # a corrected setting or a fail-over needs new sessions
        return self.store.configuration_problem() or problem

    async def schema_info(self) -> SchemaInfo:
        """Returns the last known state of the schema. Raises Unavailable if there is none."""
        problem = None if self.info else await self.check()
        if self.info is None:
            raise Unavailable(problem)
        return self.info

    async def _require_results(self, prepares: bool) -> None:
        """Raises Refused if the result of a prepare or a reservation cannot be stored."""
        if not (await self.schema_info()).keeps_results:
            await self._read_info()  # the schema may have been upgraded meanwhile
        if not (await self.schema_info()).keeps_results:
            raise Refused(schema_floor.TOO_OLD_FOR.format("results"))
        if prepares and self._connections._uses_pool and self._settings.decision_store is None:
            raise Refused(_SHARES_POOL)

    async def is_alive(self, tx: Any) -> bool:
        """Tells whether the server still answers on the connection of `tx`."""
        try:
            await self.store.query(PING, (), tx)
        except Exception as error:  # noqa: BLE001 - stores raise the errors of their libraries
            return bool(error_code(error)) and not self.store.is_lost(error)
        return True

    async def serve(self, call: Call) -> Reply:
        """Answers a call that needs neither work nor a prepared transaction."""
        values = (call.operation, call.xid, call.branch, json.dumps(call.body), call.capability)
        return reply_of(await self._decide("serve", *values))

    async def in_doubt(self, older_than_ms: int) -> Any:
        """Lists the prepared branches of this age, the oldest first."""
        return json.loads(await self._decide("in_doubt", older_than_ms))

    async def reservations_in_doubt(self, names: Sequence[str], older_than_ms: int) -> Any:
        """Lists the open reservations of these participants and of this age, the oldest first."""
        return json.loads(await self._decide("reservations_in_doubt", json.dumps(names), older_than_ms))

    async def outcomes(self, branches: Sequence[tuple[str, int]]) -> Any:
        """Lists those of the prepared branches that have ended, each with its `outcome`."""
        text = json.dumps([{"xid": xid, "branch": branch} for xid, branch in branches])
        return json.loads(await self._decide("outcomes", text))

    async def propose(self, xid: str, branch: int, overdue_ms: int) -> Any:
        """Starts a ballot. Returns its `requests`, or nothing."""
        return json.loads(await self._decide("propose", xid, branch, min(overdue_ms, MAX_INTEGER)))

    async def tally(self, xid: str, branch: int, ballot: str, answers: Sequence[Mapping[str, Any]]) -> Any:
        """Counts the answers of a ballot. Returns the `outcome`, more `requests`, or nothing."""
        return json.loads(await self._decide("tally", xid, branch, ballot, json.dumps(answers)))

    @abstractmethod
    async def attempt(self) -> Attempt:
        """Returns a new attempt, which has no connection yet."""

    @abstractmethod
    async def enter(self, call: Call, release_when_begun: bool | None = None) -> Reply | None:
        """Precedes a prepare. Returns the reply if the work must not run. Reservations pass `release_when_begun`."""

    async def enter_all(self, calls: Sequence[Call]) -> list[int]:
        """Records several prepares. Returns the positions of those whose work must run. The others need `enter`."""
        return []

    @abstractmethod
    async def earlier_vote(self, call: Call) -> Reply | None:
        """Returns the vote of a repeated prepare. The pool may be waiting for the rows of this very branch."""

    @abstractmethod
    async def vote(self, call: Call) -> Reply:
        """Answers the prepare of joined work from the state of its branch."""

    @abstractmethod
    async def answer(self, call: Call, reason: str | None = None, error: Exception | None = None) -> Reply:
        """Answers a call from the state of its branch. With a reason, it first refuses the branch if it can.

        `error` is the cause of the reason, and decides whether that is a conflict.
        """

    @abstractmethod
    async def end_prepared(self, call: Call) -> tuple[bool, Reply | None]:
        """Commits or rolls back a prepared transaction. Returns whether there was one, and the reply if it is known."""

    @abstractmethod
    async def fence(self, tx: Any, lock: str, token: int) -> None:
        """Compares a token. A new one is first stored in a transaction of its own, so that it outlives a rollback."""

    @abstractmethod
    async def forget(self) -> bool:
        """Deletes old records. Returns whether there are more."""

    @abstractmethod
    async def _read_info(self) -> str | None:
        """Sets `info` if the database answers, or clears it if the schema is too old. Returns the problem."""

    @abstractmethod
    async def _decide(self, name: str, *values: Value) -> Any:
        """Calls a function or a procedure on a connection for decisions."""
