"""Seeded bugs that only the whole system shows: what participants store, answer, and do when they are left alone."""

from __future__ import annotations

from mutant import Mutant, expression, statement

_SDK = "participant-sdk/src/"
ACCEPTOR = "coordinator/core/transactions/quorum/acceptor.cpp"
BRANCHES = _SDK + "postgres/protocol/branch_store.cpp"
STORED_ACCEPTORS = _SDK + "postgres/protocol/acceptor_store.cpp"
FIRST_PHASE = _SDK + "postgres/protocol/first_phase.cpp"
RECOVERY = _SDK + "participant/recovery.cpp"
SHARED_STEPS = _SDK + "postgres/protocol/shared_steps.cpp"
RESOURCE = _SDK + "postgres/protocol/prepared_branches.cpp"

_SPLIT = ("I1", "I4")
_NEW_ROW = """
    "INSERT INTO concordat_branch (xid, branch, epoch, context, payload) "
    "VALUES ($1::text, $2::integer, $3::bigint, $4::text, $5::text) "
    "RETURNING set_config('synchronous_commit', 'off', true)"
"""
_ONLY_READ = """
    if (wanted == state) {
        if (const auto ended = connection.run("COMMIT"); !ended) {
            return std::unexpected(nothing_done(ended.error()));
        }
        return state;
    }"""

ACCEPTORS = [
    Mutant(
        "volatile_promise", "Q1", "an acceptor's promise is answered and not stored",
        "world", _SPLIT,
        (statement(STORED_ACCEPTORS, _ONLY_READ, """
            if (wanted == state || (wanted.state == state.state && wanted.accepted == state.accepted)) {
                return wanted;
            }"""),)),
    Mutant(
        "volatile_accept", "Q1", "what an acceptor accepted is answered and not stored",
        "world", _SPLIT,
        (statement(STORED_ACCEPTORS, _ONLY_READ, """
            if (wanted == state || (wanted.state == state.state && wanted.accepted != state.accepted)) {
                return wanted;
            }"""),), others_ignored=True),
    Mutant(
        "pre_commit_told_unseen", "Q5", "a branch is told to have accepted the commit, whatever its row says",
        "world", _SPLIT,
        (expression(STORED_ACCEPTORS, "has_row_of(changed, keys[at])", "true"),)),
    Mutant(
        "refusal_of_a_ballot_not_stored", "Q2", "who refuses when peers ask may vote yes later",
        "world", (*_SPLIT, "S1", "S3", "S6"),
        (expression(STORED_ACCEPTORS, "before.state == BranchState::unknown && after.state == BranchState::aborted",
                    "false"),),
        others_ignored=True),
    Mutant(
        "reserved_step_sealed", "S6", "a seal takes a step that is reserved and not yet confirmed for one that was never done",
        "world", ("S1", "S3", "S4", "S6"),
        (expression(STORED_ACCEPTORS, "store::is_one_phase(row.text(0, 0))", "false"),
         expression("coordinator/core/transactions/saga/participant_steps.cpp",
                    "branch.spec.step && branch.spec.step->hold ? run_closed(branch, {}, true) : ask_for_result(branch)",
                    "run_closed(branch, {}, true)")),
        others_ignored=True),
    Mutant(
        "answers_before_the_flush", "Q1", "what a participant stores may be lost when its database crashes",
        "world", ("I", "S1"),
        (expression(BRANCHES, '"SET LOCAL synchronous_commit = off"',
                    '"SET synchronous_commit = off"'),
         expression(FIRST_PHASE, _NEW_ROW, _NEW_ROW.replace("true", "false"))),
        others_ignored=True),
    Mutant(
        "group_promise_not_logged", "Q1", "the coordinator group's promise is not in the log",
        "world", ("Q1",),
        (statement(ACCEPTOR, "turn_.propose(command_of(request, turn_.wall()));", """
            if constexpr (std::is_same_v<Request, AcceptRequest>) {
                turn_.propose(command_of(request, turn_.wall()));
            } else if (const TransactionRecord* record = state_.find(xid); record != nullptr && record->acceptor) {
                const_cast<AcceptorRecord&>(*record->acceptor).promised = request.ballot;
            }"""),)),
]

RECOVERING = [
    Mutant(
        "time_out_decides", "Q11", "a branch that was left alone for long rolls back",
        "world", (*_SPLIT, "S2"),
        (statement(RECOVERY, "run_ballots(cases);", """
            for (Case& one : cases) {
                if (!one.ended && !one.answered) {
                    finish(one, Outcome::aborted, counters_.recovered_by_ballot);
                }
            }"""),)),
    Mutant(
        "uncertain_peer_taken_for_aborted", "Q8", "a peer that is in doubt itself counts as one that aborted",
        "world", _SPLIT,
        (expression(RECOVERY, "status && status->state == BranchState::aborted", "status.has_value()"),)),
    Mutant(
        "undecided_taken_for_aborted", "C11", "the coordinator's 'not decided yet' counts as 'aborted'",
        "world", _SPLIT,
        (expression(RECOVERY, "vocabulary::word_from<Outcome>(outcome)",
                    "std::optional{vocabulary::word_from<Outcome>(outcome).value_or(Outcome::aborted)}"),)),
]

ANSWERING = [
    Mutant(
        "no_without_tombstone", "Q2", "a refusal leaves, and its tombstone is not written",
        "world", ("I", "S", "L8"),
        (statement(FIRST_PHASE, 'CONCORDAT_FAILPOINT("branch.refusal_tombstone.before");', "return no;"),)),
    Mutant(
        "refused_prepare_counts", "I2", "a PREPARE TRANSACTION that the database refused counts as prepared",
        "world", ("I", "S5"),
        (expression(FIRST_PHASE, "refuse(call, vote_no(std::move(reason)))",
                    "call.phases == Phases::two ? Voted(vote_yes()) : refuse(call, vote_no(reason))"),)),
    Mutant(
        "reader_writes", "I6", "what a branch has written before it votes read-only is committed",
        "world", ("I6",),
        (expression(FIRST_PHASE, "vote.vote == Vote::read_only && !is_undone", "false"),)),
    Mutant(
        "abort_keeps_prepared", "I5", "an abort does not roll the prepared transaction back",
        "world", ("I5", "I9"),
        (expression(RESOURCE, 'store_.end_prepared(**lease, key, "ROLLBACK")', '(*lease)->run("ROLLBACK")'),)),
    Mutant(
        "known_branch_refused", "I2", "a PREPARE that comes again is answered with no, whatever the first one was told",
        "world", ("I", "S", "L8"),
        (statement(FIRST_PHASE, """
            return call.connection.reset() ? prepare_known(call) : unknown(connection_broke);""", """
            return vote_no("known");"""),)),
    Mutant(
        "commits_beside_a_refused_one_count", "I9", "when one commit of several is refused, those behind it count as done",
        "world", ("C8", "I", "S"),
        (statement(RESOURCE, "return done.has_value();", "return true;"),)),
    Mutant(
        "epoch_not_checked", "C10", "a PREPARE of an earlier leader is obeyed",
        "world", ("C10",),
        (expression(FIRST_PHASE, "stored.epoch() > order.epoch", "false"),)),
]

_COMMIT_FAILS = "!connection.end({.is_examined = true}).has_value()"

SHARING = [
    Mutant(
        "refused_step_stays_in_its_group", "I6", "a step whose require() has changed no row commits with its group",
        "steps", ("I6", "S"),
        (expression(SHARED_STEPS, "step->answers[at].affected() == 0", "false"),)),
    Mutant(
        "lost_commit_of_a_group_counts", "S1", "a group counts as committed although its COMMIT has no answer",
        "steps", ("I", "S"),
        (expression(SHARED_STEPS, _COMMIT_FAILS, _COMMIT_FAILS + " && connection.is_usable()"),)),
    Mutant(
        "broken_work_waits_for_a_group", "I6", "work that has ignored a broken connection commits on another one",
        "steps", ("I6",),
        (expression(SHARED_STEPS, "!connection.is_usable()", "false"),)),
]

DATABASE: list[Mutant] = [*ACCEPTORS, *RECOVERING, *ANSWERING, *SHARING]
