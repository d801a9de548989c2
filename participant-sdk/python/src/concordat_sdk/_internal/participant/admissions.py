"""What a coordinator's call waits for before it runs: a place, or the answer of the same prepare."""

from __future__ import annotations

import threading
from collections.abc import Hashable
from dataclasses import dataclass
from typing import Any

from concordat_sdk._internal.participant.batches import _PREPARE_RUNS
from concordat_sdk._internal.participant.open_branches import OpenBranches
from concordat_sdk._internal.participant.places import Ticket
from concordat_sdk._internal.participant.protocol import Protocol
from concordat_sdk._internal.shared.calls import Call, Reply
from concordat_sdk._internal.shared.concurrency import Scheduler


@dataclass(eq=False, slots=True)
class Admission:
    """`waiting` is a future if the call has to wait. Its result is the reply, if the call is a repetition."""

    call: Call
    waiting: Any = None
    ticket: Ticket | None = None
    is_repetition: bool = False
    key: Hashable = None

    @property
    def may_run(self) -> bool:
        """Whether the call is carried out. It is known after the wait."""
        return not self.is_repetition and (self.ticket is None or self.ticket.right is not None)


class Admissions:
    """Any thread may call it."""

    def __init__(self, protocol: Protocol, branches: OpenBranches, scheduler: Scheduler) -> None:
        self._protocol = protocol
        self._branches = branches
        self._scheduler = scheduler
        self._lock = threading.Lock()
        self._prepares: dict[Hashable, Any] = {}  # those under way, each with the future of its repetition or None

    def admit(self, call: Call) -> Admission:
        """Never waits. Call `end` afterwards in any case."""
        admission = Admission(call)
        if not call.is_work:
            return admission
        # A prepared branch needs no place, because the work in all places may wait for its locks.
        if call.operation == "prepare" and (self._repeats(admission) or self._branches.is_kept(call.xid, call.branch)):
            return admission
        self._protocol.announce(call)
        admission.ticket = self._branches._places.request(call.xid)
        admission.waiting = admission.ticket.decided
        return admission

    def admit_all(self, calls: list[Call]) -> list[Admission]:
        """Precedes the start of all calls of a batch, so that one statement records its prepares."""
        return [self.admit(call) for call in calls]

    def end(self, admission: Admission, reply: Reply) -> None:
        """Frees the place, and passes the reply on to a repetition. A second call does nothing."""
        if admission.ticket is not None:
            self._protocol.entries.withdraw(admission.call)
            self._branches._places.leave(admission.ticket)
        if admission.key is not None:
            with self._lock:
                repetition, admission.key = self._prepares.pop(admission.key, None), None
            _answer(repetition, reply)

    def _repeats(self, admission: Admission) -> bool:
        """Only the latest repetition waits. The node has given up the others, and each may keep a server's thread."""
        key = _key_of(admission.call)
        with self._lock:
            if key not in self._prepares:
                self._prepares[key], admission.key = None, key
                return False
            admission.is_repetition, admission.waiting = True, self._scheduler._future()
            earlier, self._prepares[key] = self._prepares[key], admission.waiting
        _answer(earlier, _PREPARE_RUNS)
        return True


def _key_of(call: Call) -> Hashable:
    body = call.body
    try:
        members = repr((body.get("epoch"), body.get("use"), call.capability, call.participant))
        return call.xid, call.branch, call.work, members, call._payload_text
    except RecursionError:  # the call will fail for that
        return object()


def _answer(repetition: Any, reply: Reply) -> None:
    if repetition is not None and not repetition.cancelled():
        repetition.set_result(reply)
