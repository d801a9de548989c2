"""The results and errors of a client. All of them can be pickled, so they pass between processes."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal, TypeVar

from concordat_sdk._internal.shared import codec, numbers, outages

T = TypeVar("T")
_NOT_ASKED = 'a branch or a held step must ask for it with "result": True, and any other step must return one'


class TransactionError(Exception):
    """The base of a client's errors. It has the transaction's `xid` and a `reason`."""

    def __init__(self, xid: str, reason: str = "") -> None:
        super().__init__(xid, reason)  # pickle and Celery make the error again from these arguments
        self.xid = xid
        self.reason = reason

    def __str__(self) -> str:
        return self.reason


class Aborted(TransactionError):
    """The transaction has no effect, or its steps are undone. `code` and `details` are the refusal's, or None."""

    def __init__(
        self, xid: str, reason: str = "", conflict: bool | None = None, *, code: str | None = None, details: Any = None
    ) -> None:
        super().__init__(xid, reason)
        self.args = (xid, reason, conflict)
        self.code, self.details, self._conflict = code, details, conflict

    @property
    def is_conflict(self) -> bool:
        """Whether another transaction was in the way, so that the same work may succeed under a new xid."""
        return bool(self._conflict)


class OutcomeUnknown(TransactionError):
    """The transaction may have committed, or may commit later. Repeat the call with the same xid."""


class NotBegun(TransactionError):
    """The call has begun nothing: no coordinator could be reached, or the submission is invalid."""

    @classmethod
    def _invalid(cls, xid: str, reason: str) -> NotBegun:
        """The library itself rejects the call, so a consumer does not wait."""
        return outages.marked(cls(xid, reason), waits=False)


class SagaStopped(TransactionError):
    """This run of a saga's function has decided nothing. Another run can continue until the saga's timeout."""


class AlreadyCommitted(SagaStopped):
    """An earlier run has committed the saga, and the group has forgotten its results. Do not run it again."""


@dataclass(frozen=True)
class Committed:
    """The result of `submit`.

    xid: the xid that committed. After `conflict_retries` it can differ from the one that was submitted.
    results: the results of a saga's steps, by their names.
    answer: the coordinator's whole answer.
    completed: whether all participants have committed, so that a reader sees the writes.
    outcome: "committed". Only `wait_for="begun"` can return "undecided".
    """

    xid: str
    results: dict[str, Any]
    answer: dict[str, Any]
    completed: bool = True
    outcome: Literal["committed", "undecided"] = "committed"

    def result_of(self, step: str | int, kind: type[T]) -> T:
        """Returns the result of a step by its name, or of a branch by its number, as this type.

        Raises KeyError if it is absent, or ValueError if it does not fit.
        """
        found = _results_in(self.answer, "branch") | self.results | _results_in(self.answer)
        if step not in found:
            why = "the record has expired" if self.answer.get("details_expired") else _NOT_ASKED
            raise KeyError(f"{self.xid} has no result for {step!r}: {why}")
        result: T = codec.decode(found[step], kind, str(step))
        return result


@dataclass(frozen=True)
class Status:
    """The state of a transaction.

    outcome: "committed", "aborted" or "undecided".
    completed: whether all participants have applied the outcome.
    reason, is_conflict: why it was aborted, and whether the same work may succeed under a new xid.
    """

    xid: str
    outcome: str
    completed: bool
    results: dict[str, Any]
    reason: str
    is_conflict: bool
    answer: dict[str, Any]

    @property
    def code(self) -> str | None:
        """The code of the refusal that has aborted the transaction."""
        return self.answer.get("refusal_code")

    @property
    def details(self) -> Any:
        """The details of that refusal as a JSON value, or None."""
        return numbers.for_types(self.answer.get("details"))

    def _error(self) -> Aborted:
        return Aborted(self.xid, self.reason, self.is_conflict, code=self.code, details=self.details)


def _results_in(answer: Mapping[str, Any], key: str = "step") -> dict[Any, Any]:
    return {one[key]: one["result"] for one in answer.get("branches") or () if key in one and "result" in one}


def read_status(xid: str, answer: Mapping[str, Any]) -> Status:
    """Reads a coordinator's document of a transaction."""
    outcome = answer.get("outcome") or "undecided"
    completed = outcome != "undecided" and answer.get("state", outcome) == outcome
    results = numbers.for_types(_results_in(answer))
    reason = (answer.get("detail") or answer.get("reason") or "") if outcome == "aborted" else ""
    is_conflict = outcome == "aborted" and bool(answer.get("conflict"))
    return Status(xid, outcome, completed, results, reason, is_conflict, dict(answer))


def result_of(status: Status) -> Committed:
    """Returns the result of a submission. Raises Aborted."""
    if status.outcome == "aborted":
        raise status._error()
    outcome: Literal["committed", "undecided"] = "committed" if status.outcome == "committed" else "undecided"
    return Committed(status.xid, status.results, status.answer, status.completed, outcome)
