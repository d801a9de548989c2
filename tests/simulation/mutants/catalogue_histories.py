"""Seeded bugs of groups that lack a record."""

from mutant import Mutant, expression, statement

_TRANSACTIONS = "coordinator/core/transactions/"
INQUIRIES = _TRANSACTIONS + "inquiries.cpp"
WRONG_BOOKS = ("I1", "I3", "I4", "I6")

HISTORIES = [
    Mutant(
        "stamp_ignored",
        "H2",
        "a group presumes the abort of a branch of another history",
        "histories",
        WRONG_BOOKS,
        (expression(INQUIRIES, "request.stamp == state_.stamp()", "true"),),
    ),
    Mutant(
        "other_group_answers",
        "H2",
        "a group takes the stamp of another one for an earlier run of its own",
        "world",
        WRONG_BOOKS,
        (expression(INQUIRIES, "stamp.group != own", "false"),),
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
    ),
    Mutant(
        "resolution_contradicts",
        "H6",
        "a resolution ignores the outcomes of the participants",
        "histories",
        WRONG_BOOKS,
        (expression(_TRANSACTIONS + "resolutions.cpp", "!job.witnesses.empty()", "false"),),
    ),
    Mutant(
        "outbid_leader_only_watches",
        "H3",
        "an outbid leader runs no ballot",
        "histories",
        ("I5",),
        (statement(_TRANSACTIONS + "quorum/driver.cpp", "outbid_at(branch);", ""),),
    ),
]
