"""A participant's side of the protocol: what is asked over HTTP, and what the database answers.

Everything is a coroutine. Services whose store blocks run the same ones: see store.Blocking.
"""

from __future__ import annotations

import inspect
import json
import logging
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from concordat_sdk.store import AsyncStore, Blocking, Value, first_line, message, sqlstate

log = logging.getLogger("concordat")

FIRST_UNDO_BRANCH = 32768
ORDERS = ("prepare", "commit", "abort", "commit-one-phase", "learn", "seal", "pre-commit")
BALLOTS = ("ballots/promise", "ballots/accept")
ROUTE = re.compile(rf"/([A-Za-z0-9._-]{{1,64}})/(0|[1-9][0-9]{{0,4}})(?:/({'|'.join((*ORDERS, *BALLOTS))}))?\Z")
NOT_HERE = ("42704", "0A000", "55000")  # no such prepared transaction, another database's, another replica is ending it
SCHEMA_VERSION = 1
YES = '{"status": 200, "vote": "yes"}'


class Refused(Exception):
    """Raised by the work: it refuses, and with it the transaction or the saga. Clients read the reason."""


class Reply(NamedTuple):
    status: int
    body: str  # JSON


class _Prepared(Exception):
    """Ends the library's transaction with a ROLLBACK, of an empty one: what it does after a commit must not run yet."""


class _Known(Exception):
    """Another delivery has done the work, or is at it."""


@dataclass
class Call:
    """A branch, and what is to be done with it."""

    operation: str
    xid: str
    branch: int
    body: dict[str, Any] = field(default_factory=dict)
    work: str | None = None  # the header Concordat-Work
    capability: str | None = None

    @property
    def is_work(self) -> bool:
        return self.operation in ("prepare", "commit-one-phase")


def read_call(method: str, path: str, headers: Mapping[str, str], body: bytes) -> Call | Reply:
    """The Reply is a refusal. `headers` has lower-case names."""
    found = ROUTE.search(path)
    if not found or int(found[2]) > 65535:
        return _refusal(404, "no such path")
    operation = found[3] or "status"
    if method != ("GET" if operation == "status" else "POST"):
        return _refusal(405, "another method is needed")
    try:
        told = json.loads(body or b"{}")
        if operation in ORDERS and (told["operation"] != operation or type(told["epoch"]) is not int):
            raise ValueError("operation or epoch")
        capability = told.get("capability") or headers.get("concordat-capability")
    except (ValueError, KeyError, TypeError, AttributeError):
        return _refusal(
            400, "the body is no JSON object, lacks operation or epoch, or names another operation than the path"
        )
    return Call(
        operation.removeprefix("ballots/"), found[1], int(found[2]), told, headers.get("concordat-work"), capability
    )


def _refusal(status: int, reason: str) -> Reply:
    return Reply(status, json.dumps({"status": status, "reason": reason}))


def later(reason: str) -> Reply:
    return Reply(503, json.dumps({"status": 503, "retry_after_ms": 50, "reason": reason}))


class Protocol:
    """Threads: any. What it remembers is read from the database again when that says something else."""

    def __init__(self, store: AsyncStore[Any] | Blocking, max_prepares: int) -> None:
        self.works: dict[str, Callable[..., Any]] = {}
        self.undoes: dict[str, Callable[..., Any]] = {}
        self._store = store
        self._max_prepares = max_prepares
        self._home: dict[str, Any] = {}

    async def look(self) -> str | None:
        """What keeps the service from taking part, with what mends it."""
        try:
            home = json.loads(await self._store.query("SELECT concordat_ready(%s)", [self._max_prepares], None))
        except Exception as error:  # noqa: BLE001 - stores raise what their library does
            if sqlstate(error) == "42883":
                return (
                    "the database lacks Concordat's functions, or search_path does not lead to them: "
                    "concordat schema apply --database URL"
                )
            return f"the database does not answer: {message(error)}"
        if home["version"] < SCHEMA_VERSION:
            return "Concordat's functions are of an earlier version: concordat schema apply --database URL"
        self._home = home
        return home["problem"]  # type: ignore[no-any-return]

    async def _at(self) -> dict[str, Any]:
        if not self._home and (problem := await self.look()) and not self._home:
            raise RuntimeError(problem)
        return self._home

    async def call(self, name: str, *values: Value, tx: Any = None) -> Any:
        """One of the SQL functions, wherever search_path leads to."""
        home = await self._at()
        return await self._store.query(
            f"SELECT {home['schema']}.concordat_{name}({', '.join(['%s'] * len(values))})", values, tx
        )

    async def answer(self, call: Call) -> Reply:
        if call.is_work:
            text = await self._work(call)
        elif call.operation in ("commit", "abort"):
            text = await self.finish(call.operation, call.xid, call.branch)
        else:
            text = await self.call(
                "serve", call.operation, call.xid, call.branch, json.dumps(call.body), call.capability
            )
        status = json.loads(text).get("status", 200)
        if status == 409 and call.operation in ("commit", "abort"):  # concordat_alarm has it as well
            log.error("%s/%s: %s was decided: %s", call.xid, call.branch, call.operation, text)
        return Reply(status, text)

    async def _work(self, call: Call) -> str:
        payload = call.body.pop("payload", None)
        branch: tuple[str, int] = (call.xid, call.branch)
        try:
            if call.operation == "prepare":
                known = await self.call("enter", *branch, json.dumps(call.body), json.dumps(payload), call.work)
                if known is not None:
                    return str(known)
            async with self._store.transaction() as tx:
                in_one_phase = call.operation != "prepare"
                ending = await self.call("claim", *branch, in_one_phase, tx=tx)
                if ending is None:
                    raise _Known
                undone, result = await self._run_work(call, payload, tx)
                await self._store.query(ending, (), tx)
                if not in_one_phase:
                    raise _Prepared
                await self.call("leave", *branch, undone, result, tx=tx)
        except _Prepared:
            if not self._home["confirm"]:
                return YES
        except _Known:
            return str(await self.call("answer", call.operation, *branch))
        except Refused as refusal:
            return str(await self.call("answer", call.operation, *branch, first_line(str(refusal))))
        except Exception as error:
            if self._store.is_lost(error):
                raise  # the effect is unknown: the coordinator asks again
            state = sqlstate(error)
            reason = message(error) if state else f"{type(error).__name__}: {message(error)}"
            log.warning("%s/%s: %s", *branch, reason, exc_info=None if state else error)
            return str(await self.call("answer", call.operation, *branch, reason, state))
        if call.operation == "prepare" or self._home["confirm"]:  # this call waits for the synchronous standby
            return str(await self.call("answer", call.operation, *branch))
        return '{"status": 200, "outcome": "committed"' + (f', "result": {result}}}' if result else "}")

    async def _run_work(self, call: Call, payload: Any, tx: Any) -> tuple[int | None, str | None]:
        """The branch of the step that was undone, and the result as JSON."""
        name = next(iter(self.works)) if len(self.works) == 1 else call.body.get("participant")
        if name not in self.works:
            raise Refused(f"this service has no participant {name}")
        undone = None
        if (
            call.operation == "commit-one-phase"
            and call.branch >= FIRST_UNDO_BRANCH
            and isinstance(payload, dict)
            and "compensates" in payload
        ):
            undone = payload["branch"]
        if undone is None:
            done = self.works[name](tx, payload)
        elif name in self.undoes:
            done = self.undoes[name](tx, payload["payload"], payload["result"])
        else:
            raise Refused(f"this service has no undo {name}")
        if inspect.isawaitable(done):
            done = await done
        if done is None or undone is not None or call.operation == "prepare":  # only steps have results
            return undone, None
        return undone, json.dumps(done, allow_nan=False)

    async def finish(self, operation: str, xid: str, branch: int) -> str:
        """Commits or aborts a branch, whatever its state."""
        home = await self._at()
        verb = "COMMIT" if operation == "commit" else "ROLLBACK"
        try:
            await self._store.query(f"{verb} PREPARED '{home['prefix']}:{xid}:{branch}'", (), None)
            if operation == "commit" and not home["confirm"]:
                return '{"status": 200, "outcome": "committed"}'
        except Exception as error:
            if sqlstate(error) not in NOT_HERE:
                raise
            await self.look()  # the prefix may be another one now
        return str(
            await self.call(
                "answer", operation, xid, branch, "the transaction was aborted" if operation == "abort" else None
            )
        )
