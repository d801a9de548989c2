#include "coordinator/core/transactions/waiting_clients.hpp"

#include "coordinator/core/assert.hpp"
#include "coordinator/core/transactions/driver.hpp"
#include "coordinator/core/transactions/views.hpp"

#include <algorithm>

namespace concordat::core {

namespace {

/// The waiter's step is enlisted, and the log does not have it yet, or never will.
bool lacks_step(const Waiter& waiter, const TransactionRecord& record) {
    const bool has_step =
        waiter.purpose == Waiter::Purpose::step || waiter.purpose == Waiter::Purpose::settle;
    return has_step && waiter.step >= record.steps.size();
}

/// The owner of an open part is to prepare it now.
bool is_closed(const VolatileTransaction& transaction, const Waiter& waiter) {
    const OpenPart* part = waiter.stays_open ? transaction.saga->open_part(waiter.step) : nullptr;
    return part != nullptr && part->count != 0;
}

} // namespace

/// Branches may be enlisted, or steps run.
bool WaitingClients::is_open(const TransactionRecord& record) const {
    const ClaimRecord* locks = state_.locks().find(record.begin.xid);
    return locks == nullptr || locks->is_held || is_decided(record.state);
}

bool WaitingClients::is_satisfied(const Waiter& waiter, const TransactionRecord& record) const {
    if (waiter.purpose == Waiter::Purpose::watch) {
        return record.changed_index > waiter.newer_than || is_finished(record.state);
    }
    if (waiter.purpose == Waiter::Purpose::step) {
        return is_decided(record.state);
    }
    if (waiter.purpose == Waiter::Purpose::settle) {
        const std::optional<StepEnd> how = record.steps[waiter.step].how;
        return is_finished(record.state) || how == StepEnd::settled ||
               how ==
                   (record.state == TransactionState::committing ? StepEnd::done : StepEnd::undone);
    }
    switch (waiter.until) {
    case WaitFor::begun:
        return record.begin.mode == Mode::submit || is_open(record);
    case WaitFor::decision:
        return is_decided(record.state);
    case WaitFor::completion:
        return is_finished(record.state);
    }
    return true;
}

void WaitingClients::add(VolatileTransaction& transaction, Waiter waiter,
                         std::optional<Duration> wait_limit) {
    if (wait_limit) {
        waiter.timer = timers_.add(turn_.now() + std::max(*wait_limit, Duration::zero()),
                                   {.kind = TransactionTimer::Kind::wait_limit,
                                    .transaction = &transaction,
                                    .token = waiter.token});
    }
    transaction.waiters.push_back(waiter);
    transactions_.emplace(waiter.token, &transaction);
    turn_.count_waiting();
}

void WaitingClients::let_go(Waiter& waiter) {
    timers_.cancel(waiter.timer);
    transactions_.erase(waiter.token);
    turn_.count_gone();
}

void WaitingClients::settle_later(VolatileTransaction& transaction) {
    if (!transaction.waiters.empty()) {
        touched_.push_back(&transaction);
    }
}

void WaitingClients::entry_applied() {
    for (VolatileTransaction* transaction : touched_) {
        settle(*transaction);
    }
    touched_.clear();
}

/// The step that the client has sent.
bool WaitingClients::has_answered(const VolatileTransaction& transaction, const Waiter& waiter) {
    if (waiter.purpose != Waiter::Purpose::step || transaction.saga->answers_on_their_way > 0) {
        return false;
    }
    const StepState step = transaction.branches[2UL * waiter.step].step;
    return step == StepState::done || step == StepState::held || step == StepState::refused;
}

void WaitingClients::settle(VolatileTransaction& transaction) {
    if (transaction.waiters.empty() || !transaction.begun) {
        return;
    }
    const TransactionRecord& record = *state_.find(transaction.xid);
    std::erase_if(transaction.waiters, [&](Waiter& waiter) {
        if (lacks_step(waiter, record) && !is_decided(record.state)) {
            return false;
        }
        const bool satisfied = lacks_step(waiter, record) || is_satisfied(waiter, record) ||
                               has_answered(transaction, waiter);
        if (!satisfied && !waiter.limit_passed && !is_closed(transaction, waiter)) {
            return false;
        }
        let_go(waiter);
        answer(waiter, record, !satisfied);
        return true;
    });
}

void WaitingClients::reject_commits(VolatileTransaction& transaction, const std::string& why) {
    std::erase_if(transaction.waiters, [&](Waiter& waiter) {
        if (waiter.purpose != Waiter::Purpose::commit) {
            return false;
        }
        let_go(waiter);
        turn_.reject(waiter.token, RejectCode::steps_differ, why, transaction.xid);
        return true;
    });
}

void WaitingClients::wait_limit_passed(VolatileTransaction& transaction, RequestToken token) {
    const auto place = std::ranges::find(transaction.waiters, token, &Waiter::token);
    CONCORDAT_ASSERT(place != transaction.waiters.end());
    place->timer = 0;
    if (!transaction.begun || lacks_step(*place, *state_.find(transaction.xid))) {
        // There is nothing to tell before BEGIN, or the step, is durable; then the answer is
        // "pending".
        place->limit_passed = true;
        return;
    }
    Waiter waiter = *place;
    transaction.waiters.erase(place);
    let_go(waiter);
    answer(waiter, *state_.find(transaction.xid), true);
}

bool WaitingClients::forget(RequestToken token) {
    const auto place = transactions_.find(token);
    if (place == transactions_.end()) {
        return false;
    }
    std::vector<Waiter>& waiters = place->second->waiters;
    const auto waiter = std::ranges::find(waiters, token, &Waiter::token);
    let_go(*waiter);
    waiters.erase(waiter);
    return true;
}

// -------------------------------------------------------------------------------------- answers

void WaitingClients::answer(const Waiter& waiter, const TransactionRecord& record, bool pending) {
    if (waiter.purpose == Waiter::Purpose::abort && record.decision &&
        record.decision->outcome == Outcome::committed) {
        turn_.reject(waiter.token, RejectCode::already_decided, "already committed",
                     record.begin.xid);
        return;
    }
    if (lacks_step(waiter, record)) {
        turn_.reject(waiter.token, RejectCode::registration_closed,
                     "the transaction was aborted before the step joined it", record.begin.xid);
        return;
    }
    reply(waiter.token, record, pending, waiter.created, waiter.purpose == Waiter::Purpose::watch,
          waiter.purpose == Waiter::Purpose::step ? std::optional{waiter.step} : std::nullopt);
}

void WaitingClients::reply(RequestToken token, const TransactionRecord& record, bool pending,
                           bool created, bool with_timeline, std::optional<std::uint16_t> step) {
    VolatileTransaction* live =
        record.is_outcome_only ? nullptr : live_.find_known(record.begin.xid);
    TransactionView view =
        make_view(record, live, state_.locks().find(record.begin.xid), with_timeline);
    if (step) { // which is answered alike, however far the saga has come
        BranchPhase& phase = view.branches[*step].phase;
        const bool is_held = phase == BranchPhase::committing || phase == BranchPhase::committed;
        phase = is_held ? BranchPhase::prepared : phase;
    }
    TransactionReply reply{std::move(view), pending, created, step};
    if (step && pending && live != nullptr) {
        reply.prepare = live->driver->call_to_carry(live->branches[2UL * *step]);
        if (const OpenPart* part = live->saga->open_part(*step)) {
            reply.part = {std::max<Duration>(live->deadline - turn_.now(), {}), part->count};
        }
    }
    turn_.reply(token, std::move(reply));
}

void WaitingClients::end_leadership() {
    for (VolatileTransaction* each = live_.oldest(); each != nullptr; each = each->younger) {
        for (const Waiter& waiter : each->waiters) {
            answer_on_loss(*each, waiter);
        }
    }
    transactions_.clear();
    touched_.clear();
}

void WaitingClients::answer_on_loss(const VolatileTransaction& transaction, const Waiter& waiter) {
    bool effect_unknown = false;
    switch (waiter.purpose) {
    case Waiter::Purpose::watch:
        break;
    case Waiter::Purpose::begin:
        if (transaction.begun) {
            // It exists and goes on under the next leader, only its decision is not known here.
            reply(waiter.token, *state_.find(transaction.xid), true, waiter.created);
            return;
        }
        effect_unknown = turn_.was_taken(transaction.begin_ticket);
        break;
    case Waiter::Purpose::commit:
    case Waiter::Purpose::settle:
    case Waiter::Purpose::step:
        effect_unknown = true;
        break;
    case Waiter::Purpose::abort:
        effect_unknown = turn_.was_taken(transaction.decision_ticket);
        break;
    }
    if (effect_unknown) {
        turn_.reject(waiter.token, RejectCode::outcome_unknown, "leadership was lost",
                     transaction.xid);
    } else {
        turn_.reject_without_leader(waiter.token);
    }
}

void WaitingClients::answer_later(RequestToken token, const Xid& xid,
                                  std::optional<BranchNumber> enlisted) {
    turn_.after_commit(token, IfLost::unknown, xid, [this, token, xid, enlisted] {
        const TransactionRecord* record = state_.find(xid);
        if (record == nullptr) {
            turn_.reject(token, RejectCode::transaction_not_found, "forgotten", xid);
        } else if (enlisted && enlisted->value() >= record->begin.branches.size()) {
            turn_.reject(token, RejectCode::registration_closed,
                         "the transaction was aborted before the branch joined it", xid);
        } else {
            reply(token, *record);
        }
    });
}

} // namespace concordat::core
