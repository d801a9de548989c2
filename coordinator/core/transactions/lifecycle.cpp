#include "coordinator/core/transactions/lifecycle.hpp"

#include "coordinator/core/assert.hpp"
#include "coordinator/core/memory_weights.hpp"
#include "coordinator/core/transactions/driver.hpp"

#include <algorithm>
#include <set>

namespace concordat::core {

namespace {

constexpr Duration time_to_ask_again = std::chrono::seconds{2};

void fill_payload(BranchSpec& branch) {
    static const SharedBytes none = std::make_shared<const std::string>();
    if (!branch.payload) {
        branch.payload = none;
    }
}

/// K1: the decision would let a participant of the cut commit a prepared branch. After a PRECOMMIT
/// the participants can commit without a decision, so the cut waits for them instead.
bool waits_for_cut(const VolatileTransaction& transaction, const Decide& decision) {
    const auto commits_in_cut = [&](const VolatileBranch& branch) {
        return branch.lane->is_cut &&
               (transaction.saga ? branch.step == StepState::held
                                 : std::ranges::count(decision.without_effect, branch.branch) == 0);
    };
    return decision.outcome == Outcome::committed && !transaction.precommit_proposed &&
           std::ranges::any_of(transaction.branches, commits_in_cut);
}

void count_recent(const VolatileBranch& branch, std::uint64_t WorkCounts::* count, Instant now) {
    ++(branch.lane->recent_work.current(now).*count);
    ++(branch.share->recent_work.current(now).*count);
}

} // namespace

VolatileBranch& Lifecycle::add_branch(VolatileTransaction& transaction, BranchSpec spec) {
    fill_payload(spec);
    const auto place = static_cast<std::uint16_t>(transaction.branches.size());
    VolatileBranch& branch = transaction.branches.emplace_back();
    branch.transaction = &transaction;
    branch.branch = BranchNumber{place};
    branch.shown_as = place;
    branch.lane = &calls_.lane(spec.participant);
    branch.spec = std::move(spec);
    live_.keep_branch(transaction, branch.spec.payload->size());
    if (transaction.flow != nullptr) {
        Flows::add(branch);
    }
    return branch;
}

void Lifecycle::begin(VolatileTransaction& transaction, std::vector<BranchSpec> branches) {
    calls_.flows().add(transaction);
    transaction.deadline = turn_.now() + transaction.begin.timeout;
    set_deadline(transaction, transaction.begin.timeout);
    live_.note(transaction, EventKind::begun);
    Begin begin = transaction.begin;
    begin.branches = std::move(branches);
    std::ranges::for_each(begin.branches, fill_payload);
    if (transaction.locks.empty()) {
        transaction.begin_ticket = turn_.propose(std::move(begin));
    } else {
        transaction.begin_ticket =
            turn_.propose(LockedBegin{std::move(begin), std::exchange(transaction.locks, {})});
    }
}

void Lifecycle::begun(VolatileTransaction& transaction, const TransactionRecord& record) {
    transaction.begun = true;
    transaction.begin.metadata.clear();
    ++figures_.started[static_cast<std::size_t>(transaction.begin.protocol)];
    if (is_decided(record.state)) {
        // An inquiry came first and its tombstone stands, or a lock of the transaction was lost.
        // Either way the record is finished, and its retention runs already.
        transaction.driver->decided(transaction, record);
        clients_.settle(transaction);
        finished_at_begin_.push_back(&transaction);
    } else {
        transaction.driver->begun(transaction, record);
    }
}

bool Lifecycle::waits_for_locks(const Xid& xid) const {
    const ClaimRecord* locks = state_.locks().find(xid);
    return locks != nullptr && !locks->is_held;
}

bool Lifecycle::has_locks(const Xid& xid) const {
    return state_.locks().find(xid) != nullptr;
}

VolatileTransaction& Lifecycle::take_over(const TransactionRecord& record, Driver& driver) {
    const Begin& begin = record.begin;
    const auto age = std::chrono::duration_cast<Duration>(turn_.wall() - begin.created_at);
    VolatileTransaction& transaction = live_.insert(begin.xid, std::max(age, Duration::zero()));
    transaction.begin = begin;
    transaction.driver = &driver;
    transaction.earlier_uses = EarlierUses(begin, record.evidence);
    transaction.is_taken_over = true;
    live_.keep(transaction, weight::of_transaction(begin));
    transaction.begin.branches.clear();
    transaction.begin.branches.shrink_to_fit();
    transaction.begin.metadata.clear();
    transaction.begin.idempotency_key.clear();
    transaction.begun = true;
    CompactEvent& event = transaction.events.emplace_back();
    event.at = begin.created_at;
    event.kind = EventKind::begun;
    live_.note(transaction, EventKind::resumed);
    return transaction;
}

void Lifecycle::set_deadline(VolatileTransaction& transaction, Duration from_now) {
    transaction.deadline_timer =
        timers_.add(turn_.now() + from_now,
                    {.kind = TransactionTimer::Kind::deadline, .transaction = &transaction});
}

/// Its time runs since it was begun, by the clocks of both leaders. Where these differ it has less
/// time or more, but never more than all of it, and enough to ask its participants again.
void Lifecycle::set_deadline(VolatileTransaction& transaction, const Begin& begin) {
    const Duration spent = std::chrono::duration_cast<Duration>(turn_.wall() - begin.created_at);
    const Duration left = std::clamp(begin.timeout - spent,
                                     std::min(begin.timeout, time_to_ask_again), begin.timeout);
    transaction.deadline = turn_.now() + left;
    set_deadline(transaction, left);
}

void Lifecycle::wake_at(VolatileTransaction& transaction, Instant at) {
    if (transaction.wake_timer == 0 || at < transaction.wakes_at) {
        timers_.cancel(transaction.wake_timer);
        transaction.wakes_at = at;
        transaction.wake_timer =
            timers_.add(at, {.kind = TransactionTimer::Kind::wake, .transaction = &transaction});
    }
}

// ------------------------------------------------------------------------------------- decision

void Lifecycle::propose_decision(VolatileTransaction& transaction, Decide&& decision) {
    CONCORDAT_ASSERT(!transaction.decision);
    if (decision.outcome == Outcome::committed && transaction.is_paced &&
        transaction.first_call_at) {
        transaction.flow->pace.note_commit(turn_.now() - *transaction.first_call_at,
                                           transaction.begin.timeout);
    }
    transaction.decision = decision.outcome;
    calls_.room().recount(transaction);
    if (decision.outcome == Outcome::aborted) {
        decision.evidence = transaction.earlier_uses.evidence();
    } else if (!transaction.precommit_proposed) {
        propose_results(transaction);
    }
    if (waits_for_cut(transaction, decision)) {
        held_commits_.emplace_back(transaction.xid, std::move(decision));
    } else {
        transaction.decision_ticket = turn_.propose(std::move(decision));
    }
}

void Lifecycle::propose_results(const VolatileTransaction& transaction) {
    for (const VolatileBranch& branch : transaction.branches) {
        if (branch.result) {
            turn_.propose(BranchResult{transaction.xid, branch.branch.value(), branch.result});
        }
    }
}

void Lifecycle::propose_precommit(VolatileTransaction& transaction) {
    propose_results(transaction);
    transaction.precommit_proposed = true;
    Precommit precommit{transaction.xid, turn_.wall()};
    if (std::ranges::any_of(transaction.branches, &CallLane::is_cut, &VolatileBranch::lane)) {
        held_commits_.emplace_back(transaction.xid, std::move(precommit));
    } else {
        turn_.propose(std::move(precommit));
    }
}

void Lifecycle::release_commits() {
    for (auto& [xid, command] : std::exchange(held_commits_, {})) {
        const VolatileTransaction* transaction = live_.find(xid);
        // The tombstone of an inquiry may have come before its BEGIN.
        if (transaction != nullptr && transaction->stage != Stage::delivering) {
            turn_.propose(std::move(command));
        }
    }
}

void Lifecycle::decided(VolatileTransaction& transaction, const Decide& decision) {
    const auto protocol = static_cast<std::size_t>(transaction.begin.protocol);
    timers_.cancel(transaction.deadline_timer);
    transaction.move_to(Stage::delivering);
    transaction.decision = decision.outcome;
    calls_.room().recount(transaction);
    live_.decided(transaction);
    live_.note(transaction,
               decision.outcome == Outcome::committed ? EventKind::decided_commit
                                                      : EventKind::decided_abort,
               nullptr, decision.detail);
    ++figures_.decided[protocol][static_cast<std::size_t>(decision.outcome)];
    ++figures_.decided_by_reason[static_cast<std::size_t>(decision.reason)];
    figures_.decision_times[protocol].add(turn_.now() - transaction.accepted_at);
    for (const VolatileBranch& branch : transaction.branches) {
        if (branch.is_first_in_lane) {
            count_recent(branch, &WorkCounts::decided, turn_.now());
        }
    }
}

void Lifecycle::note_abort(const VolatileTransaction& transaction, const Decide& decision,
                           std::vector<ParticipantName> because_of) {
    const bool refused = decision.reason == DecisionReason::participant_refused;
    for (const ParticipantName& name : because_of) {
        AbortsByParticipant& aborts = figures_.aborts[name];
        ++(refused ? aborts.refused : aborts.silent);
    }
    std::set<CallLane*> failed;
    for (const VolatileBranch& branch : transaction.branches) {
        if ((!refused || branch.refusal == RefusalKind::conflict) &&
            std::ranges::count(because_of, branch.spec.participant) > 0 &&
            failed.insert(branch.lane).second) {
            count_recent(branch, refused ? &WorkCounts::conflicts : &WorkCounts::deadlines,
                         turn_.now());
        }
    }
    aborts_.push_back({decision.xid, decision.reason, std::move(because_of),
                       std::string(vocabulary::without_details(decision.detail))});
}

// ------------------------------------------------------------------------------------------ END

namespace {

bool is_end_awaited(const VolatileTransaction* transaction) {
    return std::ranges::count(transaction->waiters, WaitFor::completion, &Waiter::until) > 0;
}

} // namespace

void Lifecycle::propose_end(VolatileTransaction& transaction) {
    if (transaction.end_proposed) {
        return;
    }
    if (is_end_awaited(&transaction) || state_.locks().keeps_others_waiting(transaction.xid)) {
        propose_end_now(transaction);
        return;
    }
    transaction.end_proposed = true;
    if (late_ends_.empty()) {
        late_ends_since_ = turn_.now();
    }
    late_ends_.push_back(&transaction);
}

Ticket Lifecycle::propose_end_now(VolatileTransaction& transaction) {
    transaction.end_proposed = true;
    return turn_.propose(End{transaction.xid, turn_.wall()});
}

void Lifecycle::propose_late_ends() {
    if (late_ends_.empty() ||
        (!turn_.has_entry() && turn_.now() < late_ends_since_ + options_.end_delay &&
         std::ranges::none_of(late_ends_, is_end_awaited))) {
        return;
    }
    for (VolatileTransaction* transaction : late_ends_) {
        const Ticket ticket = propose_end_now(*transaction);
        if (!is_end_awaited(transaction)) { // a client may have come after the last acknowledgement
            turn_.let_wait(ticket);
        }
    }
    late_ends_.clear();
}

std::optional<Instant> Lifecycle::next_timer() const {
    return late_ends_.empty() ? std::nullopt : std::optional{late_ends_since_ + options_.end_delay};
}

void Lifecycle::end_forgotten() {
    for (VolatileTransaction* transaction : std::vector(finished_at_begin_)) {
        if (state_.find(transaction->xid) == nullptr) {
            std::erase(late_ends_, transaction);
            ended(*transaction);
        }
    }
}

void Lifecycle::ended(VolatileTransaction& transaction) {
    std::erase(finished_at_begin_, &transaction);
    live_.note(transaction, EventKind::ended);
    clients_.settle(transaction); // nothing in this entry can change it any more
    CONCORDAT_ASSERT(transaction.waiters.empty());
    for (VolatileBranch& branch : transaction.branches) {
        calls_.stop(branch);
    }
    timers_.cancel(transaction.deadline_timer);
    timers_.cancel(transaction.wake_timer);
    live_.finished(transaction);
    calls_.room().recount(transaction);
    calls_.flows().remove(transaction);
}

} // namespace concordat::core
