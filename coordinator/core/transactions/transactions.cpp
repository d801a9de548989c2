#include "coordinator/core/transactions/transactions.hpp"

#include "coordinator/core/transactions/histories/uses.hpp"
#include "coordinator/core/transactions/saga/memory.hpp"

#include <algorithm>
#include <tuple>

namespace concordat::core {
namespace {

/// 43 random bits. The next 10^12 numbers have 13 digits too, so the xids of an epoch sort in the
/// order in which they were made.
std::uint64_t random_sequence(CapabilitySource& source) {
    constexpr std::uint64_t lowest = 1'000'000'000'000;
    return lowest + source.next_number() % (8 * lowest);
}

/// Tells the flow that it is overloaded, unless an outage or a payload that fails was the cause.
void note_deadline(const VolatileTransaction& transaction, Instant now) {
    const Duration timeout = transaction.begin.timeout;
    const auto has_failed = [&](const VolatileBranch& branch) {
        return branch.has_failed || branch.lane->room.is_failing(now - timeout / 4);
    };
    if (transaction.is_paced && !transaction.decision && transaction.stage != Stage::sealing &&
        std::ranges::none_of(transaction.branches, has_failed)) {
        transaction.flow->pace.note_missed_deadline(now - transaction.first_call_at.value_or(now),
                                                    timeout, now);
    }
}

/// Rule 2 for the queue of a lock, which serves the oldest first.
bool is_too_late(const VolatileTransaction& transaction, Instant now) {
    const Duration needed =
        std::min(transaction.flow->pace.time_needed(now), transaction.begin.timeout / 2);
    return transaction.is_paced && transaction.deadline < now + needed;
}

} // namespace

Transactions::Transactions(Turn& turn, Registry& registry, const ReplicatedState& state,
                           const CoordinatorOptions& options, CapabilitySource& capabilities,
                           MemoryBudget& budget)
    : turn_(turn),
      registry_(registry),
      state_(state),
      options_(options),
      capabilities_(capabilities),
      budget_(budget),
      live_(turn, options, budget),
      clients_(leader_context()),
      calls_(leader_context()),
      life_(leader_context(), calls_, clients_),
      two_phase_(leader_context(), calls_, clients_, life_),
      quorum_(leader_context(), calls_, clients_, life_),
      sagas_(leader_context(), calls_, clients_, life_, registry, capabilities),
      lists_(leader_context()),
      census_(leader_context()),
      cuts_(leader_context(), calls_, life_),
      rechecks_(leader_context(), calls_, registry),
      waits_(leader_context()),
      resolutions_(leader_context(), waits_, two_phase_, registry),
      inquiries_(leader_context(), waits_),
      ballots_(leader_context(), quorum_, inquiries_),
      steps_(leader_context(), calls_, clients_, life_, registry, sagas_) {}

Driver& Transactions::driver_of(Protocol protocol) noexcept {
    switch (protocol) {
    case Protocol::three_phase:
        return quorum_;
    case Protocol::saga:
        return sagas_;
    case Protocol::two_phase:
        break;
    }
    return two_phase_;
}

// ----------------------------------------------------------------------------------------- time

void Transactions::advance() {
    while (const auto timer = timers_.pop_due(turn_.now())) {
        fire(*timer);
    }
    live_.mark_old_ones();
}

void Transactions::fire(const TransactionTimer& timer) {
    VolatileTransaction& transaction = *timer.transaction;
    switch (timer.kind) {
    case TransactionTimer::Kind::deadline:
        transaction.deadline_timer = 0;
        note_deadline(transaction, turn_.now());
        transaction.driver->deadline_passed(transaction);
        return;
    case TransactionTimer::Kind::retry: {
        VolatileBranch& branch = transaction.branches[timer.branch.value()];
        branch.retry = 0;
        calls_.again_now(branch);
        return;
    }
    case TransactionTimer::Kind::wake:
        transaction.wake_timer = 0;
        transaction.driver->woken(transaction);
        return;
    case TransactionTimer::Kind::wait_limit:
        clients_.wait_limit_passed(transaction, timer.token);
        return;
    }
}

std::optional<Instant> Transactions::next_timer() const {
    std::optional<Instant> earliest = timers_.next();
    for (const std::optional<Instant> at :
         {life_.next_timer(), sagas_.next_timer(), live_.next_mark(), cuts_.next_timer(),
          rechecks_.next_timer(), calls_.room().next_timer(), calls_.scheduler().next_timer(),
          lists_.empty() && !census_.is_counting() ? std::nullopt : std::optional{turn_.now()}}) {
        if (at && (!earliest || *at < *earliest)) {
            earliest = at;
        }
    }
    return earliest;
}

// -------------------------------------------------------------------------------------- the log

void Transactions::applied(std::size_t kind, const Applied& effect) {
    if (effect.transaction == nullptr || is_finished(effect.transaction->state)) {
        life_.end_forgotten();
    }
    VolatileTransaction* transaction =
        effect.transaction == nullptr ? nullptr : live_.find(effect.transaction->begin.xid);
    if (transaction == nullptr) {
        return;
    }
    const TransactionRecord& record = *effect.transaction;
    const bool changed = effect.effect == Applied::Effect::changed;
    if (transaction->saga && changed && !is_finished(record.state)) {
        share_texts(*transaction, record);
        live_.keep_results(*transaction);
    }
    if (kind == kind_of<Begin> || kind == kind_of<LockedBegin>) {
        keys_in_flight_.erase(transaction->begin.idempotency_key);
        if (!transaction->begun) {
            life_.begun(*transaction, record);
        }
    } else if (kind == kind_of<Enlist>) {
        transaction->driver->enlisted(*transaction, record);
    } else if (kind == kind_of<Precommit> && changed) {
        quorum_.precommitted(*transaction);
    } else if (kind == kind_of<Decide> && changed && transaction->begun) {
        transaction->driver->decided(*transaction, record);
    } else if (kind == kind_of<End> && is_finished(record.state)) {
        life_.ended(*transaction);
        return;
    }
    clients_.settle_later(*transaction);
}

void Transactions::has_locks(const Xid& xid) {
    VolatileTransaction* transaction = live_.find(xid);
    if (transaction == nullptr || transaction->stage != Stage::queued || transaction->decision) {
        return;
    }
    live_.note(*transaction, EventKind::locked);
    if (is_too_late(*transaction, turn_.now()) && state_.locks().keeps_others_waiting(xid)) {
        note_deadline(*transaction, turn_.now());
        transaction->driver->abort(*transaction, DecisionReason::deadline_passed,
                                   "it got its locks too late to finish, and others wait for them");
    } else {
        transaction->driver->start(*transaction);
    }
    clients_.settle_later(*transaction);
}

void Transactions::entry_applied() {
    clients_.entry_applied();
    live_.drop_old_stories(state_.transactions().expired_before());
}

void Transactions::answered(CallResult& result) {
    if (result.key.attempt == recheck_attempt) {
        rechecks_.answered(result);
    } else if (result.key.attempt == database_probe_attempt) {
        registry_.answered(result);
    } else if (result.key.attempt >= first_resolution_attempt) {
        resolutions_.answered(result);
    } else if (VolatileBranch* branch = calls_.answered(result)) {
        compare_uses(*branch, result, state_);
        if (branch->meets_stranger || branch->transaction->earlier_uses.may_have_committed()) {
            waits_.note_suspect();
        }
        rechecks_.observe(*branch, result);
        branch->transaction->driver->answered(*branch, result);
        calls_.room().recount(*branch->transaction);
    }
}

std::vector<ParticipantCall> Transactions::take_calls() {
    cuts_.advance();
    std::vector<ParticipantCall> calls = calls_.take();
    rechecks_.take_calls(calls);
    resolutions_.take_calls(calls);
    return calls;
}

// ----------------------------------------------------------------------------------- leadership

void Transactions::begin_leadership() {
    inquiries_.begin_leadership();
    sequence_ = options_.has_random_sequences ? random_sequence(capabilities_) : 0;
    calls_.begin_leadership();
    waits_.begin_leadership();
    std::vector<const TransactionRecord*> unfinished;
    unfinished.reserve(state_.transactions().unfinished().size());
    for (const std::string_view xid : state_.transactions().unfinished()) {
        unfinished.push_back(state_.find(Xid{std::string{xid}}));
    }
    std::ranges::sort(unfinished, [](const TransactionRecord* left,
                                     const TransactionRecord* right) {
        return std::tie(left->begun_index, left->arrival, left->begin.created_at, left->begin.xid) <
               std::tie(right->begun_index, right->arrival, right->begin.created_at,
                        right->begin.xid);
    });
    for (const TransactionRecord* record : unfinished) {
        driver_of(record->begin.protocol).resume(*record);
    }
    rechecks_.begin_leadership();
}

void Transactions::end_leadership() {
    clients_.end_leadership();
    life_.end_leadership();
    sagas_.end_leadership();
    timers_.clear();
    calls_.end_leadership();
    keys_in_flight_.clear();
    census_.end_leadership();
    cuts_.end_leadership();
    rechecks_.end_leadership();
    resolutions_.end_leadership();
    live_.clear();
}

void Transactions::forget(RequestToken token) {
    if (!clients_.forget(token)) {
        lists_.forget(token);
        cuts_.forget(token);
    }
}

// -------------------------------------------------------------------------------------- figures

bool Transactions::has_branch_of(const ParticipantName& participant) const {
    for (const VolatileTransaction* each = live_.oldest(); each != nullptr; each = each->younger) {
        if (std::ranges::any_of(each->branches, [&](const VolatileBranch& branch) {
                return branch.spec.participant == participant;
            })) {
            return true;
        }
    }
    return false;
}

ParticipantsHealth Transactions::health() {
    ParticipantsHealth all = calls_.health();
    for (const auto& [name, waiting] : census_.latest().awaited) {
        all[name].waiting = waiting;
    }
    for (const auto& [name, lost] : figures_.lost_commits) {
        all[name].lost = lost;
    }
    return all;
}

CoordinatorFigures Transactions::figures() const {
    CoordinatorFigures figures = figures_;
    figures.in_flight = turn_.leads() ? live_.count() : state_.transactions().unfinished().size();
    figures.undecided = live_.undecided();
    figures.undelivered = live_.count() - live_.undecided();
    for (auto& [name, aborts] : figures.aborts) {
        aborts.recent_ratio = calls_.recent_work(name).abort_ratio();
    }
    figures.queued_calls = calls_.queued();
    figures.waiting_for_room = calls_.room().size();
    figures.steps_in_doubt = sagas_.in_doubt();
    figures.steps_needing_help = sagas_.needing_help() + sagas_.in_doubt();
    figures.needing_attention = live_.needing_attention() + waits_.needing_attention();
    if (const auto full = reached_limit(); turn_.is_serving() && full) {
        figures.refuses = full->detail;
    }
    return figures;
}

} // namespace concordat::core
