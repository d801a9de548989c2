"""One branch of a participant, as every implementation must behave. branch_schedules.py compares them with it.

`allowed()` returns each right answer with the state that follows. There are several only where each is safe.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

ENDED = ("committed", "aborted")


@dataclass(frozen=True)
class Call:
    operation: str
    epoch: int = 1
    work: str = "a"  # another one belongs to another transaction, with its own capability
    fault: str = ""  # "fail" or "break" in the first phase, or "second": confirm and release fail
    ballot: int = 0
    value: str = "committed"
    is_stranger: bool = False  # it has a wrong capability


@dataclass(frozen=True)
class Branch:
    reserves: bool
    state: str = "unknown"  # or prepared, confirming (a reserved step), committed, aborted
    epoch: int = 0
    work: str = ""
    promised: int = 0
    accepted: tuple | None = None
    prepares: frozenset = frozenset()  # the epoch and the work of each one that was sent
    has_only_outcome: bool = False  # its record is forgotten, so the next prepare leaves its own payload there

    def becomes(self, state, **more):
        return replace(self, state=state, **more)

    def effect(self):
        """The work books 1, a confirmation 10, and a release or an undo -1."""
        if self.state == "committed":
            return 11 if self.reserves else 1
        return int(self.reserves and self.state in ("prepared", "confirming"))


def _prepare(branch, call):
    is_late = any(epoch > call.epoch for epoch, _ in branch.prepares)
    is_other = any(work != call.work for _, work in branch.prepares)
    branch = replace(branch, prepares=branch.prepares | {(call.epoch, call.work)})
    if (
        is_late
        or branch.state == "confirming"
        or (branch.state in ("prepared", "committed") and call.work != branch.work)
        or (branch.state == "committed" and branch.has_only_outcome and is_other)
    ):
        yield "refused", branch
    if branch.state == "prepared" and call.work == branch.work and call.epoch >= branch.epoch:
        yield "yes", replace(branch, epoch=call.epoch)
    elif branch.state in ENDED:
        yield "yes" if branch.state == "committed" else "no", branch
        if call.work == branch.work:  # the first vote may have been under way for longer
            yield "yes", branch
    elif branch.state == "unknown":
        if is_other or call.fault in ("fail", "break"):  # MySQL first reports an interrupted statement
            yield "no", branch.becomes("aborted")
        if call.fault == "break":
            yield "later", branch
        elif call.fault != "fail":
            yield "yes", branch.becomes("prepared", epoch=call.epoch, work=call.work)


def _step(branch, call):
    if branch.state in ENDED:
        yield branch.state, branch
    elif branch.state == "prepared":
        yield "refused", branch
    elif branch.state == "unknown" and call.fault in ("fail", "break"):
        yield "aborted", branch.becomes("aborted")
        if call.fault == "break":
            yield "later", branch
    elif branch.reserves and call.fault == "second":
        yield "later", branch.becomes("confirming")
    else:
        yield "committed", branch.becomes("committed")


def _decide(branch, call):
    outcome = "committed" if call.operation == "commit" else "aborted"
    is_open = branch.state in ("prepared", "confirming")
    if is_open and branch.reserves and call.fault == "second":
        yield "later", branch
    elif is_open or branch.state == outcome or (branch.state, outcome) == ("unknown", "aborted"):
        yield outcome, branch.becomes(outcome)
    else:
        yield "refused", branch


def _ballot(branch, call):
    promises = call.operation == "promise"
    if call.ballot < branch.promised + promises:
        yield "denied", branch
    else:
        accepted = branch.accepted if promises else (call.ballot, call.value)
        yield ("granted", branch.accepted), replace(branch, promised=call.ballot, accepted=accepted)


def _question(branch, call):
    operation = call.operation
    if branch.state != "prepared" and any(work != call.work for _, work in branch.prepares):
        yield "forbidden", branch
    if call.is_stranger:
        yield "forbidden", branch
    elif branch.state in ENDED:
        yield branch.state, branch
    elif branch.state == "confirming":  # C++ confirms at once; the SQL leaves that to recovery
        yield "committed", branch.becomes("committed")
        yield {"status": "prepared", "learn": "done"}.get(operation, "later"), branch
    elif operation in ("status", "learn"):
        yield branch.state if operation == "status" else "done", branch
    elif branch.state == "unknown":
        if operation in ("seal", "promise") or (operation, call.value) == ("accept", "aborted"):
            yield "aborted", branch.becomes("aborted")
        else:
            yield "denied" if operation == "accept" else "refused", branch
    elif operation in ("promise", "accept"):
        yield from _ballot(branch, call)
    elif operation == "pre-commit" and (branch.promised == 0 or branch.accepted == (0, "committed")):
        yield "done", replace(branch, accepted=(0, "committed"))
    else:
        yield "refused", branch


def allowed(branch, call):
    if call.operation == "undo":
        return {"committed": branch.becomes("aborted")}
    rules = {"prepare": _prepare, "commit-one-phase": _step, "commit": _decide, "abort": _decide}
    return dict(rules.get(call.operation, _question)(branch, call))
