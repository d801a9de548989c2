"""Seeded bugs of the transaction core."""

from __future__ import annotations

from mutant import Mutant, expression, statement

_CORE = "coordinator/core/"
_TRANSACTIONS = _CORE + "transactions/"
ANSWERS = _TRANSACTIONS + "two_phase/calls.cpp"
BEGIN = _TRANSACTIONS + "begin.cpp"
CALLS = _TRANSACTIONS + "calls/branch_calls.cpp"
CLIENTS = _TRANSACTIONS + "waiting_clients.cpp"
COORDINATOR = _CORE + "coordinator.cpp"
DRIVER = _TRANSACTIONS + "two_phase/driver.cpp"
EVENTS = _TRANSACTIONS + "transactions.cpp"
LIFE = _TRANSACTIONS + "lifecycle.cpp"
PLAN = _TRANSACTIONS + "two_phase/plan.cpp"
QUORUM = _TRANSACTIONS + "quorum/driver.cpp"
QUORUM_PLAN = _TRANSACTIONS + "quorum/plan.cpp"
INQUIRIES = _TRANSACTIONS + "inquiries.cpp"
TABLE = _TRANSACTIONS + "records/transaction_table.cpp"

SENDING = [
    Mutant(
        "decision_sent_before_it_is_committed", "C5", "COMMIT leaves as soon as the decision is proposed",
        "world", ("I3", "I4"),
        (statement(DRIVER, """
            if (is_done) {
                life_.propose_end_now(transaction);
            }""", """
            if (is_done) {
                life_.propose_end_now(transaction);
            } else if (outcome == Outcome::committed) {
                transaction.stage = Stage::delivering;
                advance(transaction);
            }"""),)),
    Mutant(
        "client_answered_before_commit", "I3", "clients are told the decision when it is proposed",
        "world", ("I3",),
        (statement(LIFE, """
            transaction.decision_ticket = turn_.propose(std::move(decision));""", """
            const Outcome outcome = decision.outcome;
            transaction.decision_ticket = turn_.propose(std::move(decision));
            if (transaction.begun) {
                TransactionRecord early = *state_.find(transaction.xid);
                early.decision.emplace();
                early.decision->outcome = outcome;
                early.state = outcome == Outcome::committed ? TransactionState::committing
                                                            : TransactionState::aborting;
                const std::vector<Waiter> waiters = transaction.waiters;
                for (const Waiter& waiter : waiters) {
                    if (clients_.is_satisfied(waiter, early)) {
                        clients_.forget(waiter.token);
                        clients_.answer(waiter, early, false);
                    }
                }
            }"""),)),
    Mutant(
        "inquiry_answered_before_commit", "I3", "participants are told a decision that is only proposed",
        "world", ("I3",),
        (expression(INQUIRIES, "!transaction->is_live()",
                    "!transaction->is_live() || transaction->decision"),)),
    Mutant(
        "leadership_lost_taken_for_failure", "C5", "who waits when leadership is lost is told 'aborted'",
        "world", ("I3",),
        (statement(CLIENTS, """
            turn_.reject(waiter.token, RejectCode::outcome_unknown, "leadership was lost",
                         transaction.xid);""", """
            TransactionRecord failed;
            failed.begin.xid = transaction.xid;
            failed.state = TransactionState::aborted;
            failed.decision.emplace();
            failed.decision->xid = transaction.xid;
            reply(waiter.token, failed, false, waiter.created);"""),)),
    Mutant(
        "one_phase_sent_before_begin", "C1", "one-phase commit leaves before BEGIN is in the log",
        "world", ("C1",),
        (statement(DRIVER, "transaction.branches.front().vote = VoteState::asked;", """
            transaction.branches.front().vote = VoteState::asked;
            calls_.start(transaction.branches.front(), Operation::commit_one_phase);"""),)),
    Mutant(
        "pre_commit_sent_before_precommit", "Q5", "PRE-COMMIT leaves before PRECOMMIT is in the log",
        "world", ("Q5", "I1", "I4"),
        (statement(QUORUM, "life_.propose_precommit(transaction);", """
            life_.propose_precommit(transaction);
            precommitted(transaction);"""),)),
]

DECIDING = [
    Mutant(
        "one_vote_missing", "I2", "the last vote is not waited for",
        "world", ("C8", "I1", "I2", "I4"),
        (expression(PLAN, "missing == 0", "missing <= 1"),)),
    Mutant(
        "no_vote_ignored", "I2", "a refusal counts as a vote",
        "world", ("I1", "I2", "I4"),
        (statement(PLAN, """
            if (branch.vote == VoteState::no) {
                next.kind = Kind::abort;
                return;
            }""", ""),)),
    Mutant(
        "minority_of_accepts_commits", "Q6", "one accept fewer than a majority is enough",
        "world", ("I1", "I4"),
        (expression(QUORUM_PLAN, "accepts >= quorum.accepts_needed", "accepts + 1 >= quorum.accepts_needed"),)),
    Mutant(
        "refused_pre_commit_counts", "Q5", "a participant that promised a higher ballot counts as an accept",
        "world", ("I1", "I4"),
        (statement(QUORUM, """
            live_.note(transaction, EventKind::superseded, &branch, refused->reason);
            transaction.superseded = true;
            branch.operation = Operation::learn;
            branch.tries = 0;
            calls_.again_later(branch, result);""", """
            static_cast<void>(refused);
            branch.vote = VoteState::accepted;
            advance(transaction);"""),)),
    Mutant(
        "learnt_abort_reported_as_commit", "Q9", "what participants decided by themselves is not what is logged",
        "world", ("I1", "I4"),
        (statement(ANSWERS, """
            decide(*branch.transaction, outcome, DecisionReason::participants_terminated,
                   branch.spec.participant.value());""", """
            static_cast<void>(outcome);
            decide(*branch.transaction, Outcome::committed, DecisionReason::participants_terminated,
                   branch.spec.participant.value());"""),)),
    Mutant(
        "deadline_aborts_proposed_commit", "C2", "the deadline aborts what is proposed to be committed",
        "world", ("assertion: !transaction.decision",),
        (expression(DRIVER, "transaction.decision.has_value()", "false"),)),
    Mutant(
        "abort_after_precommit", "Q4", "the deadline aborts although PRECOMMIT is logged",
        "world", ("Q4", "I1", "I4"),
        (expression(DRIVER, "transaction.one_phase_sent || transaction.precommit_proposed", "transaction.one_phase_sent"),
         statement(DRIVER, "live_.note(transaction, EventKind::deadline_passed);", """
            if (transaction.stage == Stage::precommitting) {
                transaction.stage = Stage::preparing;
            }"""),
         expression(TABLE, """
            record->state == TransactionState::precommitted &&
            decide.outcome == Outcome::aborted &&
            decide.reason != DecisionReason::participants_terminated""", "false"))),
    Mutant(
        "one_phase_aborted_in_flight", "C4", "the deadline aborts what a participant may have committed by itself",
        "world", ("I1", "I4", "I6"),
        (expression(DRIVER, "transaction.one_phase_sent || transaction.precommit_proposed",
                    "transaction.precommit_proposed"),)),
    Mutant(
        "one_phase_aborted_after_later", "P12", "'later' to one copy of a call lets the deadline abort without a seal",
        "world", ("I4",),
        (statement(ANSWERS, "transaction.one_phase_sent = branch.may_have_arrived;", """
            transaction.one_phase_sent = branch.may_have_arrived &&
                !(branch.tries == 1 && transaction.begin_ticket != 0 &&
                  std::holds_alternative<CallResult::Later>(result.answer));"""),)),
    Mutant(
        "forgotten_early", "C15", "a finished transaction is forgotten as soon as the next one is finished",
        "world", ("I", "assertion"),
        (expression(TABLE, "std::max<std::size_t>(1, limits_.finished_transactions)", "1U"),)),
]

LEARNING = [
    Mutant(
        "inquiry_answered_by_follower", "C11", "a node that does not lead answers inquiries from what it has",
        "world", ("I3",),
        (statement(COORDINATOR, "turn_.reject_without_leader(token);", """
            if constexpr (std::is_same_v<std::remove_cvref_t<decltype(wanted)>, InquiryRequest>) {
                const TransactionRecord* record = state_.find(wanted.xid);
                turn_.reply(token, InquiryReply{wanted.xid, record != nullptr && record->decision
                                                                ? record->decision->outcome
                                                                : Outcome::aborted});
            } else {
                turn_.reject_without_leader(token);
            }"""),)),
    Mutant(
        "unknown_inquiry_answered_without_abort", "I3", "an unknown transaction is 'aborted' and the log does not say so",
        "world", ("I3",),
        (statement(INQUIRIES, """
            propose_tombstone(request.xid, DecisionReason::inquiry_before_decision, {},
                              request.stamp.empty() ? stamp_of_new_work().run : request.stamp.run);
            inquire_later(token, request);""", """
            turn_.reply(token, InquiryReply{request.xid, Outcome::aborted});"""),)),
    Mutant(
        "late_answer_counted", "M1", "a late answer to PRE-COMMIT acknowledges the COMMIT",
        "world", ("C8",),
        (expression(CALLS, "result.key.operation != branch.operation", "false"),
         expression(CALLS, "attempt != branch.attempt", """
            attempt != branch.attempt &&
            !(result.key.operation == Operation::pre_commit && branch.operation == Operation::commit)"""))),
]

ENDING = [
    Mutant(
        "end_after_first_acknowledgement", "C8", "a commit is finished when one participant has acknowledged it",
        "world", ("C8",),
        (statement(PLAN, "is_done = false;", ""),)),
    Mutant(
        "unknown_answer_acknowledges", "C8", "a call without an answer counts as an acknowledgement",
        "world", ("C8",),
        (statement(ANSWERS, """
            if (refused == nullptr && decided == nullptr) {
                calls_.again_later(branch, result);
                return;
            }""", """
            if (refused == nullptr && decided == nullptr) {
                acknowledged(branch, commit ? VoteState::committed : VoteState::aborted);
                return;
            }"""),)),
    Mutant(
        "decided_not_delivered_by_next_leader", "C6", "a new leader takes decided transactions for delivered ones",
        "world", ("C8", "I5"),
        (statement(DRIVER, """
            if (is_decided(record.state)) {
                deliver(transaction, record);
                return;
            }""", """
            if (is_decided(record.state)) {
                transaction.stage = Stage::delivering;
                transaction.decision = record.decision->outcome;
                live_.decided(transaction);
                life_.propose_end(transaction);
                return;
            }"""),)),
]

LEADING = [
    Mutant(
        "serves_before_epoch", "C10", "a new leader serves before its own epoch entry is applied",
        "world", ("I", "assertion: !for_entries_.empty()"),
        (statement(COORDINATOR, "turn_.become_leader(capabilities_.next_number(), group, election.keeps_run, first_stamp);", """
            const std::uint64_t nonce = capabilities_.next_number();
            turn_.become_leader(nonce, group, election.keeps_run, first_stamp);
            static_cast<void>(turn_.applied(LeaderEpoch{options_.node, nonce}));
            transactions_.begin_leadership();"""),),
        others_ignored=True),
    Mutant(
        "new_leader_does_not_resume", "C2", "a new leader leaves unfinished transactions alone",
        "world", ("I3", "I5", "assertion: live != nullptr", "assertion: record.decision.has_value()"),
        (statement(EVENTS, "driver_of(record->begin.protocol).resume(*record);", "static_cast<void>(record);"),),
        others_ignored=True),
    Mutant(
        "precommitted_resumed_as_active", "Q4", "a new leader forgets that PRECOMMIT is logged",
        "world", ("Q4", "I5"),
        (expression(QUORUM, "record.state != TransactionState::precommitted", "true"),)),
    Mutant(
        "snapshot_forgets_what_is_unfinished", "C17", "a restored node does not see unfinished transactions",
        "world", ("I3", "I5", "assertion: live != nullptr", "assertion: !node.empty()"),
        (statement(TABLE, """
            if (is_finished(record.state)) {
                finished_like(record).insert(place->first.value());
                finished_.push_back(place->second);
                finished_bytes_ += text_bytes(record);
            } else {
                unfinished_.insert(place->first.value());
            }""", """
            if (is_finished(record.state)) {
                finished_like(record).insert(place->first.value());
                finished_.push_back(place->second);
                finished_bytes_ += text_bytes(record);
            }"""),)),
]

REPEATING = [
    Mutant(
        "body_of_known_xid_not_compared", "I8", "a different request under a known xid gets the recorded outcome",
        "core", ("I8",),
        (expression(BEGIN, "tombstone || digest == request.digest", "true"),)),
    Mutant(
        "body_of_known_key_not_compared", "I8", "a different request under a known key gets the recorded outcome",
        "core", ("I8",),
        (expression(BEGIN, "*digest == request.digest && (!request.xid || *request.xid == *xid)", "true"),)),
    Mutant(
        "forgotten_xid_is_new", "C15", "a server-made xid that is forgotten can be begun again",
        "core", ("C15", "assertion: is_new"),
        (expression(BEGIN, "state_.transactions().is_closed(xid) || live_.find_known(xid) != nullptr", "false"),
         expression(BEGIN, "parse_server_xid(xid)", "decltype(parse_server_xid(xid)){}"))),
    Mutant(
        "enlisted_twice", "I6", "a repeated enlistment adds a second branch",
        "world", ("I6",),
        (expression(_TRANSACTIONS + "requests.cpp", "branch.spec.enlist_key == key", "false"),),
        others_ignored=True),
    Mutant(
        "key_not_kept", "I8", "an idempotency key is forgotten as soon as BEGIN is applied",
        "core", ("I8",),
        (statement(TABLE, "record.has_key = by_key_.try_emplace(key, &record).second;", ""),)),
    Mutant(
        "ending_not_remembered", "I8", "the outcome of a transaction is forgotten with its record",
        "world", ("I8",),
        (statement(TABLE, "names.remember(FinishedNames::Kind::xid, place->first.value(), record.begin.digest, ending);", ""),)),
    Mutant(
        "keys_not_restored", "C17", "idempotency keys are missing after a snapshot is restored",
        "core", ("I8",),
        (statement(TABLE, "by_key_.emplace(record.begin.idempotency_key, &record);", ""),)),
]

CORE: list[Mutant] = [*SENDING, *DECIDING, *LEARNING, *ENDING, *LEADING, *REPEATING]
