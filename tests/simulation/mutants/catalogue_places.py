"""Seeded bugs of the rules for hot rows."""

from __future__ import annotations

from mutant import Mutant, expression, statement

CALLS = "coordinator/core/transactions/calls/branch_calls.cpp"
DRIVER = "coordinator/core/transactions/two_phase/driver.cpp"
SCHEDULER = "coordinator/core/transactions/calls/call_scheduler.cpp"
PLACES = "participant-sdk/src/participant/places.cpp"

STANDSTILL = ("a holder makes no progress",)

HOT_ROWS: list[Mutant] = [
    Mutant(
        "decisions_share_the_limit",
        "I5",
        "a commit waits at the node behind the prepares that wait for it",
        "sale",
        STANDSTILL,
        (expression(CALLS, "CallKind::ending", "CallKind::urgent"),),
    ),
    Mutant(
        "holders_share_the_limit",
        "I5",
        "the repetition of a lost vote waits at the node behind the prepares that wait for it",
        "sale",
        STANDSTILL,
        (statement(CALLS, "return CallKind::holding;", "return CallKind::urgent;"),),
    ),
    Mutant(
        "blockers_need_the_spare_place",
        "I5",
        "a service lets the transaction that blocks all others take only the spare place",
        "sale",
        STANDSTILL,
        (expression(PLACES, "blockers.are_certain", "false"),),
    ),
    Mutant(
        "ordered_branches_prepare_at_once",
        "I5",
        "transactions take the rows of two services in any order, although the node shall order them",
        "sale",
        ("a cycle of waits",),
        (expression(DRIVER, "is_ordered || has_met_conflict", "has_met_conflict"),),
    ),
    Mutant(
        "first_prepare_needs_no_room",
        "I5",
        "each order prepares in the healthy service while the other one is down",
        "sale",
        ("prepared branches exceed their bound",),
        (expression(DRIVER, "is_resumed ? Room::resumed : Room::wanted", "Room::taken"),),
    ),
    Mutant(
        "new_leader_starts_everything",
        "I5",
        "after a hand-over, all waiting transactions prepare at once",
        "sale",
        ("prepared branches exceed their bound",),
        (expression(DRIVER, "is_resumed ? Room::resumed : Room::wanted", "is_resumed ? Room::taken : Room::wanted"),),
    ),
    Mutant(
        "batch_takes_every_turn",
        "I5",
        "a flow keeps its turn at a participant for as long as it has calls",
        "sale",
        ("a flow starves",),
        (statement(SCHEDULER, "lane.turns.push_back(share);", ""),),
    ),
]
