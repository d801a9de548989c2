#include "coordinator/core/transactions/two_phase/driver.hpp"

#include "coordinator/core/assert.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

/// Of the errors that an aborted transaction names; they are kept in the log.
constexpr std::size_t enough_detail_bytes = 2048;

/// One copy is enough for the log's table and for the calls.
void share_payloads(VolatileTransaction& transaction, const TransactionRecord& record) {
    const std::vector<BranchSpec>& recorded = record.begin.branches;
    for (std::size_t i = 0; i < std::min(recorded.size(), transaction.branches.size()); ++i) {
        transaction.branches[i].spec.payload = recorded[i].payload;
    }
}

std::string missing_locks(const ClaimRecord* locks) {
    std::string names;
    for (std::size_t i = 0; locks != nullptr && i < locks->locks.size(); ++i) {
        names += (i == 0 ? ": " : ", ") + locks->locks[i].name;
    }
    return "it did not get its locks in time" + names;
}

/// Who has not voted, and what is known about the reason.
std::string missing_votes(const VolatileTransaction& transaction) {
    std::string silent;
    std::string failed;
    for (const VolatileBranch& branch : transaction.branches) {
        if (branch.vote != VoteState::asked) {
            continue;
        }
        const std::string& name = branch.spec.participant.value();
        const std::string why = why_unanswered(branch);
        if (why.empty() || failed.size() > enough_detail_bytes) {
            silent.append(silent.empty() ? "no answer from " : ", ").append(name);
        } else {
            failed.append(failed.empty() ? "" : "; ").append(name).append(": ").append(why);
        }
    }
    return failed + (failed.empty() || silent.empty() ? "" : "; ") + silent;
}

/// The last participant is not the cause if most of the time had gone before its turn.
std::string time_used_earlier(const VolatileTransaction& transaction) {
    const auto last =
        std::ranges::find(transaction.branches, VoteState::asked, &VolatileBranch::vote);
    if (!transaction.in_order || !transaction.first_call_at || last == transaction.branches.end()) {
        return {};
    }
    const Duration used = last->since - *transaction.first_call_at;
    const auto percent = 100 * (used / std::chrono::duration<double>(transaction.begin.timeout));
    return percent < 50 ? ""
                        : "; earlier branches had used " +
                              std::to_string(static_cast<int>(percent)) + "% of the timeout";
}

/// The participants without room count as asked, so the abort and the metrics name them.
void blame_full_participants(VolatileTransaction& transaction) {
    for (VolatileBranch& branch : transaction.branches) {
        if (waits_for_room(branch)) {
            branch.vote = VoteState::asked;
            branch.last_error = why_no_room(branch);
        }
    }
}

VoteState state_during(Operation operation) {
    switch (operation) {
    case Operation::prepare:
    case Operation::commit_one_phase:
        return VoteState::asked;
    case Operation::pre_commit:
    case Operation::learn:
        return VoteState::accepting;
    case Operation::commit:
        return VoteState::committing;
    case Operation::abort:
    case Operation::seal:
        return VoteState::aborting;
    }
    return VoteState::enlisted;
}

} // namespace

// -------------------------------------------------------------------------------------- the plan

void TwoPhaseDriver::advance(VolatileTransaction& transaction) {
    plan(transaction, next_);
    carry_out(transaction, next_);
}

void TwoPhaseDriver::carry_out(VolatileTransaction& transaction, const NextStep& next) {
    switch (next.kind) {
    case NextStep::Kind::wait:
    case NextStep::Kind::precommit: // see QuorumDriver
        return;
    case NextStep::Kind::call:
        call(transaction, next);
        return;
    case NextStep::Kind::commit:
        decide(transaction, Outcome::committed, DecisionReason::all_voted_yes, {});
        return;
    case NextStep::Kind::abort:
        decide_by_refusal(transaction);
        return;
    case NextStep::Kind::end:
        life_.propose_end(transaction);
        return;
    }
}

void TwoPhaseDriver::call(VolatileTransaction& transaction, const NextStep& next) {
    if (next.operation == Operation::prepare && !calls_.may_prepare(transaction)) {
        return;
    }
    for (const BranchNumber number : next.branches) {
        VolatileBranch& branch = transaction.branches[number.value()];
        branch.vote = state_during(next.operation);
        calls_.start(branch, next.operation, branch.vote == VoteState::asked);
    }
    calls_.room().recount(transaction);
}

// ------------------------------------------------------------------------------------- beginning

void TwoPhaseDriver::begin(VolatileTransaction& transaction, std::vector<BranchSpec> branches) {
    transaction.branches.reserve(branches.size());
    for (const BranchSpec& branch : branches) {
        life_.add_branch(transaction, branch);
    }
    life_.begin(transaction, std::move(branches));
}

void TwoPhaseDriver::enlist(VolatileTransaction& transaction, BranchSpec branch) {
    const VolatileBranch& added = life_.add_branch(transaction, std::move(branch));
    live_.note(transaction, EventKind::enlisted, &added);
    transaction.awaits_enlist = true;
    turn_.propose(Enlist{transaction.xid, added.spec, turn_.wall()});
}

void TwoPhaseDriver::start(VolatileTransaction& transaction) {
    if (transaction.begin.mode == Mode::interactive) {
        transaction.move_to(Stage::open);
    } else if (is_one_phase(transaction.begin.mode, transaction.branches.size())) {
        transaction.move_to(Stage::one_phase);
        transaction.branches.front().vote = VoteState::asked;
        advance(transaction);
    } else {
        start_voting(transaction);
    }
}

std::optional<std::string> TwoPhaseDriver::commit(VolatileTransaction& transaction,
                                                  const DecideRequest& /*request*/) {
    live_.note(transaction, EventKind::commit_requested);
    start_voting(transaction);
    return std::nullopt;
}

/// Nothing more is enlisted.
void TwoPhaseDriver::start_voting(VolatileTransaction& transaction) {
    const bool is_ordered = options_.prepares_in_order && transaction.begin.mode == Mode::submit;
    if (is_ordered) {
        // One that holds rows must not wait behind calls that may be waiting for them.
        const bool is_resumed = transaction.is_taken_over && transaction.stage != Stage::queued;
        transaction.room = transaction.stage == Stage::sealing ? Room::taken
                           : is_resumed                        ? Room::resumed
                                                               : Room::wanted;
    }
    transaction.move_to(Stage::preparing);
    const bool has_met_conflict =
        std::ranges::any_of(transaction.branches, [this](const VolatileBranch& branch) {
            return branch.lane->contended_until && turn_.now() < *branch.lane->contended_until;
        });
    transaction.in_order = transaction.branches.size() > 1 && (is_ordered || has_met_conflict);
    figures_.prepared_in_order += transaction.in_order ? 1 : 0;
    advance(transaction);
}

void TwoPhaseDriver::begun(VolatileTransaction& transaction, const TransactionRecord& record) {
    enlisted(transaction, record); // BEGIN brings the first branches.
}

void TwoPhaseDriver::enlisted(VolatileTransaction& transaction, const TransactionRecord& record) {
    share_payloads(transaction, record);
    transaction.awaits_enlist = record.begin.branches.size() < transaction.branches.size();
    if (!transaction.decision) {
        advance(transaction);
    }
}

VolatileTransaction& TwoPhaseDriver::take_over(const TransactionRecord& record) {
    const Begin& begin = record.begin;
    VolatileTransaction& transaction = life_.take_over(record, *this);
    transaction.branches.reserve(begin.branches.size());
    const bool is_queued = !is_decided(record.state) && life_.waits_for_locks(begin.xid);
    for (const BranchSpec& spec : begin.branches) {
        VolatileBranch& branch = life_.add_branch(transaction, spec);
        // An earlier leader may have asked it already.
        branch.may_be_prepared = !is_queued;
        branch.may_have_arrived = !is_queued;
    }
    calls_.flows().add(transaction);
    if (is_queued) {
        transaction.move_to(Stage::queued);
    } else if (options_.prepares_in_order && begin.mode == Mode::submit &&
               begin.branches.size() > 1) {
        transaction.room = Room::taken; // Those that are past their votes count towards the bound.
    }
    return transaction;
}

void TwoPhaseDriver::resume(const TransactionRecord& record) {
    VolatileTransaction& transaction = take_over(record);
    if (is_decided(record.state)) {
        deliver(transaction, record);
        return;
    }
    life_.set_deadline(transaction, record.begin);
    if (transaction.stage != Stage::queued) {
        transaction.one_phase_sent = is_one_phase(record.begin.mode, record.begin.branches.size());
        start(transaction);
    }
}

// -------------------------------------------------------------------------------------- deciding

AbortFacts TwoPhaseDriver::abort_facts(const VolatileTransaction& transaction) const {
    return {.stage = transaction.stage,
            .has_decision = transaction.decision.has_value(),
            .participants_may_commit = transaction.one_phase_sent || transaction.precommit_proposed,
            .earlier_use_has_committed = transaction.earlier_uses.have_committed(),
            .needs_proof = needs_proof(transaction)};
}

bool TwoPhaseDriver::may_abort(const VolatileTransaction& transaction) const {
    return leader_decides_alone(abort_facts(transaction));
}

void TwoPhaseDriver::abort(VolatileTransaction& transaction, DecisionReason reason,
                           std::string detail) {
    AbortFacts facts = abort_facts(transaction);
    facts.by_operator = reason == DecisionReason::operator_aborted;
    facts.others_may_know =
        reason == DecisionReason::deadline_passed && others_may_know(transaction);
    switch (judge(facts)) {
    case AbortVerdict::abort:
        decide(transaction, Outcome::aborted, reason, std::move(detail));
        return;
    case AbortVerdict::wait:
        return;
    case AbortVerdict::seal_single_branch:
        seal_single_branch(transaction, reason, std::move(detail));
        return;
    case AbortVerdict::seek_proof:
        seek_proof(transaction, reason, std::move(detail));
        return;
    case AbortVerdict::ask_the_others:
        ask_the_others(transaction, std::move(detail));
        return;
    case AbortVerdict::follow_earlier_commit:
        follow_earlier_commit(transaction);
        return;
    }
}

void TwoPhaseDriver::seal_single_branch(VolatileTransaction& transaction, DecisionReason reason,
                                        std::string detail) {
    if (transaction.wanted_abort) {
        return; // An earlier abort is sealing it already.
    }
    transaction.wanted_abort =
        std::make_unique<TurnedBack>(TurnedBack{reason, std::move(detail), {}});
    VolatileBranch& branch = transaction.branches.front();
    branch.tries = 0;
    if (!branch.in_flight) { // otherwise its answer may make the seal needless
        branch.operation = Operation::seal;
        if (branch.retry != 0) {
            calls_.again_now(branch);
        }
    }
}

void TwoPhaseDriver::deadline_passed(VolatileTransaction& transaction) {
    if (transaction.stage == Stage::delivering) {
        // Presumed abort: who cannot be reached for this long asks by itself when it comes back.
        CONCORDAT_ASSERT(transaction.decision == Outcome::aborted);
        if (transaction.end_proposed) {
            return;
        }
        for (VolatileBranch& branch : transaction.branches) {
            calls_.stop(branch);
            branch.in_flight = false;
        }
        life_.propose_end(transaction);
        return;
    }
    if (transaction.stage == Stage::sealing) {
        stop_asking_the_others(transaction);
        return;
    }
    live_.note(transaction, EventKind::deadline_passed);
    if (may_abort(transaction) || transaction.stage == Stage::one_phase) {
        blame_full_participants(transaction);
        abort(transaction, DecisionReason::deadline_passed,
              transaction.stage == Stage::open ? "neither committed nor aborted in time"
              : transaction.stage == Stage::queued
                  ? missing_locks(state_.locks().find(transaction.xid))
                  : missing_votes(transaction) + time_used_earlier(transaction));
    }
}

void TwoPhaseDriver::decide_by_refusal(VolatileTransaction& transaction) {
    const auto refused =
        std::ranges::find(transaction.branches, VoteState::no, &VolatileBranch::vote);
    std::string detail = refused->spec.participant.value();
    if (!refused->last_error.empty()) {
        detail.append(": ").append(refused->last_error);
    }
    decide(transaction, Outcome::aborted, DecisionReason::participant_refused, std::move(detail));
}

void TwoPhaseDriver::decide(VolatileTransaction& transaction, Outcome outcome,
                            DecisionReason reason, std::string detail) {
    Decide decision{transaction.xid, outcome, reason, std::move(detail), {}, turn_.wall()};
    const bool reaches_all = frees_lost_branches(transaction);
    for (VolatileBranch& branch : transaction.branches) {
        branch.may_be_prepared |= reaches_all;
        // No PREPARE may leave from now on: who was never asked needs no abort.
        calls_.stop(branch);
        if (!needs_delivery(branch, outcome)) {
            decision.without_effect.push_back(branch.branch);
        }
    }
    const bool is_done = decision.without_effect.size() == transaction.branches.size();
    life_.propose_decision(transaction, std::move(decision));
    if (is_done) {
        life_.propose_end_now(transaction);
    }
}

// ------------------------------------------------------------------------------------ delivering

/// Before the decision changes the states that tell whose fault it was.
std::vector<ParticipantName> TwoPhaseDriver::because_of(const VolatileTransaction& transaction,
                                                        DecisionReason reason) {
    std::vector<ParticipantName> names;
    const bool refused = reason == DecisionReason::participant_refused;
    if (!refused && reason != DecisionReason::deadline_passed) {
        return names;
    }
    if (!refused && transaction.wanted_abort && !transaction.wanted_abort->because_of.empty()) {
        return transaction.wanted_abort->because_of; // The others were asked only afterwards.
    }
    const VoteState guilty = refused ? VoteState::no : VoteState::asked;
    for (const VolatileBranch& branch : transaction.branches) {
        const ParticipantName& name = branch.spec.participant;
        if (branch.vote == guilty && std::ranges::find(names, name) == names.end()) {
            names.push_back(name);
        }
    }
    return names;
}

void TwoPhaseDriver::decided(VolatileTransaction& transaction, const TransactionRecord& record) {
    const Decide& decision = decision_of(record);
    if (decision.outcome == Outcome::aborted) {
        life_.note_abort(transaction, decision, because_of(transaction, decision.reason));
    }
    deliver(transaction, record);
}

void TwoPhaseDriver::deliver(VolatileTransaction& transaction, const TransactionRecord& record) {
    const Decide& decision = decision_of(record);
    const bool commit = decision.outcome == Outcome::committed;
    life_.decided(transaction, decision);
    const bool one_phase = is_one_phase(transaction.begin.mode, transaction.branches.size());
    for (const BranchNumber spared : decision.without_effect) {
        VolatileBranch& branch = transaction.branches[spared.value()];
        branch.may_be_prepared = false;
        if (commit && branch.vote != VoteState::no && branch.vote != VoteState::read_only) {
            branch.vote = one_phase ? VoteState::committed : VoteState::read_only;
        }
    }
    for (VolatileBranch& branch : transaction.branches) {
        if (!needs_delivery(branch, decision.outcome)) {
            calls_.stop(branch);
            if (!commit && branch.vote != VoteState::no && branch.vote != VoteState::read_only) {
                branch.vote = VoteState::aborted;
            }
        }
    }
    advance(transaction);
    // Whoever gets its locks next must find nothing of it.
    if (!commit && !transaction.end_proposed && !life_.has_locks(transaction.xid)) {
        life_.set_deadline(transaction, options_.attention_after);
    }
}

} // namespace concordat::core
