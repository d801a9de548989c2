// Requests about a transaction that exists: enlist, commit or abort, retry.

#include "coordinator/core/memory_weights.hpp"
#include "coordinator/core/transactions/begin.hpp"
#include "coordinator/core/transactions/refusals.hpp"
#include "coordinator/core/transactions/transactions.hpp"

#include <set>
#include <string_view>

namespace concordat::core {
namespace {

/// An interactive saga, by a program that has taken another way when it ran again.
bool is_committed_with_others(const TransactionRecord& record, const DecideRequest& request) {
    if (request.wanted != Outcome::committed || !request.steps || record.steps.empty() ||
        decision_of(record).outcome != Outcome::committed) {
        return false;
    }
    std::set<std::string_view> done;
    for (const BranchSpec& branch : record.begin.branches) {
        done.insert(branch.step->name);
    }
    for (const BranchNumber refused : decision_of(record).without_effect) {
        done.erase(record.begin.branches[refused.value()].step->name);
    }
    return done != std::set<std::string_view>(request.steps->begin(), request.steps->end());
}

const VolatileBranch* enlisted_with(const VolatileTransaction& transaction, std::uint64_t key) {
    for (const VolatileBranch& branch : transaction.branches) {
        if (key != 0 && branch.spec.enlist_key == key) {
            return &branch;
        }
    }
    return nullptr;
}

} // namespace

void Transactions::serve(RequestToken token, EnlistRequest&& request, bool confirmed) {
    VolatileTransaction* transaction = live_.find(request.xid);
    if (transaction == nullptr) {
        if (records_.find_or_remember(request.xid) != nullptr) {
            turn_.reject(token, RejectCode::registration_closed, "the transaction is finished",
                         request.xid);
        } else {
            reject_unknown_xid(turn_, *this, token, std::move(request), confirmed);
        }
        return;
    }
    if (is_of_other_caller(turn_, token, transaction->begin, request.owner)) {
        return;
    }
    if (transaction->stage == Stage::queued) {
        turn_.reject(token, RejectCode::lock_taken, waits_for_locks, request.xid);
        return;
    }
    const bool has_steps = transaction->driver == &sagas_;
    if (transaction->stage != Stage::open || transaction->decision || has_steps) {
        turn_.reject(token, RejectCode::registration_closed,
                     has_steps ? "a saga has steps instead of branches"
                               : "branches can no longer be enlisted",
                     request.xid);
        return;
    }
    if (const VolatileBranch* known = enlisted_with(*transaction, request.branch.enlist_key)) {
        if (turn_.has_room(token, true)) {
            turn_.propose(ReadBarrier{}); // the first copy may not be committed yet
            clients_.answer_later(token, transaction->xid, known->branch);
        }
        return;
    }
    if (transaction->branches.size() >= options_.max_branches) {
        turn_.reject(token, RejectCode::too_many_branches,
                     "at most " + std::to_string(options_.max_branches) + " branches", request.xid);
        return;
    }
    auto refusal = check_branch(registry_, options_, request.branch);
    if (!refusal) {
        refusal = budget_.check(weight::of(request.branch), transaction->flow->usage.bytes,
                                transaction->flow->caller->usage.bytes);
    }
    if (refusal) {
        refusal->xid = request.xid;
        turn_.reply(token, std::move(*refusal));
        return;
    }
    if (turn_.has_room(token)) {
        registry_.bind(request.branch);
        transaction->driver->enlist(*transaction, std::move(request.branch));
        clients_.answer_later(token, transaction->xid, transaction->branches.back().branch);
    }
}

void Transactions::serve(RequestToken token, DecideRequest&& request, bool confirmed) {
    if (VolatileTransaction* transaction = live_.find(request.xid)) {
        if (!is_of_other_caller(turn_, token, transaction->begin, request.owner)) {
            decide_live(token, std::move(request), *transaction);
        }
        return;
    }
    const TransactionRecord* record = records_.find_or_remember(request.xid);
    if (record != nullptr) {
        if (is_of_other_caller(turn_, token, record->begin, request.owner)) {
            return;
        }
        if (is_committed_with_others(*record, request)) {
            turn_.reject(token, RejectCode::steps_differ, "it was committed with other steps",
                         request.xid);
        } else if (decision_of(*record).outcome == request.wanted) {
            clients_.reply(token, *record);
        } else {
            turn_.reject(token, RejectCode::already_decided, already(decision_of(*record)),
                         request.xid);
        }
    } else if (!confirmed) {
        confirm(turn_, *this, token, std::move(request));
    } else if ((!state_.is_restored() && !waits_.is_left_to_peers(request.xid)) ||
               !request.by_operator || request.wanted == Outcome::committed) {
        turn_.reject(token, RejectCode::transaction_not_found, "no such transaction", request.xid);
    } else if (turn_.has_room(token)) {
        // For participants that cannot say that none of them knows the outcome.
        registry_.audit(std::move(request.who), "abort", request.xid.value(), request.why);
        waits_.erase(request.xid);
        inquiries_.propose_tombstone(request.xid, DecisionReason::operator_aborted,
                                     std::move(request.why));
        clients_.answer_later(token, request.xid);
    }
}

void Transactions::decide_live(RequestToken token, DecideRequest&& request,
                               VolatileTransaction& transaction) {
    const bool decided = transaction.stage == Stage::delivering;
    if (decided && transaction.decision != request.wanted) {
        turn_.reject(token, RejectCode::already_decided,
                     already(decision_of(*state_.find(transaction.xid))), request.xid);
        return;
    }
    if (transaction.stage == Stage::queued && transaction.begin.mode == Mode::interactive &&
        request.wanted == Outcome::committed) {
        turn_.reject(token, RejectCode::lock_taken, waits_for_locks, request.xid);
        return;
    }
    const bool has_come_before = request.wanted == Outcome::committed
                                     ? transaction.stage != Stage::open
                                     : transaction.decision.has_value();
    if (!turn_.has_room(token, has_come_before)) {
        return;
    }
    const bool is_open = transaction.stage == Stage::open && !transaction.decision;
    if (is_open && request.wanted == Outcome::committed) {
        if (auto why_not = transaction.driver->commit(transaction, request)) {
            turn_.reject(token, RejectCode::steps_differ, std::move(*why_not), request.xid);
            return;
        }
    }
    Waiter waiter;
    waiter.token = token;
    waiter.purpose =
        request.wanted == Outcome::committed ? Waiter::Purpose::commit : Waiter::Purpose::abort;
    waiter.until = request.wait_for;
    if (!decided && request.wanted == Outcome::aborted) {
        abort_on_request(transaction, request);
    }
    const TransactionRecord* record = state_.find(transaction.xid);
    if (transaction.begun && clients_.is_satisfied(waiter, *record)) {
        clients_.answer(waiter, *record, !is_decided(record->state));
    } else {
        clients_.add(transaction, waiter, request.wait_limit);
    }
}

void Transactions::abort_on_request(VolatileTransaction& transaction,
                                    const DecideRequest& request) {
    if (request.by_operator) {
        // Recorded even when it comes too late to have an effect.
        registry_.audit(request.who, "abort", transaction.xid.value(), request.why);
    }
    transaction.driver->abort(transaction,
                              request.by_operator ? DecisionReason::operator_aborted
                                                  : DecisionReason::client_aborted,
                              request.why);
}

void Transactions::serve(RequestToken token, RetryRequest&& request, bool confirmed) {
    VolatileTransaction* transaction = live_.find(request.xid);
    if (transaction == nullptr) {
        if (const TransactionRecord* record = records_.find_or_remember(request.xid)) {
            clients_.reply(token, *record);
        } else {
            reject_unknown_xid(turn_, *this, token, std::move(request), confirmed);
        }
        return;
    }
    if (!turn_.has_room(token)) {
        return;
    }
    live_.note(*transaction, EventKind::retry_requested, nullptr, request.who);
    for (VolatileBranch& branch : transaction->branches) {
        if (branch.retry != 0) {
            calls_.again_now(branch);
        }
    }
    transaction->driver->retry(*transaction);
    registry_.audit(std::move(request.who), "retry", transaction->xid.value(),
                    std::move(request.why));
    clients_.answer_later(token, transaction->xid);
}

} // namespace concordat::core
