"""Every order of the events of one cut and one transaction, with two databases and two changes of leader.

A deposed leader does not notice it: it keeps its hold, and goes on answering the caller. The log is one value and at
most one proposal, which a change of leader keeps or loses. A message is an event that stays possible for as long as
it could arrive. Other transactions could only delay the drain, and the model delays it anyway. The cut is a restore
point too, so it has a saved state.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import NamedTuple

RULES = frozenset(
    {
        "decisions",  # K1: no two-phase commit is decided during the hold
        "precommits",  # K1: no PRECOMMIT is proposed
        "steps",  # K1: no step of a saga is sent
        "confirmations",  # K1: no saga is committed that has a step on hold
        "precommitted_go_on",  # K1: the decision after a PRECOMMIT is not held
        "drain",  # K2: the answer waits for the acknowledgements of commits
        "drain_proposed",  # K2: also of those that are only proposed
        "drain_precommitted",  # K2: and of those that are only precommitted
        "listed",  # K2: the answer lists unfinished sagas
        "limit",  # K3: the hold ends without its caller
        "unbroken",  # K4: a hold that has lapsed is not confirmed
        "entry",  # K4: the confirmation waits for an entry of the same leader
        "check",  # K5: the caller checks prepared branches in a restored group
        "check_first",  # K5: it lists them before its snapshots
        "saved_first",  # the group's state is saved before the snapshots
    }
)
LEADERS = 3
Rules = frozenset[str]


class Transaction(NamedTuple):
    kind: str  # 2pc, 3pc, saga (two steps in order) or hold (a saga whose first step is on hold)
    log: str = "new"
    branches: tuple[str, ...] = ("", "")  # one in each database
    restored: bool = False
    proposed: str = ""
    chosen: str = ""  # by a ballot
    sent: tuple[bool, ...] = (False, False)  # steps
    known: tuple[bool, ...] = (False, False)  # the leader has the acknowledgement, or the answer of the step

    @property
    def is_saga(self) -> bool:
        return self.kind in ("saga", "hold")


SCENES = {
    **{kind: Transaction(kind) for kind in ("2pc", "3pc", "saga", "hold")},
    "lost_transaction": Transaction("2pc", "unknown", ("committed", "prepared"), restored=True),
    "lost_decision": Transaction("2pc", "begun", ("committed", "prepared"), restored=True),
}


class State(NamedTuple):
    transaction: Transaction
    leader: int = 1
    asked: int = 0  # the leader that the caller has asked
    hold: str = ""  # draining, open, lapsed, released, confirmed
    is_answered: bool = False
    is_listed: bool = False
    was_prepared: bool | None = None  # None: the caller has not looked yet
    saved: str = ""  # the log in the saved state
    snapshots: tuple[str | None, ...] = (None, None)

    @property
    def holds(self) -> bool:
        return self.hold in ("draining", "open") and self.asked == self.leader

    @property
    def is_half(self) -> bool:
        return self.snapshots.count("committed") == 1


def put[T](values: tuple[T, ...], index: int, value: T) -> tuple[T, ...]:
    return (*values[:index], value, *values[index + 1 :])


def proposals(t: Transaction, held: Rules, rules: Rules) -> Iterator[str]:
    """What the leader may append. `held` has the rules during a hold, and is empty otherwise."""
    if t.log == "new":
        yield "begun"
    elif t.log == "begun" and t.is_saga:
        if all(t.known) and not (t.kind == "hold" and "confirmations" in held):
            yield "commit"
    elif t.log == "begun":
        if "committed" not in t.branches:
            yield "abort"
        if all(t.branches) and ("decisions" if t.kind == "2pc" else "precommits") not in held:
            yield "commit" if t.kind == "2pc" else "precommit"
    elif t.log == "precommit" and t.chosen and (not held or "precommitted_go_on" in rules):
        yield t.chosen


def branch_events(t: Transaction) -> Iterator[Transaction]:
    """A rollback is left out, because a snapshot shows no more of a prepared branch than of an aborted one."""
    if t.kind == "3pc" and not t.chosen and "prepared" in t.branches:
        yield t._replace(chosen="abort")
        if t.log == "precommit":
            yield t._replace(chosen="commit")
    for i, branch in enumerate(t.branches):
        if not branch:
            yield t._replace(branches=put(t.branches, i, "prepared"))
        # By the leader's call, an inquiry, a ballot, or the outcome of its peer.
        if branch == "prepared" and ("commit" in (t.log, t.chosen) or "committed" in t.branches):
            yield t._replace(branches=put(t.branches, i, "committed"))
        if branch == "committed" and t.log == "commit":
            yield t._replace(known=put(t.known, i, True))


def step_events(t: Transaction, held: Rules) -> Iterator[Transaction]:
    for i, branch in enumerate(t.branches):
        if t.log == "begun" and all(t.known[:i]) and "steps" not in held:
            yield t._replace(sent=put(t.sent, i, True))
        if t.sent[i] and not branch:
            yield t._replace(branches=put(t.branches, i, "prepared" if (t.kind, i) == ("hold", 0) else "committed"))
        if branch == "prepared" and t.log == "commit":
            yield t._replace(branches=put(t.branches, i, "committed"))
        if branch:
            yield t._replace(known=put(t.known, i, True))


def delays_the_answer(t: Transaction, rules: Rules) -> bool:
    if t.is_saga or "drain" not in rules:
        return False
    entries = (t.log, t.proposed if "drain_proposed" in rules else "")
    return ("commit" in entries and not all(t.known)) or ("precommit" in entries and "drain_precommitted" in rules)


def progress(s: State, rules: Rules) -> Iterator[State]:
    """What the group and the participants do without a fault, a timer or the caller."""
    t, held = s.transaction, rules if s.holds else frozenset()
    following = list(step_events(t, held) if t.is_saga else branch_events(t))
    if t.proposed:
        following.append(t._replace(log=t.proposed, proposed=""))
    else:
        following.extend(t._replace(proposed=entry) for entry in proposals(t, held, rules))
    yield from (s._replace(transaction=one) for one in following)
    if s.hold == "draining" and not (s.holds and delays_the_answer(t, rules)):
        is_running = t.is_saga and t.log != "new" and (t.log != "commit" or "prepared" in t.branches)
        yield s._replace(
            hold="open",
            is_answered=True,
            is_listed=is_running and s.holds and "listed" in rules,
            saved=t.log if "saved_first" in rules else "",
        )


def lapses(s: State, rules: Rules) -> Iterator[State]:
    if s.hold in ("draining", "open") and "limit" in rules:
        yield s._replace(hold="lapsed")


def elections(s: State) -> Iterator[State]:
    t = s.transaction
    for log in (t.log, t.proposed or t.log) if s.leader < LEADERS else ():
        yield s._replace(leader=s.leader + 1, transaction=t._replace(log=log, proposed="", known=(False, False)))


def caller(s: State, rules: Rules) -> Iterator[State]:
    t, missing = s.transaction, [i for i, snapshot in enumerate(s.snapshots) if snapshot is None]
    if not s.asked:
        yield from (s._replace(asked=leader, hold="draining") for leader in range(1, s.leader + 1))
    elif not s.is_answered:
        return
    elif t.restored and s.was_prepared is None and ("check_first" in rules or not missing):
        yield s._replace(was_prepared="prepared" in t.branches)
    elif missing:
        yield from (s._replace(snapshots=put(s.snapshots, i, t.branches[i])) for i in missing)
    elif s.hold == "open" or (s.hold == "lapsed" and "unbroken" not in rules):
        yield s._replace(hold="released", saved=s.saved or t.log)
    elif s.hold == "released" and (s.asked == s.leader or "entry" not in rules):
        is_discarded = s.was_prepared and s.is_half and "check" in rules
        if not is_discarded:
            yield s._replace(hold="confirmed")


def wrong(s: State) -> str:
    if s.hold != "confirmed":
        return ""
    if s.is_half and not s.is_listed:
        return "half a saga" if s.transaction.is_saga else "half a transaction"
    # A restored group aborts what lacks a branch. It can take back neither a decision nor a confirmed step on hold.
    if "" in s.snapshots and (s.saved == "commit" or (s.transaction.kind == "hold" and s.snapshots[0] == "committed")):
        return "the books differ after a restore"
    return ""


def dead_ends(states: list[State], events: Callable[[State], list[State]]) -> list[State]:
    """The states from which these events never lead to a state outside the list."""
    following = {state: events(state) for state in states}
    while leaving := [state for state, after in following.items() if any(one not in following for one in after)]:
        for state in leaving:
            del following[state]
    return list(following)


def explore(transaction: Transaction, rules: Rules = RULES) -> tuple[int, str]:
    """How many states there are, and what is wrong with one of them."""
    states = [State(transaction)]
    seen = set(states)
    for state in states:
        if problem := wrong(state):
            return len(states), f"{problem}: {state}"
        for following in (*progress(state, rules), *lapses(state, rules), *elections(state), *caller(state, rules)):
            if following not in seen:
                seen.add(following)
                states.append(following)
    if stuck := dead_ends([s for s in states if s.holds], lambda s: [*progress(s, rules), *lapses(s, rules)]):
        return len(states), f"a dead caller holds commits for ever: {stuck[0]}"
    if stuck := dead_ends([s for s in states if s.hold == "draining"], lambda s: [*progress(s, rules)]):
        return len(states), f"the drain waits for what the hold prevents: {stuck[0]}"
    confirming = {s.asked for s in states if s.hold == "confirmed"}
    return len(states), "" if len(confirming) == LEADERS else "a leader confirms no cut"
