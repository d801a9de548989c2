#include "coordinator/core/transactions/calls/call_scheduler.hpp"

#include "coordinator/core/assert.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

/// With the default cap, work fills at most the 256 connections that a node opens for it.
constexpr std::uint64_t holding_factor = 4;

void push_back(CallQueue& queue, QueuedCall& call) noexcept {
    call.previous = queue.last;
    call.next = nullptr;
    (queue.last == nullptr ? queue.first : queue.last->next) = &call;
    queue.last = &call;
}

void unlink(CallQueue& queue, QueuedCall& call) noexcept {
    (call.previous == nullptr ? queue.first : call.previous->next) = call.next;
    (call.next == nullptr ? queue.last : call.next->previous) = call.previous;
    call.previous = nullptr;
    call.next = nullptr;
}

CallQueue& queue_of(const QueuedCall& call) noexcept {
    CallLane& lane = *call.lane;
    if (call.is_parked) {
        return lane.parked;
    }
    return call.is_throttled ? lane.throttled : lane.queues[std::to_underlying(call.kind)];
}

/// Each call in flight has a copy of its payload, and after an election all prepares are holders.
std::uint64_t cap_of_holder(const CallLane& lane, const QueuedCall& call) noexcept {
    constexpr std::uint64_t extra_bytes = 1U << 20;
    const std::uint64_t cap = lane.max_concurrent_calls;
    const std::uint64_t fitting = extra_bytes / std::max(call.payload_bytes, 1U);
    return std::min(holding_factor * cap, cap + std::max<std::uint64_t>(fitting, 1));
}

/// Null when no call may leave.
QueuedCall* next_of(const CallLane& lane) noexcept {
    constexpr std::uint32_t throttled_share = 16;
    const auto& [ending, holding, urgent, ordinary] = lane.queues;
    if (ending.first != nullptr && lane.endings_in_flight < lane.max_concurrent_calls) {
        return ending.first;
    }
    if (holding.first != nullptr && lane.in_flight < cap_of_holder(lane, *holding.first)) {
        return holding.first;
    }
    if (lane.in_flight >= lane.max_concurrent_calls) {
        return nullptr;
    }
    if (urgent.first != nullptr) {
        return urgent.first;
    }
    const bool has_room = lane.throttled_in_flight * throttled_share < lane.max_concurrent_calls;
    return lane.throttled.first != nullptr && has_room ? lane.throttled.first : ordinary.first;
}

} // namespace

CallLane& CallScheduler::lane(const ParticipantName& participant) {
    auto& lane = lanes_[participant];
    if (!lane) {
        lane = std::make_unique<CallLane>();
        lane->participant = participant;
    }
    return *lane;
}

void CallScheduler::set_limit(const ParticipantName& participant,
                              std::uint32_t max_concurrent_calls) {
    CallLane& changed = lane(participant);
    changed.max_concurrent_calls = std::max(1U, max_concurrent_calls);
    make_ready_if_possible(changed);
}

void CallScheduler::enqueue(QueuedCall& call, CallKind kind) noexcept {
    CONCORDAT_ASSERT(!call.queued && call.lane != nullptr);
    call.queued = true;
    call.kind = kind;
    push_back(queue_of(call), call);
    ++queued_;
    ++call.lane->queued;
    make_ready_if_possible(*call.lane);
}

void CallScheduler::cancel(QueuedCall& call) noexcept {
    if (!call.queued) {
        return;
    }
    unlink(queue_of(call), call);
    call.queued = false;
    call.is_parked = false;
    --queued_;
    --call.lane->queued;
}

QueuedCall* CallScheduler::take() noexcept {
    while (first_ready_ != nullptr) {
        CallLane& lane = *first_ready_;
        first_ready_ = lane.next_ready;
        if (first_ready_ == nullptr) {
            last_ready_ = nullptr;
        }
        lane.ready = false;
        lane.next_ready = nullptr;
        // A cancelled call or a lowered cap may have made the lane's place in the list stale.
        QueuedCall* call = next_of(lane);
        if (call == nullptr) {
            continue;
        }
        cancel(*call);
        const bool is_ending = call->kind == CallKind::ending;
        ++(is_ending ? lane.endings_in_flight : lane.in_flight);
        ++(is_ending ? call->endings_in_flight : call->works_in_flight);
        if (call->is_throttled && !std::exchange(call->left_throttled, true)) {
            ++lane.throttled_in_flight;
        }
        make_ready_if_possible(lane);
        return call;
    }
    return nullptr;
}

std::size_t CallScheduler::ready() const noexcept {
    std::size_t count = 0;
    for (const CallLane* lane = first_ready_; lane != nullptr; lane = lane->next_ready) {
        const auto left = [lane](std::uint32_t used) -> std::size_t {
            return lane->max_concurrent_calls - std::min(used, lane->max_concurrent_calls);
        };
        const bool has_endings = lane->queues.front().first != nullptr;
        const std::size_t room =
            left(lane->in_flight) + (has_endings ? left(lane->endings_in_flight) : 0);
        count += std::min(lane->queued, room);
    }
    return count;
}

void CallScheduler::finished(QueuedCall& call, bool is_ending) noexcept {
    CallLane& lane = *call.lane;
    // A queued call keeps its kind when its operation changes.
    if (call.endings_in_flight > 0 && (is_ending || call.works_in_flight == 0)) {
        --call.endings_in_flight;
        --lane.endings_in_flight;
        make_ready_if_possible(lane);
        return;
    }
    --call.works_in_flight;
    if (std::exchange(call.left_throttled, false)) {
        --lane.throttled_in_flight;
    }
    return_slot(lane);
}

void CallScheduler::park(QueuedCall& call) noexcept {
    finished(call);
    call.is_parked = true;
    enqueue(call, call.kind);
}

bool CallScheduler::borrow_slot(CallLane& lane) noexcept {
    const bool has_room = lane.in_flight < lane.max_concurrent_calls;
    lane.in_flight += has_room ? 1 : 0;
    return has_room;
}

void CallScheduler::return_slot(CallLane& lane) noexcept {
    CONCORDAT_ASSERT(lane.in_flight > 0);
    --lane.in_flight;
    make_ready_if_possible(lane);
}

void CallScheduler::clear() noexcept {
    for (auto& [name, lane] : lanes_) {
        lane->in_flight = 0;
        lane->queued = 0;
        lane->owed = 0;
        lane->health = {};
        lane->recent_work = {};
        lane->endings_in_flight = 0;
        lane->queues = {};
        lane->throttled = {};
        lane->parked = {};
        lane->is_cut = false;
        lane->recent_commits = {};
        lane->throttled_in_flight = 0;
        lane->ready = false;
        lane->next_ready = nullptr;
    }
    first_ready_ = nullptr;
    last_ready_ = nullptr;
    queued_ = 0;
}

ParticipantsHealth CallScheduler::health(Instant now) const {
    ParticipantsHealth all;
    for (const auto& [name, lane] : lanes_) {
        ParticipantHealth& health = all.emplace(name, lane->health).first->second;
        health.in_flight = lane->in_flight + lane->endings_in_flight;
        health.queued = lane->queued;
        health.recent = lane->recent_work.total(now);
    }
    return all;
}

WorkCounts CallScheduler::recent_work(const ParticipantName& name, Instant now) const {
    const auto place = lanes_.find(name);
    return place == lanes_.end() ? WorkCounts{} : place->second->recent_work.total(now);
}

void CallScheduler::make_ready_if_possible(CallLane& lane) noexcept {
    if (lane.ready || next_of(lane) == nullptr) {
        return;
    }
    lane.ready = true;
    lane.next_ready = nullptr;
    (last_ready_ == nullptr ? first_ready_ : last_ready_->next_ready) = &lane;
    last_ready_ = &lane;
}

} // namespace concordat::core
