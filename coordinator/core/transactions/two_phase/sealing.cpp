// A restored group cannot tell a new transaction from one that the lost group has committed. So
// before it aborts, it seals the branches:
//
//   one has a tombstone                 no use of the xid has committed: abort
//   all are prepared or committed       they vote, which compares the payloads and does no work
//   otherwise                           it waits for the silent ones, or for an operator

#include "coordinator/core/transactions/two_phase/driver.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {

/// A vote counts as proof, because it does not tell new work from repeated work. Otherwise one
/// silent participant would block the rows of all others for a month after each restore.
bool TwoPhaseDriver::needs_proof(const VolatileTransaction& transaction) const {
    if (state_.stamp().empty() || !state_.may_lack_history(turn_.wall()) ||
        transaction.branches.empty() || parse_server_xid(transaction.xid)) {
        return false;
    }
    return transaction.has_past ||
           std::ranges::count(transaction.branches, VoteState::yes, &VolatileBranch::vote) == 0;
}

void TwoPhaseDriver::seek_proof(VolatileTransaction& transaction, DecisionReason reason,
                                std::string detail) {
    transaction.wanted_abort =
        std::make_unique<TurnedBack>(TurnedBack{reason, std::move(detail), {}});
    transaction.wanted_abort->gives_up_at = turn_.now();
    transaction.stage = Stage::sealing;
    timers_.cancel(transaction.deadline_timer);
    live_.note(transaction, EventKind::turned_back, nullptr, transaction.wanted_abort->detail);
    for (VolatileBranch& branch : transaction.branches) {
        branch.vote = VoteState::asked;
        branch.may_be_prepared = true;
        calls_.start(branch, Operation::seal);
    }
}

void TwoPhaseDriver::proof_answered(VolatileBranch& branch, CallResult& result) {
    VolatileTransaction& transaction = *branch.transaction;
    const auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    const bool is_unserved = std::holds_alternative<CallResult::NotKnown>(result.answer);
    if (std::holds_alternative<CallResult::Unknown>(result.answer) ||
        std::holds_alternative<CallResult::Later>(result.answer)) {
        calls_.again_later(branch, result);
        return;
    }
    if (is_unserved && branch.operation == Operation::seal) {
        calls_.start(branch, Operation::learn);
        return;
    }
    const bool has_tombstone = decided != nullptr && decided->outcome == Outcome::aborted;
    transaction.has_past |= decided != nullptr && !has_tombstone;
    branch.vote = VoteState::enlisted;
    branch.last_error.clear();
    auto& branches = transaction.branches;
    if (!has_tombstone &&
        std::ranges::count(branches, VoteState::asked, &VolatileBranch::vote) > 0) {
        return;
    }
    // An interactive transaction may lack branches, and `learn` does not show a prepared one.
    const bool all_are_prepared =
        transaction.begin.mode == Mode::submit &&
        std::ranges::count(branches, Operation::learn, &VolatileBranch::operation) == 0;
    if (has_tombstone || !(transaction.has_past || all_are_prepared)) {
        decide(transaction, Outcome::aborted, transaction.wanted_abort->reason,
               transaction.wanted_abort->detail);
        return;
    }
    transaction.has_past = true;
    transaction.wanted_abort.reset();
    transaction.deadline = turn_.now() + options_.default_timeout;
    life_.set_deadline(transaction, options_.default_timeout);
    transaction.begin.mode == Mode::submit ? start(transaction) : start_voting(transaction);
}

void TwoPhaseDriver::resolve(VolatileTransaction& transaction, Outcome outcome,
                             std::string detail) {
    decide(transaction, outcome, reason_of_resolution(outcome), std::move(detail));
}

} // namespace concordat::core
