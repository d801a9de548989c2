"""Seeded bugs of the rules for hot rows."""

from __future__ import annotations

from mutant import Mutant, expression, statement

CALLS = "coordinator/core/transactions/calls/branch_calls.cpp"
DRIVER = "coordinator/core/transactions/two_phase/driver.cpp"
SCHEDULER = "coordinator/core/transactions/calls/call_scheduler.cpp"
SAGAS = "coordinator/core/transactions/saga/driver.cpp"
PLACES = "participant-sdk/src/participant/places.cpp"

STANDSTILL = ("a holder makes no progress",)
ONE_QUEUE = "call.kind == CallKind::holding ? &lane.holding : call.kind == CallKind::ending ? nullptr : &lane.throttled"
HOLDERS_TAKE_ALL = statement(SCHEDULER, "return lane.max_concurrent_calls / 2;", "return 0;")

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
        "the work of all flows leaves in the order of its arrival",
        "sale",
        ("a flow starves", "orders wait behind"),
        (expression(SCHEDULER, "call.kind == CallKind::holding ? &lane.holding : nullptr", ONE_QUEUE),),
    ),
    Mutant(
        "undos_go_first",
        "I5",
        "the undos of a batch go before the work of all flows",
        "sale",
        ("orders wait behind a batch of undos",),
        (
            expression(
                CALLS,
                "branch.begins ? CallKind::ordinary : CallKind::urgent",
                "branch.begins ? CallKind::ordinary : CallKind::holding",
            ),
            HOLDERS_TAKE_ALL,
        ),
    ),
    Mutant(
        "taken_over_holds_go_first",
        "I5",
        "a new leader sends all holds that it has taken over before the work of other flows",
        "sale",
        ("orders wait behind the holds",),
        (
            expression(
                CALLS,
                "std::ranges::any_of(transaction.branches, holds_rows)",
                "transaction.is_taken_over || std::ranges::any_of(transaction.branches, holds_rows)",
            ),
            HOLDERS_TAKE_ALL,
        ),
        others_ignored=True,
    ),
    Mutant(
        "holds_need_no_room",
        "I5",
        "each saga prepares its hold while the service of its pivot is down",
        "sale",
        ("holds exceed their bound",),
        (expression(SAGAS, "transaction.saga->plan.on_hold() != 0", "false"),),
    ),
]
