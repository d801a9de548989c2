"""Clients that hold locks and write into a database with their tokens, while nodes fail.

Each client believes in a lock as the API tells it to: until its ttl has passed since it sent the last renewal that was
answered, or until it gives the lock back. These times are compared afterwards, and so is what the database took.

Threads: one per client; the methods of LockHistory may be called from any.
"""

from __future__ import annotations

import itertools
import random
import threading
import time
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import psycopg
from stack import Answer, call

TTL_SECONDS = 3.0
LOCKS = ("reports", "billing/eu", "prices")
SHAPES: tuple[dict[str, Any], ...] = ({}, {}, {"mode": "shared"}, {"slots": 2}, {"slots": 3})


@dataclass(frozen=True)
class Hold:
    """A lock or one of its slots, and from when to when its client was sure to have it."""

    lock: str
    mode: str
    slots: int
    slot: int
    token: int
    begins: float
    ends: float

    @property
    def resource(self) -> str:
        return f"{self.lock}/{self.slot}" if self.slot else self.lock

    def may_be_beside(self, other: Hold) -> bool:
        if self.slot and other.slot:
            return self.slot != other.slot
        return self.mode == other.mode == "shared" and not self.slot and not other.slot and self.token == other.token


class LockHistory:
    """Of one group."""

    def __init__(self, urls: Sequence[str], database: str) -> None:
        self.urls = urls
        self.database = database
        self.holds: list[Hold] = []
        self.breaches: list[str] = []
        self.late_writes = 0

    def violations(self) -> list[str]:
        """Two who believed to have the same at the same time, more holders than slots, and writes out of order."""
        found = list(self.breaches)
        of_lock = defaultdict(list)
        for hold in sorted(self.holds, key=lambda one: one.begins):
            of_lock[hold.lock].append(hold)
        for holds in of_lock.values():
            for later, hold in enumerate(holds):
                beside = [other for other in holds[:later] if other.ends > hold.begins]
                found += [f"{other} and {hold}" for other in beside if not hold.may_be_beside(other)]
                if hold.slots and len(beside) + 1 > min(one.slots for one in [*beside, hold]):
                    found.append(f"too many: {[*beside, hold]}")
        with psycopg.connect(self.database, autocommit=True) as session:
            written = session.execute("SELECT resource, token FROM journal ORDER BY number").fetchall()
        highest: dict[str, int] = defaultdict(int)
        for resource, token in written:
            if token < highest[resource]:
                found.append(f"a write of {resource} with {token} behind one with {highest[resource]}")
            highest[resource] = max(highest[resource], token)
        return found


class LockClient:
    """One process that asks for locks again and again."""

    _names = itertools.count(1)

    def __init__(self, history: LockHistory, seed: int) -> None:
        self.history = history
        self.rng = random.Random(seed)
        self.session = ""
        self.renewed = 0.0  # when the last renewal that was answered was sent

    def run(self, until: threading.Event) -> None:
        with psycopg.connect(self.history.database, autocommit=True) as database:
            while not until.is_set():
                granted = self._ask(until)
                if granted:
                    self._hold(*granted, database, until)

    def _call(self, method: str, path: str, body: Any = None, seconds: float = 2.5, wait: int = 0) -> Answer:
        url = self.rng.choice(list(self.history.urls))
        return call(method, f"{url}/v1/{path}", body, timeout=seconds, headers={"Prefer": f"wait={wait}"})

    def _ask(self, until: threading.Event) -> tuple[str, dict[str, Any], float] | None:
        """The claim, the lock and when it was heard of; the same request until there is an answer."""
        claim = f"claim-{next(self._names):06}"
        body: dict[str, Any] = {"claim": claim, "locks": [{"name": self.rng.choice(LOCKS), **self.rng.choice(SHAPES)}]}
        opening = {"owner": "history", "ttl": f"{TTL_SECONDS:.0f}s"}
        while not until.is_set():
            if self.session and time.monotonic() > self.renewed + TTL_SECONDS / 3 and not self._renew():
                return None
            asked = time.monotonic()
            answer = self._call("POST", "locks", {**body, **({"session": self.session} if self.session else opening)}, wait=1)
            if answer.status in (200, 202):
                if not self.session:
                    self.session, self.renewed = answer.json["session"], asked
                if answer.status == 200:
                    return claim, answer.json["locks"][0], time.monotonic()
            elif answer.status in (409, 410):
                self.session = "" if answer.member("code") == "session-ended" else self.session
                return None
        return None

    def _renew(self) -> bool:
        """False: the session has ended."""
        sent = time.monotonic()
        answer = self._call("POST", f"sessions/{self.session}/renew", seconds=0.5)
        if answer.status == 200:
            self.renewed = sent
        elif answer.status == 410:
            self.session = ""
        return bool(self.session)

    def _hold(self, claim: str, lock: dict[str, Any], begins: float, database: psycopg.Connection, until: threading.Event) -> None:
        resource = f"{lock['name']}/{lock['slot']}" if "slot" in lock else lock["name"]
        session, is_silent = self.session, self.rng.random() < 0.2
        for _ in range(self.rng.randrange(1, 8)):
            if time.monotonic() > self.renewed + TTL_SECONDS / 3 and not is_silent and not self._renew():
                break
            self._write(database, resource, lock["token"])
            until.wait(self.rng.uniform(0, 0.4))
        ends = min(time.monotonic(), self.renewed + TTL_SECONDS)
        self.history.holds.append(Hold(lock["name"], lock["mode"], lock.get("slots", 0), lock.get("slot", 0), lock["token"], begins, ends))
        if is_silent:  # and writes on, whoever has it now
            until.wait(self.rng.uniform(0, 2 * TTL_SECONDS))
            self.renewed, self.session = 0.0, ""
            self._write(database, resource, lock["token"])
        elif self.session:
            self._call("DELETE", f"claims/{claim}?session={session}")

    def _write(self, database: psycopg.Connection, resource: str, token: int) -> None:
        try:
            database.execute("SELECT concordat_fence(%s, %s)", (resource, token))
            with database.transaction():
                database.execute("SELECT concordat_fenced(%s, %s)", (resource, token))
                database.execute("INSERT INTO journal (resource, token) VALUES (%s, %s)", (resource, token))
        except psycopg.DatabaseError as refusal:
            if refusal.sqlstate != "LK409":
                raise
            self.history.late_writes += 1
            if time.monotonic() < self.renewed + TTL_SECONDS:
                self.history.breaches.append(f"a holder of {resource} that is in time is refused: {refusal}")
