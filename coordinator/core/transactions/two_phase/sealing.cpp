// A restored group cannot tell a new transaction from one that the lost group has committed. Nor
// can a group that has met an earlier use of the xid. So before it aborts, it seals the branches:
//
//   one has a tombstone, or new work    no use of the xid has committed: abort
//   one has committed this request      commit
//   all are prepared or committed       they vote, which compares the payloads and does no work
//   otherwise                           it waits for the silent ones, or for an operator
//
// Any other group may have forgotten the xid, or lost it unnoticed. It cannot wait like that,
// because every ordinary abort would then need an answer. But when it prepares in order, one
// participant that is down keeps the others from being asked. So it seals those at the deadline,
// and aborts after a second at most.

#include "coordinator/core/transactions/two_phase/driver.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

constexpr Duration time_for_the_others = std::chrono::seconds{1};

} // namespace

/// A vote without a use counts as proof, although it may be for repeated work. Otherwise one silent
/// participant would block the rows of all others for a month after each restore.
bool TwoPhaseDriver::needs_proof(const VolatileTransaction& transaction) const {
    const auto& branches = transaction.branches;
    const bool may_be_lost =
        state_.may_lack_history(turn_.wall()) &&
        (std::ranges::count(branches, VoteState::yes, &VolatileBranch::vote) == 0 ||
         std::ranges::any_of(branches, &CallLane::is_awaited, &VolatileBranch::lane));
    return transaction.earlier_uses.are_possible() && !branches.empty() &&
           transaction.earlier_uses.need_proof(may_be_lost);
}

/// A lost group may have prepared branches that this use has not asked. With a proof, the abort
/// goes to them too.
bool TwoPhaseDriver::frees_lost_branches(const VolatileTransaction& transaction) const {
    return transaction.earlier_uses.cannot_have_committed() &&
           transaction.begin.mode == Mode::submit && transaction.branches.size() > 1 &&
           state_.may_lack_history(turn_.wall());
}

void TwoPhaseDriver::follow_earlier_commit(VolatileTransaction& transaction) {
    decide(transaction, Outcome::committed, DecisionReason::participants_terminated,
           "an earlier use of this xid has committed");
}

void TwoPhaseDriver::seek_proof(VolatileTransaction& transaction, DecisionReason reason,
                                std::string detail) {
    transaction.wanted_abort =
        std::make_unique<TurnedBack>(TurnedBack{reason, std::move(detail), {}});
    transaction.wanted_abort->gives_up_at = turn_.now();
    transaction.move_to(Stage::sealing);
    timers_.cancel(transaction.deadline_timer);
    live_.note(transaction, EventKind::turned_back, nullptr, transaction.wanted_abort->detail);
    for (VolatileBranch& branch : transaction.branches) {
        if (branch.vote == VoteState::read_only) {
            continue;
        }
        branch.vote = VoteState::asked;
        branch.may_be_prepared = true;
        calls_.start(branch, Operation::seal);
    }
    calls_.room().recount(transaction);
}

bool TwoPhaseDriver::others_may_know(const VolatileTransaction& transaction) const {
    return transaction.stage == Stage::preparing && transaction.begun &&
           transaction.earlier_uses.are_possible() && transaction.earlier_uses.need_proof(true) &&
           std::ranges::contains(transaction.branches, VoteState::enlisted, &VolatileBranch::vote);
}

void TwoPhaseDriver::ask_the_others(VolatileTransaction& transaction, std::string detail) {
    transaction.wanted_abort = std::make_unique<TurnedBack>(TurnedBack{
        DecisionReason::deadline_passed, std::move(detail), {}, turn_.now() + time_for_the_others});
    transaction.wanted_abort->because_of = because_of(transaction, DecisionReason::deadline_passed);
    transaction.move_to(Stage::sealing);
    life_.set_deadline(transaction, time_for_the_others);
    for (VolatileBranch& branch : transaction.branches) {
        if (branch.vote == VoteState::enlisted) {
            branch.vote = VoteState::asked;
            calls_.start(branch, Operation::seal);
        } else {
            calls_.stop(branch);
            branch.in_flight = false;
        }
    }
    calls_.room().recount(transaction);
}

/// If they have shown the work of an earlier use, the abort needs a proof after all.
void TwoPhaseDriver::stop_asking_the_others(VolatileTransaction& transaction) {
    if (transaction.decision) {
        return;
    }
    const TurnedBack& wanted = *transaction.wanted_abort;
    if (needs_proof(transaction)) {
        seek_proof(transaction, wanted.reason, wanted.detail);
    } else {
        decide(transaction, Outcome::aborted, wanted.reason, wanted.detail);
    }
}

void TwoPhaseDriver::proof_answered(VolatileBranch& branch, CallResult& result) {
    VolatileTransaction& transaction = *branch.transaction;
    const auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    if (std::holds_alternative<CallResult::Unknown>(result.answer) ||
        std::holds_alternative<CallResult::Later>(result.answer) ||
        std::holds_alternative<CallResult::NotKnown>(result.answer)) {
        calls_.again_later(branch, result);
        return;
    }
    if (transaction.earlier_uses.have_committed()) {
        follow_earlier_commit(transaction);
        return;
    }
    const bool has_proof = transaction.earlier_uses.cannot_have_committed() ||
                           (decided != nullptr && decided->outcome == Outcome::aborted);
    if (decided != nullptr && !has_proof) {
        transaction.earlier_uses.note_sealed_work();
    }
    branch.vote = VoteState::enlisted;
    branch.last_error.clear();
    auto& branches = transaction.branches;
    if (!has_proof && std::ranges::count(branches, VoteState::asked, &VolatileBranch::vote) > 0) {
        return;
    }
    // An interactive transaction may lack branches.
    const bool all_are_prepared = transaction.begin.mode == Mode::submit;
    if (has_proof || !(transaction.earlier_uses.has_sealed_work() || all_are_prepared)) {
        decide(transaction, Outcome::aborted, transaction.wanted_abort->reason,
               transaction.wanted_abort->detail);
        return;
    }
    transaction.earlier_uses.note_sealed_work();
    transaction.wanted_abort.reset();
    timers_.cancel(transaction.deadline_timer);
    transaction.deadline = turn_.now() + options_.default_timeout;
    life_.set_deadline(transaction, options_.default_timeout);
    transaction.begin.mode == Mode::submit ? start(transaction) : start_voting(transaction);
}

void TwoPhaseDriver::resolve(VolatileTransaction& transaction, Outcome outcome,
                             std::string detail) {
    decide(transaction, outcome, reason_of_resolution(outcome), std::move(detail));
}

} // namespace concordat::core
