"""What Locks and AsyncLocks share: they open sessions, claim locks, and run work under them."""

from __future__ import annotations

import contextlib
import contextvars
import functools
import logging
import math
import time
import uuid
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from typing import Any, Generic, TypeVar
from urllib.parse import quote

from concordat_sdk._internal.locks.lease import Lease, now
from concordat_sdk._internal.locks.session import Session
from concordat_sdk._internal.shared import codec, outages
from concordat_sdk._internal.shared.concurrency import Scheduler, Tasks, Threads, call_function, pause
from concordat_sdk._internal.shared.coordinators.exchange import Exchange, duration
from concordat_sdk.locks.held import AsyncLock, Held
from concordat_sdk.locks.values import (
    LockError,
    LockLost,
    LockOptions,
    LockState,
    LockTaken,
    Wanted,
    read_state,
    write_request,
)

log = logging.getLogger("concordat")

L = TypeVar("L", bound=Held)
HOLD_SECONDS = 5  # that a node may keep a request waiting
ANSWER_SECONDS = 3  # beyond that, until the next node is asked
LEAST_PATIENCE = 10  # seconds without an answer, however short the wait is: an election fits in
RETRY_SECONDS = 0.5
TRANSIENT = ("unavailable", "session-ended", "claim-ended", "closed")

_kept: contextvars.ContextVar[tuple[Held, ...]] = contextvars.ContextVar("concordat_locks", default=())


class Owner(Generic[L]):
    """Has at most one session, and opens another when that has ended. Any thread may call it."""

    def __init__(self, kind: type[L], coordinators: Iterable[str], name: str, options: LockOptions) -> None:
        if unknown := options.keys() - LockOptions.__annotations__.keys():
            raise TypeError(f"unexpected keyword argument {min(unknown)!r}")
        self._ttl, delay = options.get("ttl", 15), options.get("delay", 0)
        if not (1 <= self._ttl <= 60 and 0 <= delay <= 60):
            raise ValueError("ttl must be from 1 to 60 seconds, and delay from 0 to 60")
        self._kind = kind
        self._is_async = issubclass(kind, AsyncLock)
        self._scheduler: Scheduler = Tasks() if self._is_async else Threads()
        access = options.get("token"), options.get("tls"), options.get("deadline", 30)
        self._exchange = Exchange(
            coordinators, *access, self._scheduler.request, functools.partial(pause, self._scheduler)
        )
        self._opening = {"owner": name, "ttl": duration(self._ttl), "delay": duration(delay)}
        self._metadata = dict(options.get("metadata", {}))
        self._under = options.get("under")
        self._session: Session | None = None
        self._session_turn = self._scheduler.semaphore()
        self._closed = self._scheduler.event()

    async def acquire(self, wanted: Sequence[Wanted], wait: float | None) -> L:
        """Claims the locks together. None waits without a limit, and 0 only tries."""
        claim = {"locks": [write_request(one) for one in wanted], "queue": wait is None or wait > 0}
        end = time.monotonic() + (math.inf if wait is None else wait)
        try:
            return await self._claim_nested(await self._open(end), claim, end)
        except LockError as error:
            if error.code != "session-ended":
                raise
        return await self._claim_nested(await self._open(end), claim, end)

    async def try_acquire(self, wanted: Sequence[Wanted]) -> L | None:
        """Claims the locks if they are free."""
        try:
            return await self.acquire(wanted, 0)
        except LockTaken:
            return None

    @contextlib.asynccontextmanager
    async def hold(self, wanted: Sequence[Wanted], wait: float | None) -> AsyncIterator[L]:
        """Keeps the locks during the block."""
        async with _keeping(lock := await self.acquire(wanted, wait)):
            yield lock

    async def lead(self, name: str, work: Callable[[L], object]) -> None:
        """Runs the work whenever this owner has the lock, until `close`."""
        while not self._closed.is_set():
            try:
                lock = await self.acquire([name], None)
            except LockError as error:
                await self._wait_after(error)
                continue
            with contextlib.suppress(LockLost):
                async with _keeping(lock):
                    await call_function(work, lock, self._is_async)

    async def once(self, name: str, key: str, work: Callable[[L], object], wait: float | None) -> bool:
        """Runs the work under the lock, unless it is done. Returns whether it has run."""
        path = f"{_path_of(name)}/done"
        lock = await self.acquire([name], wait)
        async with _keeping(lock):
            if (await self._request("GET", f"{path}?name={quote(key, safe='')}", None, "name"))["done"]:
                return False
            lock.check()
            await call_function(work, lock, self._is_async)
            lock.check()
            lock._watch.before_once()
            await self._request("POST", path, {"name": key}, "done")
        return True

    async def state(self, name: str, seen: LockState | None = None) -> LockState:
        """Reads a lock. With `seen` the node waits a while for a change."""
        if seen is None:
            return read_state(await self._request("GET", _path_of(name), None, "name"))
        path = f"{_path_of(name)}?unless_version={seen.version}"
        return read_state(await self._request("GET", path, None, "name", HOLD_SECONDS))

    async def next_state(self, name: str, seen: LockState | None) -> LockState | None:
        """Waits until the lock differs from `seen`. Returns None after `close`."""
        while not self._closed.is_set():
            try:
                if (state := await self.state(name, seen)) != seen:
                    return state
            except LockError as error:
                await self._wait_after(error)
        return None

    async def set_metadata(self, metadata: Mapping[str, str]) -> None:
        """Changes the metadata of the present session and of later ones."""
        async with self._turn(math.inf):
            try:
                if self._session and self._session.time_left():
                    await self._request(
                        "POST", f"/v1/sessions/{self._session.name}/metadata", {"metadata": metadata}, "owner"
                    )
            except LockError as error:
                if error.code != "session-ended":
                    raise
            self._metadata = dict(metadata)

    async def close(self) -> None:
        """Frees all locks, and ends all calls."""
        self._closed.set()
        if self._session:
            await self._session.close()

    @contextlib.asynccontextmanager
    async def _turn(self, end: float) -> AsyncIterator[None]:
        if not await self._scheduler.acquire(self._session_turn, self._patience(end)):
            raise LockError("unavailable", "no coordinator has answered the request for a session")
        try:
            yield
        finally:
            self._session_turn.release()

    async def _open(self, end: float) -> Session:
        async with self._turn(end):
            if self._session is None or not self._session.time_left():
                sent, body = now(), {**self._opening, "key": uuid.uuid4().hex, "metadata": self._metadata}
                name = (await self._request("POST", "/v1/sessions", body, "session", end=end))["session"]
                self._session = Session(name, Lease(self._ttl, sent), self._exchange, self._scheduler)
                if self._closed.is_set():
                    await self._session.close()
            return self._session

    async def _claim_nested(self, session: Session, claim: Mapping[str, Any], end: float) -> L:
        """Names the lock that the caller keeps meanwhile, so that the coordinators can see a deadlock."""
        kept = [lock for lock in _kept.get() if lock._session is session and lock.is_held]
        # A task that inherits the context is another holder, so it must not enter a lock that it asks for.
        is_repeated = any(one["name"] in lock.tokens for lock in kept for one in claim["locks"])
        under = kept[-1]._id if kept and not is_repeated else self._under
        if under and claim["queue"]:
            try:
                return await self._claim(session, {**claim, "under": under}, end)
            except LockError as error:
                if error.code not in ("claim-ended", "invalid-request"):  # the outer lock was released meanwhile
                    raise
        return await self._claim(session, claim, end)

    async def _claim(self, session: Session, claim: Mapping[str, Any], end: float) -> L:
        session.request(name := uuid.uuid4().hex)
        try:
            granted = await self._wait_for_grant({**claim, "session": session.name, "claim": name}, end)
            lock = self._kind(session, name, granted, self._scheduler.event())
            if not session.grant(name, lock._lose):
                raise LockError("session-ended", "the session was not renewed in time")
        except BaseException as error:
            if isinstance(error, LockError) and error.code == "session-ended":
                session.end()
            await session.release(name)
            raise
        return lock

    async def _wait_for_grant(self, claim: Mapping[str, Any], end: float) -> list[dict[str, Any]]:
        names = [one["name"] for one in claim["locks"]]
        while True:
            hold = math.ceil(min(max(end - time.monotonic(), 0), HOLD_SECONDS))
            answer = await self._request("POST", "/v1/locks", claim, "state", hold, end)
            if answer["state"] == "held":
                return sorted(answer["locks"], key=lambda one: names.index(one["name"]))
            if time.monotonic() >= end:
                raise LockTaken("lock-taken", f"the lock {', '.join(names)} did not become free in time")

    async def _request(
        self, method: str, path: str, body: object, member: str, hold: int = 0, end: float = math.inf
    ) -> dict[str, Any]:
        text, seconds = None if body is None else codec.encode(body), hold + self._patience(end)
        response = await self._exchange.request(
            method,
            path,
            text,
            expects=(member,),
            hold=hold,
            seconds=seconds,
            attempt=hold + ANSWER_SECONDS,
            is_wanted=lambda: not self._closed.is_set(),
        )
        if response.is_success:
            return response.body
        if self._closed.is_set():
            raise LockError("closed", "the locks are closed")
        code = (response.code or "rejected") if response.status else "unavailable"
        kind = LockTaken if code == "lock-taken" else LockError
        raise outages.after(response.status, code, kind(code, response.detail))

    def _patience(self, end: float) -> float:
        return min(self._exchange.deadline, max(end - time.monotonic(), LEAST_PATIENCE))

    async def _wait_after(self, error: LockError) -> None:
        """Raises an error that waiting does not correct."""
        if error.code not in TRANSIENT:
            raise error
        if not await self._scheduler.wait(self._closed, RETRY_SECONDS):
            log.warning("a request for a lock is repeated: %s", error)


@contextlib.asynccontextmanager
async def _keeping(lock: Held) -> AsyncIterator[None]:
    _kept.set((*_kept.get(), lock))
    try:
        async with lock._guarding():
            yield
    finally:  # not reset(), because FastAPI runs the two halves of a `def` dependency in different contexts
        _kept.set(tuple(one for one in _kept.get() if one is not lock))
        await lock._release()


def _path_of(name: str) -> str:
    return f"/v1/locks/{quote(name, safe='')}"
