"""The calls that coordinators and other participants send, and the replies to them."""

from __future__ import annotations

import json
import math
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from concordat_sdk._internal.shared import numbers

FIRST_UNDO_BRANCH = 32768
MAX_BODY = 1 << 20  # no call of a coordinator is longer
ORDERS = ("prepare", "commit", "abort", "commit-one-phase", "learn", "seal", "pre-commit")
BALLOTS = ("ballots/promise", "ballots/accept")
ROUTE = re.compile(rf"/([A-Za-z0-9._-]{{1,64}})/(0|[1-9][0-9]{{0,4}})(?:/({'|'.join((*ORDERS, *BALLOTS))}))?\Z")


class Reply(NamedTuple):
    """The HTTP status and the JSON body of an answer."""

    status: int
    body: str


COMMITTED = Reply(200, '{"status": 200, "outcome": "committed"}')


@dataclass
class Call:
    """An operation on a branch."""

    operation: str
    xid: str
    branch: int
    body: dict[str, Any] = field(default_factory=dict)
    work: str | None = None  # the header Concordat-Work
    capability: str | None = None
    headers: Mapping[str, str] = field(default_factory=dict)  # with names in lower case
    _dumped: str | None = field(default=None, init=False, repr=False, compare=False)
    _role: str | None = field(default=None, repr=False)  # under which a test runs the function

    @property
    def is_work(self) -> bool:
        """Whether the call brings new work."""
        return self.operation in ("prepare", "commit-one-phase") and not self.is_vote

    @property
    def is_vote(self) -> bool:
        """Whether the call asks for the vote on joined work, which a request has already done."""
        return self.operation == "prepare" and self.body.get("joined") is True

    @property
    def _wants_result(self) -> bool:
        return self.is_work and self.body.get("wants_result") is True

    @property
    def _metadata(self) -> dict[str, str | None]:
        return self.body.get("metadata") or {}

    @property
    def participant(self) -> str:
        """The name of the participant that the coordinator calls."""
        return str(self.body.get("participant") or "")

    @property
    def payload(self) -> Any:
        """The payload as a JSON value."""
        return self.body.get("payload")

    @property
    def _payload_text(self) -> str:
        """The payload as JSON. It stays as it was at the first use, even if the function changes its argument."""
        self._dumped = self._dumped or numbers.dumps(self.payload)
        return self._dumped

    @property
    def _needs_no_payload(self) -> bool:
        """Whether the coordinator's digest stands for the payload. A repeated call may meet a record that lacks it."""
        return bool(self.work) and self.body.get("attempt") == 1

    @property
    def context(self) -> str:
        """The body without the payload, as JSON text. An undo that must find its step also names that."""
        return json.dumps({name: value for name, value in self.body.items() if name != "payload"} | self._step)

    @property
    def _claim_context(self) -> str:
        """What a claim needs of the context. It may stand in the text of a statement, so it has no capability."""
        needed = ("operation", "use", "step_age", "wants_result")
        return json.dumps({name: self.body[name] for name in needed if name in self.body} | self._step)

    @property
    def _step(self) -> dict[str, int | None]:
        return {"undoes": self.undone_branch} if self.is_undo and "step_age" in self.body else {}

    @property
    def undone_branch(self) -> int | None:
        """The branch of the step that the call undoes, or None."""
        return self.payload["branch"] if self.is_undo else None

    @property
    def is_undo(self) -> bool:
        """Whether the call undoes a step of a saga."""
        is_late_step = self.operation == "commit-one-phase" and self.branch >= FIRST_UNDO_BRANCH
        return is_late_step and isinstance(self.payload, dict) and "compensates" in self.payload


def read_call(method: str, path: str, headers: Mapping[str, str], body: bytes) -> Call | Reply:
    """Parses a request. Returns a Reply if it is invalid. `headers` has names in lower case."""
    if len(body) > MAX_BODY:
        return rejection(413, "the body is too long")
    found = ROUTE.search(path)
    if not found or int(found[2]) > 65535:
        return rejection(404, "no such path")
    operation = found[3] or "status"
    if method != ("GET" if operation == "status" else "POST"):
        return rejection(405, "another method is needed")
    try:
        members = numbers.loads(body or b"{}")
        if operation in ORDERS and (members["operation"] != operation or type(members["epoch"]) is not int):
            raise ValueError("operation or epoch")
        capability = members.get("capability") or headers.get("concordat-capability")
    except ValueError, KeyError, TypeError, AttributeError, RecursionError:
        return rejection(
            400, "the body is no JSON object, lacks operation or epoch, or names another operation than the path"
        )
    operation, work = operation.removeprefix("ballots/"), headers.get("concordat-work")
    return Call(operation, found[1], int(found[2]), members, work, capability, headers)


def rejection(status: int, reason: str) -> Reply:
    """Returns a reply that has only a reason."""
    return Reply(status, json.dumps({"status": status, "reason": reason}))


def later(reason: str, seconds: float = 0.05) -> Reply:
    """Returns a reply which says that nothing was done, and when to repeat the call."""
    milliseconds = max(1, math.ceil(round(seconds * 1000, 3)))
    return Reply(503, json.dumps({"status": 503, "retry_after_ms": milliseconds, "reason": reason}))


def reply_of(text: str) -> Reply:
    """Returns the reply for an answer of the SQL functions."""
    return Reply(json.loads(text).get("status", 200), text)


def member(reply: Reply, name: str) -> Any:
    """Returns a member of the reply's body, or None."""
    return json.loads(reply.body).get(name)
