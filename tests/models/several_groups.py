"""Every order of the events of three requests with one name, while a list grows from one group to three.

Each new group takes the name over, which is the worst case. A request is a copy of the first, or has the same name and
locks. A leader may lose a BEGIN, whose branch later asks for a tombstone. The second group may return to a backup with
an older list. A request may stop at any point, and a message may be late, because its event stays possible.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

from consistent_cuts import Rules, put

RULES = frozenset(
    {
        "fence",  # G2: a group admits nothing that was routed by another list
        "same_list",  # G2: it answers a lookup only for its own list
        "doubt",  # G2: a restored group asks all others
        "lookup",  # G3: the home asks the former homes
        "claim",  # G3: a request with locks claims its name at the home
        "own_claim",  # G3: and looks past claims
        "late_tombstone",  # G4: a lookup hides a tombstone that is younger than the list
    }
)
SCENES = {"copies": ("plain", "plain", "plain"), "locks": ("locks", "locks", "plain"), "alone": ("locks", "locks")}
# `concordat group add`, twice: the group that stores a list, and its length.
CHANGES = ((0, 2), (1, 2), (0, 3), (2, 3), (1, 3))
STRENGTH = {"": 0, "claim": 1, "tombstone": 2, "late tombstone": 2, "plain": 3, "locks": 3}


class Request(NamedTuple):
    body: str
    size: int = 0  # of the list by which it is routed. The last group of a list is the home
    unasked: tuple[int, ...] = ()
    found: tuple[int, int] = (0, 0)  # strength and group
    has_claimed: bool = False
    answer: str = ""


class State(NamedTuple):
    requests: tuple[Request, ...]
    changes: int = 0
    sizes: tuple[int, ...] = (1, 0, 0)
    records: tuple[str, ...] = ("", "", "")
    is_restored: bool = False


def with_record(s: State, group: int, record: str) -> State:
    return s._replace(records=put(s.records, group, s.records[group] or record))


def starts(s: State, request: Request, rules: Rules) -> Iterator[Request]:
    for home, size in enumerate(s.sizes):
        if size == home + 1:
            former = tuple(reversed(range(home))) if "lookup" in rules else ()
            if home == 1 and size == 2 and s.changes > 1 and not (s.is_restored and "doubt" in rules):
                yield request._replace(size=size, unasked=(home,) if has_forgotten(s) else (home, *former))
            else:
                yield request._replace(size=size, unasked=(home, *former))


def has_forgotten(s: State) -> bool:
    """The first group remembers nothing from the time when it was alone, and has told the second."""
    return not s.records[0]


def look_up(s: State, request: Request, rules: Rules) -> Request:
    group, home = request.unasked[0], request.size - 1
    if s.sizes[group] != request.size and "same_list" in rules:
        return request._replace(answer="503")
    record = s.records[group]
    is_hidden = record == "late tombstone" and group != home and "late_tombstone" in rules
    is_hidden |= record == "claim" and request.body == "locks" and "own_claim" in rules
    found = (0 if is_hidden else STRENGTH[record], group)
    return request._replace(unasked=request.unasked[1:], found=max(request.found, found, key=lambda one: one[0]))


def admit(s: State, request: Request, rules: Rules) -> tuple[State, Request]:
    """The next request to a core: a repetition, a claim, or the new transaction."""
    home, body = request.size - 1, request.body
    group = request.found[1] if request.found[0] else 0 if body == "locks" else home
    if not request.found[0] and group != home and not request.has_claimed and "claim" in rules:
        group, body = home, "claim"
    if s.sizes[group] != request.size and "fence" in rules:
        return s, request._replace(answer="503")
    s = with_record(s, group, body)
    record = s.records[group]
    if record == body == "claim":
        return s, request._replace(has_claimed=True)
    return s, request._replace(answer="ran" if record == body else "aborted" if "tombstone" in record else "422")


def following(s: State, rules: Rules) -> Iterator[State]:
    if s.changes < len(CHANGES):
        group, size = CHANGES[s.changes]
        records = put(s.records, group, s.records[group].removeprefix("late "))
        yield s._replace(changes=s.changes + 1, sizes=put(s.sizes, group, size), records=records)
    elif not s.is_restored and not s.records[1] and not any(one.size and not one.answer for one in s.requests):
        yield s._replace(is_restored=True, sizes=put(s.sizes, 1, 2))
    if all(one.body == "plain" for one in s.requests):
        yield from (with_record(s, group, "late tombstone") for group in (0, 1) if s.sizes[group] > group + 1)
    for i, request in enumerate(s.requests):
        if not request.size:
            yield from (s._replace(requests=put(s.requests, i, one)) for one in starts(s, request, rules))
        elif not request.answer:
            after, one = (s, look_up(s, request, rules)) if request.unasked else admit(s, request, rules)
            yield after._replace(requests=put(s.requests, i, one))


def wrong(s: State) -> str:
    answers = {one.answer for one in s.requests}
    runs = sum(STRENGTH[record] == 3 for record in s.records)
    if runs > 1:
        return "the name has two transactions"
    if runs and "aborted" in answers:
        return "a caller has heard of an abort"
    if "422" in answers and len({one.body for one in s.requests}) == 1:
        return "a copy is refused for good"
    return ""


def explore(bodies: tuple[str, ...], rules: Rules = RULES) -> tuple[int, str]:
    """Returns the number of states, and what is wrong in the first bad one."""
    start = State(tuple(Request(body) for body in bodies))
    seen, queue = {start}, deque([start])
    while queue:
        state = queue.popleft()
        if problem := wrong(state):
            return len(seen), f"{problem}: {state}"
        for after in following(state, rules):
            one = after._replace(requests=tuple(sorted(after.requests)))
            if one not in seen:
                seen.add(one)
                queue.append(one)
    return len(seen), ""
