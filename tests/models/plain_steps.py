"""Every order in which a saga with a plain step can run, with up to two dead leaders and a restored group.

The step and its undo are functions of a service that honours a key, can be asked, or neither. In any state the leader may die or be
replaced, the deadline may pass, a request may be lost, carried out, or carried out with its answer lost, and one that was given up may
still arrive. Once, the group may be restored from its first state. A pivot may follow, at a plain service or at a participant.
A gateway may say no in the service's place, and a service may act and then say "later". The undo may be one that seals.
A service with keys forgets its refusals, or stores them and declares that.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from typing import NamedTuple

KINDS = ("key", "ask", "neither")
DECLARES = ("stores", "pretends")  # that it stores refusals; the second kind does not
KEYED = ("key", *DECLARES)
RULES = frozenset({
    "announced",  # the log says that a call may be made before it is made
    "unsent",  # a refused connection says nothing about the calls before it
    "patience",  # a no counts if nothing that was given up can still arrive
    "pivot",  # a saga is aborted only when its pivot is closed
    "restored",  # in a restored group any call may have been made
    "known",  # an undo is called for what is known to be done
    "gateway",  # a no that may be a gateway's is no answer
    "later",  # "later" from a service that takes keys is no answer
    "sealed",  # an undo that seals is called for every step that was called, and is not known as done
})
CRASHES, MOST_OLD = 2, 2


class Function(NamedTuple):
    # In the log:
    begun: int = 0  # 2: a call may have arrived
    known: str = ""
    # Of this leader:
    hand: int = 0  # it may be sent
    mine: int = 0  # it is sent; 2: a refusal of it counts
    heard: str = ""
    # Under way, and nobody listens:
    old: int = 0
    # What the service did and remembers:
    times: int = 0
    key: str = ""


class State(NamedTuple):
    do: Function
    undo: Function
    pivot: Function | None
    decided: str = ""
    crashes: int = CRASHES
    lost: str | None = None  # by a restored group, with what was decided then


class Model(NamedTuple):
    do: str
    undo: str
    pivot: str = ""  # a kind, "contract", or none
    rules: frozenset[str] = RULES
    seals: bool = False


def carried_out(f: Function, kind: str, may_refuse: bool) -> Iterator[tuple[Function, str]]:
    if kind in KEYED and f.key:
        yield f, f.key
        return
    yield f._replace(times=f.times + 1, key="done"), "done"
    if may_refuse:
        yield f._replace(key="no") if kind == "stores" else f, "no"


def leader_acts(f: Function, kind: str, rules: frozenset[str], may_begin: bool, waits: bool) -> Iterator[Function]:
    """`waits`: nobody is called before a person has decided."""
    alone = f.old == 0 or "patience" not in rules
    send = 2 if alone or kind in DECLARES else 1
    idle = not (waits or f.hand or f.mine or f.heard or f.known)
    if idle and not f.begun and may_begin:
        yield f._replace(begun=1, hand=1) if "announced" in rules else f._replace(mine=send)
    if f.hand:
        yield f._replace(hand=0, mine=send)
    if idle and f.begun and kind in KEYED:
        yield f._replace(mine=send)  # the same request again
    if idle and f.begun and ((kind == "ask" and alone) or (kind == "neither" and f.old == 0)):  # a question, or a person
        yield f._replace(known="done" if f.times else "", begun=0)
    if f.heard == "unsent":
        yield f._replace(heard="", begun=0 if f.begun < 2 or "unsent" not in rules else 2)
    elif f.heard:
        yield f._replace(heard="", begun=0, known=f.heard)


def requests_travel(f: Function, kind: str, may_refuse: bool, rules: frozenset[str] = RULES) -> Iterator[Function]:
    if f.mine:
        yield f._replace(mine=0, heard="unsent")  # the connection was refused
        if f.old < MOST_OLD:
            yield f._replace(mine=0, begun=2, old=f.old + 1)  # given up, and it may arrive later
        for after, answer in carried_out(f, kind, may_refuse):
            if answer == "done" or f.mine == 2:
                yield after._replace(mine=0, heard=answer)
            yield after._replace(mine=0, begun=2)  # the answer is lost, or does not count
            if "later" not in rules and kind in KEYED:
                yield after._replace(mine=0, heard="unsent")
        if "gateway" not in rules and may_refuse and f.mine == 2:
            yield f._replace(mine=0, heard="no")  # the service has not seen this request
    if f.old:
        yield f._replace(old=f.old - 1)
        yield from (after._replace(old=f.old - 1) for after, _ in carried_out(f, kind, may_refuse))


def participant_acts(f: Function, may_begin: bool) -> Iterator[Function]:
    """It keeps what became of the call, and can be told that it never will be. `known` is what this leader has heard."""
    if may_begin and not f.mine and not f.known:
        yield f._replace(mine=1)
    if f.mine or f.old:
        rest = f._replace(mine=0) if f.mine else f._replace(old=f.old - 1)
        done = rest if f.key else rest._replace(key="done", times=1)
        yield from (rest, done)
        if f.mine:
            yield done._replace(known="done" if done.key == "done" else "no")
            yield rest._replace(old=min(MOST_OLD, f.old + 1))
    if not f.known:
        yield f._replace(key=f.key or "sealed", known="done" if f.key == "done" else "no")


def is_untouched(f: Function) -> bool:
    return not (f.known or f.begun or f.mine or f.heard)


def decisions(s: State, model: Model) -> Iterator[str]:
    if s.decided:
        return
    if s.lost is not None and "restored" in model.rules:  # a person has compared the books, and knows what was told
        if not (s.do.old or (s.pivot and s.pivot.old)):
            yield s.lost or ("commit" if s.do.times and (not s.pivot or s.pivot.times) else "abort")
        return
    if s.do.known == "done" and (not s.pivot or s.pivot.known == "done"):
        yield "commit"
    if not s.pivot or s.pivot.known == "no" or (model.pivot != "contract" and is_untouched(s.pivot)) or "pivot" not in model.rules:
        yield "abort"  # refused, or the deadline


def calls(s: State, model: Model) -> Iterator[State]:
    rules = model.rules
    waits = s.lost is not None and not s.decided and "restored" in rules
    if s.pivot:
        turn = not s.decided and not waits and "done" in (s.do.known, s.do.heard)
        pivots = participant_acts(s.pivot, turn) if model.pivot == "contract" else itertools.chain(
            leader_acts(s.pivot, model.pivot, rules, turn, waits or bool(s.decided)), requests_travel(s.pivot, model.pivot, True))
        yield from (s._replace(pivot=pivot) for pivot in pivots)
    for do in itertools.chain(leader_acts(s.do, model.do, rules, not s.decided, waits), requests_travel(s.do, model.do, True, rules)):
        if not (model.seals and s.undo.times and do.times > s.do.times):  # after its undo the step has no effect
            yield s._replace(do=do)
    if model.seals and s.decided == "abort" and s.do.begun and not s.do.known:
        given_up = s.do._replace(begun=0, hand=0, mine=0, heard="", old=min(MOST_OLD, s.do.old + (s.do.mine > 0)))
        yield s._replace(do=given_up._replace(known="given up" if "sealed" in rules else "no"))
    may_undo = s.decided == "abort" and (s.do.known in ("done", "given up") or "known" not in rules)
    if may_undo or s.undo.old:
        for undo in itertools.chain(leader_acts(s.undo, model.undo, rules, may_undo, False), requests_travel(s.undo, model.undo, False)):
            yield s._replace(undo=undo)
    if s.decided == "abort" and is_untouched(s.do):
        yield s._replace(do=s.do._replace(known="no"))  # nobody has called it, and nobody will


def faults(s: State, model: Model) -> Iterator[State]:
    def after_crash(f: Function, sends: int) -> Function:
        """A leader that was replaced may still send what it has in hand."""
        return f._replace(begun=2 * bool(f.begun), hand=0, mine=0, heard="", old=min(MOST_OLD, f.old + (f.mine > 0) + f.hand * sends))

    def after_restore(f: Function) -> Function:
        return Function(begun=2 * ("restored" in model.rules), old=min(MOST_OLD, f.old + (f.mine > 0)), times=f.times, key=f.key)

    def forgotten(pivot: Function) -> Function:
        return pivot._replace(known="", begun=0) if model.pivot == "contract" else pivot

    for late in itertools.product((0, 1), repeat=3) if s.crashes else ():
        pivot = forgotten(after_crash(s.pivot, late[2])) if s.pivot else None
        yield State(after_crash(s.do, late[0]), after_crash(s.undo, late[1]), pivot, s.decided, s.crashes - 1, s.lost)
    if s.lost is None:
        yield State(after_restore(s.do), after_restore(s.undo), forgotten(after_restore(s.pivot)) if s.pivot else None, "", s.crashes, s.decided)


def is_over(s: State) -> bool:
    return s.decided == "commit" or (s.decided == "abort" and (s.do.known == "no" or s.undo.known == "done"))


def wrong(s: State, model: Model) -> str:
    if model.seals and "abort" in (s.decided, s.lost) and not s.do.times:
        s = s._replace(undo=s.undo._replace(times=0))  # it has found nothing to undo
    if max(s.do.times, s.undo.times) > 1:
        return "it takes effect twice"
    if s.undo.times > s.do.times:
        return "undone, but not done"
    if s.pivot and is_over(s) and not s.pivot.old and s.pivot.times != (s.decided == "commit"):
        return "the decision is not that of the pivot"
    if is_over(s) and not s.do.old and not s.undo.old and s.do.times - s.undo.times != (s.decided == "commit"):
        return "over, and the books differ"
    return ""


def explore(model: Model) -> tuple[int, str]:
    """How many states there are, and what is wrong with one of them."""
    states = [State(Function(), Function(), Function() if model.pivot else None)]
    before: dict[State, list[State]] = {states[0]: []}
    for state in states:
        if problem := wrong(state, model):
            return len(states), f"{problem}: {state}"
        for following in dict.fromkeys([*calls(state, model), *faults(state, model), *(state._replace(decided=one) for one in decisions(state, model))]):
            if following not in before:
                states.append(following)
            before.setdefault(following, []).append(state)
    ending = {state for state in states if is_over(state)}
    rest = list(ending)
    while rest:
        earlier = set(before[rest.pop()]) - ending
        ending |= earlier
        rest.extend(earlier)
    return len(states), next((f"no way to an end: {state}" for state in states if state not in ending), "")
