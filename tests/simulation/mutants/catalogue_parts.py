"""Seeded bugs of the leader's rules for open parts."""

from __future__ import annotations

from mutant import Mutant, expression, statement

PARTS = "coordinator/core/transactions/saga/open_parts.cpp"
REQUESTS = "coordinator/core/transactions/saga/requests.cpp"
CLIENTS = "coordinator/core/transactions/waiting_clients.cpp"
GIVE_UP = """fail_part(transaction, branch.spec.participant,
    "the replica that has it has stopped, or does not reach the coordinators");"""

OPEN_PARTS: list[Mutant] = [
    Mutant(
        "count_not_passed_on",
        "T4",
        "the owner is told the count 1, whatever the caller has seen",
        "tickets",
        ("T",),
        (statement(PARTS, "part = {.count = count, .heard_at = turn_.now()};", "part = {1, turn_.now()};"),),
    ),
    Mutant(
        "commit_waits_for_no_part",
        "T4",
        "a commit does not wait for the votes of open parts",
        "tickets",
        ("T4",),
        (expression(REQUESTS, "saga.open_part(i) != nullptr", "false"),),
    ),
    Mutant(
        "owner_not_woken",
        "T4",
        "the owner hears of the closing only when its request has waited in vain",
        "tickets",
        ("T4",),
        (expression(CLIENTS, "part != nullptr && part->count != 0", "false"),),
    ),
    Mutant(
        "overdue_vote_not_asked_for",
        "T4",
        "the leader asks no other replica for the vote of a dead owner",
        "tickets",
        ("T4",),
        (expression(PARTS, "silence >= vote_is_overdue", "false"),),
    ),
    Mutant(
        "dead_owner_awaited",
        "T4",
        "the other parts hold their rows until the deadline if an owner has died",
        "tickets",
        ("T4",),
        (statement(PARTS, GIVE_UP, ""),),
    ),
    Mutant(
        "remaining_time_too_long",
        "T5",
        "the owner is told the whole time-out and more, instead of what remains",
        "tickets",
        ("T5",),
        (expression(CLIENTS, "live->deadline - turn_.now()", "2 * live->begin.timeout"),),
    ),
]
