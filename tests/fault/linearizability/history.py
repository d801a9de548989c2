"""Clients that write down what they asked, when, and what they heard, for checker/main.go.

Each transaction gets a few clients at random nodes at the same time. Who hears "no effect" believes it, and who hears
nothing asks no second time: repetitions would hide a wrong answer to the first one.

Threads: one per client, inside attend(); the methods may be called from any.
"""

from __future__ import annotations

import json
import random
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TextIO

from stack import Answer, call, wait_until

PARTICIPANTS = ("left", "right")
PATIENCE_SECONDS = 8.0
STAGES = {"active": 1, "precommitted": 1, "committing": 2, "aborting": 2, "committed": 3, "aborted": 3}
PROBLEMS = {"transaction-not-found": "missing", "registration-closed": "closed", "already-decided": "contradicted"}


def branch(rng: random.Random, number: int) -> dict[str, Any]:
    """Most vote yes, some only after a while: then a leader can be lost between BEGIN and the decision."""
    vote = "no" if rng.random() < 0.1 else "yes"
    seconds = rng.choice((0, 0, 0, 0.1, 0.5, 1.5))
    return {"participant": PARTICIPANTS[number % 2], "payload": {"vote": vote, "seconds": seconds}}


@dataclass(frozen=True)
class Question:
    kind: str
    method: str
    path: str = ""
    body: Any = None
    branches: int = 0


def opening(rng: random.Random) -> Question:
    """What begins a transaction: all at once, or open for branches."""
    branches = [branch(rng, number) for number in range(2)]
    if rng.random() < 0.6:
        return Question("submit", "PUT", body={"branches": branches, "timeout": "3s", "wait_for": "decision"}, branches=2)
    return Question("begin", "PUT", body={"mode": "interactive", "timeout": "3s"})


def later(rng: random.Random, is_interactive: bool) -> Question:
    choices = [Question("get", "GET")] * 5 + [Question("abort", "POST", "/abort", {})]
    if is_interactive:
        choices += [Question("enlist", "POST", "/branches", branch(rng, rng.randrange(2)))] * 3
        choices += [Question("commit", "POST", "/commit", {"wait_for": "decision"})] * 2
    return rng.choice(choices)


class Unexpected(Exception):
    """An answer that no client here should get."""


class History:
    """Of one group, written to `file` line by line."""

    def __init__(self, urls: Sequence[str], file: Path) -> None:
        self.urls = urls
        self.unexpected: list[str] = []
        self.counts: dict[str, int] = {}
        self._lock = threading.Lock()
        self._file: TextIO = file.open("w", encoding="ascii")
        self._clients = 0

    def close(self) -> None:
        self._file.close()

    def attend(self, xid: str, seed: int) -> None:
        """One client opens the transaction; others look at it and take part, until they have asked five times."""
        rng = random.Random(seed)
        first = opening(rng)
        seeds = [rng.randrange(2**32) for _ in range(3)]
        threads = [threading.Thread(target=self._client, args=(xid, [first], seeds[0], first.kind == "begin"))]
        threads += [threading.Thread(target=self._client, args=(xid, [], seed, first.kind == "begin"))
                    for seed in seeds[1:]]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()

    def settle(self, xid: str) -> None:
        """Nothing is broken any more: asked until the answer is final."""
        url = self.urls[0]
        wait_until(lambda: self._ask(0, xid, url, Question("get", "GET"), {}) in ("missing", "final"),
                   f"{xid} has an end")

    def _client(self, xid: str, questions: list[Question], seed: int, is_interactive: bool) -> None:
        rng = random.Random(seed)
        with self._lock:
            self._clients += 1
            number = self._clients
        known: dict[str, dict[str, Any]] = {}
        for _ in range(5):
            question = questions.pop() if questions else later(rng, is_interactive)
            self._ask(number, xid, rng.choice(self.urls), question, known)

    def _ask(self, client: int, xid: str, url: str, question: Question, known: dict[str, dict[str, Any]]) -> str:
        """`known`: what this client has seen, by its ETag. 304 says that it is still so."""
        headers = {"If-None-Match": next(reversed(known))} if known and question.kind == "get" else {}
        asked_at = time.monotonic_ns()
        answer = call(question.method, f"{url}/v1/transactions/{xid}{question.path}", question.body,
                      timeout=PATIENCE_SECONDS, headers=headers)
        heard_at = time.monotonic_ns()
        try:
            heard = known[answer.headers["etag"]] if answer.status == 304 else understood(answer)
        except Unexpected as surprise:
            with self._lock:
                self.unexpected.append(f"{question.kind} {xid}: {surprise}")
            return "unexpected"
        if heard["kind"] == "seen":
            known.pop(answer.headers["etag"], None)
            known[answer.headers["etag"]] = heard
        line = json.dumps({"xid": xid, "client": client, "call": asked_at, "return": heard_at,
                           "asked": {"kind": question.kind, "branches": question.branches}, "heard": heard})
        with self._lock:
            self._file.write(line + "\n")
            name = f"{question.kind} {heard['kind']}"
            self.counts[name] = self.counts.get(name, 0) + 1
        return "final" if heard.get("stage") == 3 else str(heard["kind"])


def understood(answer: Answer) -> dict[str, Any]:
    """What a client may conclude from an answer."""
    if answer.status == 0:
        return {"kind": "unknown"}
    state = answer.member("state")
    if answer.status < 300 and state in STAGES:
        return {"kind": "seen", "stage": STAGES[state], "outcome": answer.member("outcome") or "",
                "branches": len(answer.json["branches"])}
    code, effect = answer.member("code"), answer.member("effect")
    if code in PROBLEMS:
        return {"kind": PROBLEMS[code]}
    if effect == "none" and answer.status == 503:
        return {"kind": "nothing"}
    if effect == "unknown" and answer.status in (503, 504):
        return {"kind": "unknown"}
    raise Unexpected(f"{answer.status} {answer.text}")
