#include "coordinator/core/transactions/lists/wait_census.hpp"

#include "coordinator/core/transactions/lists/list_filter.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

void add_to_group(WaitGroup& group, const VolatileTransaction& transaction) {
    ++group.count;
    auto& oldest = group.oldest;
    if (oldest.size() == WaitGroup::named) {
        if (transaction.begin.created_at >= oldest.back().first) {
            return;
        }
        oldest.pop_back();
    }
    oldest.emplace_back(transaction.begin.created_at, transaction.xid);
    std::ranges::sort(oldest);
}

/// Visits each participant once that has a wanted branch.
template <class Wanted, class Visit>
void for_each_participant_of(const VolatileTransaction& transaction, Wanted is_wanted,
                             Visit visit) {
    const auto& branches = transaction.branches;
    for (auto branch = branches.begin(); branch != branches.end(); ++branch) {
        const auto is_same = [&](const VolatileBranch& other) {
            return other.lane == branch->lane && is_wanted(other);
        };
        if (is_wanted(*branch) && std::none_of(branches.begin(), branch, is_same)) {
            visit(branch->spec.participant);
        }
    }
}

} // namespace

void WaitCensus::begin() {
    live_.begin_walk();
    partial_ = Waits{};
    partial_->counted_at = turn_.wall();
}

std::optional<std::size_t> WaitCensus::advance() {
    for (std::size_t counted = 0; partial_ && counted <= slice; ++counted) {
        const VolatileTransaction* transaction = live_.walk_on();
        if (transaction == nullptr) {
            const std::size_t waiting = partial_->waiting;
            complete_ = std::exchange(partial_, std::nullopt);
            return waiting;
        }
        count(*transaction, *partial_);
    }
    return std::nullopt;
}

const Waits& WaitCensus::latest() {
    if (complete_ && live_.count() > slice) {
        return *complete_;
    }
    Waits& waits = complete_.emplace();
    waits.counted_at = turn_.wall();
    for (const VolatileTransaction* each = live_.oldest(); each != nullptr; each = each->younger) {
        count(*each, waits);
    }
    return waits;
}

void WaitCensus::end_leadership() {
    partial_.reset();
    complete_.reset();
}

/// A saga or an interactive transaction may be old while its current call is young.
bool WaitCensus::is_late(const VolatileBranch& branch) const {
    const VolatileTransaction& transaction = *branch.transaction;
    const bool may_last = transaction.saga || transaction.begin.mode == Mode::interactive;
    return is_awaited(branch) && (!may_last || !branch.last_error.empty() ||
                                  turn_.now() - branch.since >= History::waiting_after);
}

void WaitCensus::count(const VolatileTransaction& transaction, Waits& waits) const {
    bool is_waiting = false;
    const auto add = [&](WaitCause cause, const ParticipantName& name = ParticipantName{}) {
        add_to_group(waits.groups[{cause, name}], transaction);
        is_waiting = cause != WaitCause::plan;
    };
    for_each_participant_of(transaction, is_awaited,
                            [&](const ParticipantName& name) { ++waits.awaited[name]; });
    if (waits_for_operator(transaction)) {
        add(WaitCause::help);
    } else if (waits_as_planned(transaction, turn_.now())) {
        add(WaitCause::plan);
    } else if (turn_.wall() - transaction.begin.created_at < History::waiting_after) {
        return;
    } else if (transaction.stage == Stage::queued) {
        add(WaitCause::locks);
    } else {
        for_each_participant_of(
            transaction, [this](const VolatileBranch& branch) { return is_late(branch); },
            [&](const ParticipantName& name) { add(WaitCause::participant, name); });
    }
    waits.waiting += is_waiting ? 1U : 0U;
}

} // namespace concordat::core
