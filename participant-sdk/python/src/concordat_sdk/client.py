"""Starts transactions. An abort is an exception, so that nobody takes it for a success."""

from __future__ import annotations

import json
import random
import re
import ssl
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from concordat_sdk.http_calls import Heard, ask, base_urls, bearer

LONGEST_PAUSE = 2.0
SHORTEST_ATTEMPT = 1.0  # a request that has less time would only make the outcome unknown
LONGEST_ATTEMPT = 7.0  # a node that is silent for longer is given up for the next one
PREFER = {"Prefer": "wait=2"}  # a node that works answers 202 after this time
XID = re.compile(r"[A-Za-z0-9._-]{1,64}")
BEGUN = "begun"


class TransactionError(Exception):
    def __init__(self, xid: str, reason: str) -> None:
        super().__init__(reason)
        self.xid = xid
        self.reason = reason


class Aborted(TransactionError):
    """Nothing has happened anywhere, or is undone."""

    def __init__(self, xid: str, reason: str, conflict: bool | None = None) -> None:
        super().__init__(xid, reason)
        self._conflict = conflict

    @property
    def is_conflict(self) -> bool:
        """Another transaction was in the way: the same work may succeed under a new xid."""
        if self._conflict is not None:
            return self._conflict
        # Nodes before 0.5.0 say it only in the text, directly after the participant's name.
        return self.reason.partition(": ")[2].startswith("retryable: ")


class OutcomeUnknown(TransactionError):
    """It may have been committed, or may still be. Submit the same again, with the same xid."""


class NotBegun(TransactionError):
    """Nothing was begun: no coordinator could be reached, or the submission is wrong."""


@dataclass(frozen=True)
class Committed:
    xid: str
    results: dict[str, Any]  # of a saga's steps, by their names
    answer: dict[str, Any]  # the whole of it


class Client:
    """Threads: any. `deadline` is how many seconds a call may take at most, beyond the timeout of a saga."""

    def __init__(
        self,
        coordinators: Iterable[str],
        *,
        token: str | None = None,
        tls: ssl.SSLContext | None = None,
        deadline: float = 30,
    ) -> None:
        self._coordinators = base_urls(coordinators)
        if not self._coordinators:
            raise ValueError("a client needs the URL of a coordinator")
        self._headers = bearer(token) | PREFER
        self._first = 0  # the node that answered last
        self._tls = tls
        self._deadline = deadline

    def submit(
        self,
        xid: str,
        *,
        branches: Sequence[Mapping[str, Any]] | None = None,
        steps: Sequence[Mapping[str, Any]] | None = None,
        locks: Sequence[Mapping[str, Any]] | None = None,
        protocol: str | None = None,
        timeout: float | None = None,
        wait_for: str | None = None,
        metadata: Mapping[str, str] | None = None,
    ) -> Committed:
        """Branches take effect together, or steps one after the other.

        Their members, and those of locks, are those of the API.

        The xid is yours, `[A-Za-z0-9._-]{1,64}`: however often the same submission is repeated under it, and by whom,
        it is carried out once. Raises Aborted, OutcomeUnknown or NotBegun. With `wait_for="begun"` the result says
        nothing about the outcome.
        """
        if not XID.fullmatch(xid):
            raise NotBegun(xid, f"the xid {xid!r} does not match {XID.pattern}")
        told = {
            "protocol": protocol or ("saga" if steps is not None else None),
            "branches": branches,
            "steps": steps,
            "locks": locks,
            "timeout": None if timeout is None else f"{round(timeout * 1000)}ms",
            "wait_for": wait_for,
            "metadata": metadata,
        }
        body = json.dumps({name: value for name, value in told.items() if value is not None}, allow_nan=False)
        end = time.monotonic() + self._deadline + (timeout or 0 if steps is not None else 0)
        last_start = end - min(SHORTEST_ATTEMPT, self._deadline / 4)
        may_be_begun, why, first, failures, nodes = False, "there was no time", self._first, 0, len(self._coordinators)
        while (now := time.monotonic()) < last_start:
            node = (first + failures) % nodes
            said = ask(
                "PUT",
                f"{self._coordinators[node]}/v1/transactions/{xid}",
                self._headers,
                body,
                timeout=min(end - now, LONGEST_ATTEMPT),
                tls=self._tls,
            )
            outcome, is_taken = said.body.get("outcome"), 200 <= said.status < 300
            if is_taken:
                self._first = node
            if outcome == "committed" or (is_taken and wait_for == BEGUN):
                return Committed(xid, _results(said), said.body)
            why = said.body.get("detail") or ("undecided" if is_taken else said.why)
            if outcome == "aborted":
                is_refused = said.body.get("reason") == "participant_refused"
                raise Aborted(xid, why, said.body.get("conflict", None if is_refused else False))
            may_be_begun |= is_taken or (said.is_sent and said.body.get("effect") != "none")
            if said.status >= 400 and not said.body.get("retryable", said.status >= 500):
                break
            if not is_taken and (failures := failures + 1) % nodes == 0:
                longest = min(LONGEST_PAUSE, 0.05 * 2 ** min(failures // nodes, 10))
                time.sleep(min(random.uniform(0, longest), max(0.0, end - time.monotonic())))
        raise (OutcomeUnknown if may_be_begun else NotBegun)(xid, why)


def _results(said: Heard) -> dict[str, Any]:
    return {
        branch["step"]: branch["result"]
        for branch in said.body.get("branches", [])
        if "step" in branch and "result" in branch
    }
