#include "coordinator/core/transactions/two_phase/plan.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

using Kind = NextStep::Kind;

/// If branches are prepared at the same time, two transactions that need the same rows of two
/// services may each hold one and wait for the other. No server sees that, so only a lock time-out
/// ends it. Transactions that all enter their participants in one order cannot form such a cycle.
/// The order is that of the names, because clients may list them in any.
void keep_first_by_name(const VolatileTransaction& transaction,
                        std::vector<BranchNumber>& branches) {
    const auto first =
        std::ranges::min_element(branches, {}, [&](BranchNumber number) -> const ParticipantName& {
            return transaction.branches[number.value()].spec.participant;
        });
    branches = {*first};
}

/// A commit needs every vote; one refusal is enough for an abort. No branch is asked before BEGIN
/// and each ENLIST are durable, so the log knows every prepared branch, also after any crash.
void plan_votes(const VolatileTransaction& transaction, NextStep& next) {
    if (!transaction.begun || transaction.awaits_enlist) {
        return;
    }
    std::size_t missing = 0;
    for (const VolatileBranch& branch : transaction.branches) {
        if (branch.vote == VoteState::no) {
            next.kind = Kind::abort;
            return;
        }
        if (branch.vote == VoteState::enlisted) {
            next.branches.push_back(branch.branch);
        }
        missing += branch.vote == VoteState::enlisted || branch.vote == VoteState::asked;
    }
    if (missing == 0) {
        next.kind = Kind::commit;
    } else if (transaction.in_order && !next.branches.empty()) {
        next.kind = missing == next.branches.size() ? Kind::call : Kind::wait;
        keep_first_by_name(transaction, next.branches);
    } else if (!next.branches.empty()) {
        next.kind = Kind::call;
    }
    next.operation = Operation::prepare;
}

/// The participant is the decider. What it does by itself must have been begun in the log.
void plan_one_phase(const VolatileTransaction& transaction, NextStep& next) {
    const VolatileBranch& branch = transaction.branches.front();
    if (branch.vote == VoteState::no) {
        next.kind = Kind::abort;
    } else if (branch.vote != VoteState::asked) {
        next.kind = Kind::commit;
    } else if (transaction.begun && branch.operation != Operation::commit_one_phase) {
        next.kind = Kind::call;
        next.operation = Operation::commit_one_phase;
        next.branches.push_back(branch.branch);
    }
}

/// The decision goes to everybody who may be prepared, until each has acknowledged it.
void plan_delivery(const VolatileTransaction& transaction, NextStep& next) {
    const bool commit = transaction.decision == Outcome::committed;
    const VoteState under_way = commit ? VoteState::committing : VoteState::aborting;
    bool is_done = true;
    for (const VolatileBranch& branch : transaction.branches) {
        if (branch.vote == under_way) {
            is_done = false;
        } else if (branch.vote != VoteState::aborted &&
                   needs_delivery(branch, transaction.outcome())) {
            next.branches.push_back(branch.branch);
        }
    }
    if (!next.branches.empty()) {
        next.kind = Kind::call;
        next.operation = commit ? Operation::commit : Operation::abort;
    } else if (is_done) {
        next.kind = Kind::end;
    }
}

} // namespace

bool needs_delivery(const VolatileBranch& branch, Outcome outcome) noexcept {
    return branch.vote != VoteState::no && branch.vote != VoteState::read_only &&
           branch.vote != VoteState::committed &&
           (outcome == Outcome::committed || branch.may_be_prepared);
}

void plan(const VolatileTransaction& transaction, NextStep& next) {
    next.kind = Kind::wait;
    next.branches.clear();
    switch (transaction.stage) {
    case Stage::preparing:
        plan_votes(transaction, next);
        return;
    case Stage::one_phase:
        plan_one_phase(transaction, next);
        return;
    case Stage::delivering:
        plan_delivery(transaction, next);
        return;
    case Stage::created:
    case Stage::queued:
    case Stage::open:
    case Stage::sealing:
    case Stage::precommitting: // see quorum/plan.hpp
    case Stage::stepping:      // see SagaPlan
    case Stage::finished:
        return;
    }
}

} // namespace concordat::core
