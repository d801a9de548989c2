#include "coordinator/core/transactions/calls/call_scheduler.hpp"

#include "coordinator/core/assert.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

/// With the default cap, work fills at most the 256 connections that a node opens for it.
constexpr std::uint64_t holding_factor = 4;

bool waits_in_flow(const QueuedCall& call) noexcept {
    return call.kind == CallKind::ordinary && !call.is_parked && !call.is_throttled;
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

/// The call that goes before those of the flows. Null when none may leave.
QueuedCall* preferred_of(const CallLane& lane) noexcept {
    constexpr std::uint32_t throttled_share = 16;
    const auto& [ending, holding, urgent] = lane.queues;
    if (!ending.empty() && lane.endings_in_flight < lane.max_concurrent_calls) {
        return ending.first();
    }
    if (!holding.empty() && lane.in_flight < cap_of_holder(lane, *holding.first())) {
        return holding.first();
    }
    if (lane.in_flight >= lane.max_concurrent_calls) {
        return nullptr;
    }
    if (!urgent.empty()) {
        return urgent.first();
    }
    const bool has_room = lane.throttled_in_flight * throttled_share < lane.max_concurrent_calls;
    return has_room ? lane.throttled.first() : nullptr;
}

bool may_serve_flow(const CallLane& lane) noexcept {
    return !lane.turns.empty() && lane.in_flight < lane.max_concurrent_calls;
}

/// Null when no call may leave. A flow that is served goes behind the others.
QueuedCall* choose_call(CallLane& lane, Instant now) noexcept {
    if (QueuedCall* preferred = preferred_of(lane); preferred != nullptr || !may_serve_flow(lane)) {
        return preferred;
    }
    Share& share = *lane.turns.first();
    lane.turns.push_back(share);
    return &share.calls.next(now, share.flow->pace);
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

void CallScheduler::enqueue(QueuedCall& call, CallKind kind, std::optional<Instant> deadline) {
    CONCORDAT_ASSERT(!call.queued && call.lane != nullptr);
    call.queued = true;
    call.kind = kind;
    if (waits_in_flow(call)) {
        if (call.share->calls.empty()) {
            call.lane->turns.push_back(*call.share);
        }
        call.share->calls.push(call, deadline);
    } else {
        queue_of(call).push_back(call);
    }
    ++queued_;
    ++call.lane->queued;
    make_ready_if_possible(*call.lane);
}

void CallScheduler::cancel(QueuedCall& call) noexcept {
    if (!call.queued) {
        return;
    }
    if (waits_in_flow(call)) {
        call.share->calls.erase(call);
        if (call.share->calls.empty()) {
            call.share->unlink();
        }
    } else {
        call.unlink();
    }
    call.queued = false;
    call.is_parked = false;
    --queued_;
    --call.lane->queued;
}

QueuedCall* CallScheduler::take(Instant now) noexcept {
    while (!ready_.empty()) {
        CallLane& lane = *ready_.first();
        lane.unlink();
        // A cancelled call or a lowered cap may have made the lane's place in the list stale.
        QueuedCall* call = choose_call(lane, now);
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
    for (const CallLane* lane = ready_.first(); lane != nullptr; lane = lane->successor()) {
        const auto left = [lane](std::uint32_t used) -> std::size_t {
            return lane->max_concurrent_calls - std::min(used, lane->max_concurrent_calls);
        };
        const bool has_endings = !lane->queues.front().empty();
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

void CallScheduler::park(QueuedCall& call) {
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
        lane->room = {};
        lane->turns = {};
        lane->health = {};
        lane->recent_work = {};
        lane->endings_in_flight = 0;
        lane->queues = {};
        lane->throttled = {};
        lane->parked = {};
        lane->is_cut = false;
        lane->recent_commits = {};
        lane->throttled_in_flight = 0;
        lane->unlink();
    }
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
    if (!lane.is_linked() && (may_serve_flow(lane) || preferred_of(lane) != nullptr)) {
        ready_.push_back(lane);
    }
}

} // namespace concordat::core
