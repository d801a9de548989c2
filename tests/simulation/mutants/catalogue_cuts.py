"""Seeded bugs of cuts, pauses and rechecks."""

from __future__ import annotations

from mutant import Mutant, expression, statement

CALLS = "coordinator/core/transactions/calls/branch_calls.cpp"
HOLD = "coordinator/core/transactions/cuts/cuts.cpp"
LIFE = "coordinator/core/transactions/lifecycle.cpp"
PROBES = "coordinator/core/transactions/rechecks/probes.cpp"
RECHECKS = "coordinator/core/transactions/rechecks/rechecks.cpp"

HALF_TRANSACTION = "a cut has half a transaction"
HALF_SAGA = "a cut has half a saga"
IS_PARKED = "branch.lane->is_cut || branch.lane->is_paused"

CUTS: list[Mutant] = [
    Mutant(
        "decision_not_held",
        "K1",
        "a two-phase commit is decided during a cut",
        "cuts",
        (HALF_TRANSACTION,),
        (expression(LIFE, "waits_for_cut(transaction, decision)", "false"),),
    ),
    Mutant(
        "precommit_not_held",
        "K1",
        "PRECOMMIT is proposed during a cut",
        "cuts",
        (HALF_TRANSACTION,),
        (
            statement(
                LIFE,
                "held_commits_.emplace_back(transaction.xid, std::move(precommit));",
                "turn_.propose(std::move(precommit));",
            ),
        ),
    ),
    Mutant(
        "steps_not_held",
        "K1",
        "steps of sagas start during a cut",
        "cuts",
        (HALF_SAGA,),
        (expression(CALLS, IS_PARKED, "branch.lane->is_paused"),),
    ),
    Mutant(
        "steps_ignore_a_pause",
        "K1",
        "only a cut holds steps back, and a pause does not",
        "cuts",
        ("a paused participant",),
        (expression(CALLS, IS_PARKED, "branch.lane->is_cut"),),
    ),
    Mutant(
        "cut_without_drain",
        "K2",
        "a cut opens while commits are being delivered",
        "cuts",
        (HALF_TRANSACTION,),
        (statement(HOLD, "hold_->draining.push_back(each->xid);", ""),),
    ),
    Mutant(
        "drain_ignores_proposals",
        "K2",
        "the drain overlooks a decision that is proposed and not yet applied",
        "cuts",
        (HALF_TRANSACTION,),
        (
            expression(
                HOLD,
                "transaction.decision == Outcome::committed",
                """
            transaction.decision == Outcome::committed && transaction.stage == Stage::delivering""",
            ),
        ),
    ),
    Mutant(
        "drain_ignores_precommit",
        "K2",
        "the drain overlooks a transaction between PRECOMMIT and its decision",
        "cuts",
        (HALF_TRANSACTION,),
        (expression(HOLD, "transaction.precommit_proposed", "false"),),
    ),
    Mutant(
        "decided_sagas_not_listed",
        "K2",
        "a cut lists only the sagas that are undecided",
        "cuts",
        (HALF_SAGA,),
        (expression(HOLD, "!each->end_proposed", "!each->decision"),),
    ),
    Mutant(
        "hold_without_limit",
        "K3",
        "the hold of a dead caller never ends",
        "cuts",
        ("I5", "overdue"),
        (expression(HOLD, "turn_.now() + request.limit", "turn_.now() + request.limit + std::chrono::hours{1}"),),
    ),
    Mutant(
        "lapsed_cut_confirmed",
        "K4",
        "a cut is confirmed although its limit has ended the hold",
        "cuts",
        (HALF_TRANSACTION, HALF_SAGA),
        (statement(HOLD, "life_.release_commits();", "life_.release_commits(); unbroken_.cut = hold->cut;"),),
    ),
    Mutant(
        "silence_taken_for_a_loss",
        "P14",
        "a recheck reports a commit as lost when its call has no answer",
        "cuts",
        ("a commit is reported as lost",),
        (expression(PROBES, "std::holds_alternative<CallResult::Refused>(result.answer)", "true"),),
    ),
    Mutant(
        "loss_pauses_nobody",
        "P14",
        "a spot check lists a lost commit, and the participant goes on getting work",
        "cuts",
        ("a copy of a database gets work", "I5: no end of the pause"),
        (statement(RECHECKS, "registry_.pause(sent.participant, PauseCause::lost_commits);", ""),),
    ),
    Mutant(
        "silent_address_trusted",
        "P14",
        "a new address gets work after three questions without an answer",
        "cuts",
        ("a copy of a database gets work",),
        (expression(RECHECKS, "work.recheck != 0 || has_moved(sent.participant)", "work.recheck != 0"),),
    ),
]
