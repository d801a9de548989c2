"""Seeded bugs of groups that lack a record."""

from mutant import Mutant, expression, statement

_TRANSACTIONS = "coordinator/core/transactions/"
INQUIRIES = _TRANSACTIONS + "inquiries.cpp"
USES = _TRANSACTIONS + "histories/uses.cpp"
WRONG_BOOKS = ("I1", "I3", "I4", "I6")

HISTORIES = [
    Mutant(
        "stamp_ignored",
        "H2",
        "a group presumes the abort of a branch of another history",
        "histories",
        WRONG_BOOKS,
        (expression(INQUIRIES, "request.stamp == stamp_of_new_work()", "true"),),
    ),
    Mutant(
        "other_group_answers",
        "H2",
        "a group takes the stamp of another one for an earlier run of its own",
        "world",
        WRONG_BOOKS,
        (expression(INQUIRIES, "stamp.group != state_.stamp().group", "false"),),
    ),
    Mutant(
        "run_always_kept",
        "H1",
        "a start of all nodes keeps the run",
        "histories",
        WRONG_BOOKS,
        (expression("coordinator/core/replicated_state.cpp", "!elected->keeps_run", "false"),),
    ),
    Mutant(
        "abort_without_proof",
        "H4",
        "a restored group aborts a repeated request at its deadline",
        "histories",
        WRONG_BOOKS,
        (expression(_TRANSACTIONS + "two_phase/driver.cpp", "needs_proof(transaction)", "false"),),
        others_ignored=True,
    ),
    Mutant(
        "resolution_contradicts",
        "H6",
        "a resolution ignores the outcomes of the participants",
        "histories",
        WRONG_BOOKS,
        (expression(_TRANSACTIONS + "histories/resolutions.cpp", "found == witnesses.end()", "true"),),
    ),
    Mutant(
        "outbid_leader_only_watches",
        "H3",
        "an outbid leader runs no ballot",
        "histories",
        ("I5",),
        (statement(_TRANSACTIONS + "quorum/driver.cpp", "outbid_at(branch);", ""),),
    ),
    Mutant(
        "abort_names_no_use",
        "H7",
        "an abort rolls back a branch with another stamp",
        "histories",
        WRONG_BOOKS,
        (expression(USES, "!branch.may_roll_back", "false"),),
        others_ignored=True,
    ),
    Mutant(
        "digests_not_compared",
        "H7",
        "another request gets the steps of the first one",
        "world",
        ("S11",),
        (expression(USES, "first.digest != own.digest", "false"),),
    ),
    Mutant(
        "earlier_work_is_proof",
        "H4",
        "the work of an earlier use counts as new",
        "histories",
        (*WRONG_BOOKS, "S11"),
        (expression(USES, "first == own", "true"),),
    ),
    Mutant(
        "undo_without_proof",
        "H4",
        "a repeated saga undoes the steps of its earlier use",
        "histories",
        ("S11",),
        (expression(_TRANSACTIONS + "saga/driver.cpp", "(!transaction.earlier_uses.may_have_committed())", "true"),),
    ),
    Mutant(
        "call_names_no_database",
        "H8",
        "whichever database has the address answers a call",
        "histories",
        (*WRONG_BOOKS, "C8", "S1", "S2", "S3", "S4"),
        (statement(USES, "call.database = branch.spec.database;", ""),),
    ),
    Mutant(
        "lost_step_not_sealed",
        "S3",
        "a repeated saga closes a step that a lost group may have done, if its service is down",
        "histories",
        ("S3",),
        (
            expression(
                _TRANSACTIONS + "saga/driver.cpp",
                "branch.was_unsent && !may_have_lost_use(transaction, state_, turn_.wall())",
                "branch.was_unsent",
            ),
        ),
    ),
    Mutant(
        "prepare_sent_before_begin",
        "C1",
        "branches prepare before the log has their transaction",
        "histories",
        ("C1",),
        (expression(_TRANSACTIONS + "two_phase/plan.cpp", "!transaction.begun", "false"),),
    ),
]
