#include "coordinator/core/transactions/calls/call_scheduler.hpp"

#include "coordinator/core/assert.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

/// With the default cap, work fills at most the 256 connections that a node opens for it.
constexpr std::uint64_t holding_factor = 4;

/// Null if the call waits in a queue of its flow.
CallQueue* lane_queue_of(const QueuedCall& call) noexcept {
    CallLane& lane = *call.lane;
    if (call.is_parked || call.is_throttled) {
        return call.is_parked ? &lane.parked : &lane.throttled;
    }
    return call.kind == CallKind::holding ? &lane.holding : nullptr;
}

/// Each call in flight has a copy of its payload.
std::uint64_t cap_of_holder(const CallLane& lane, const QueuedCall& call) noexcept {
    constexpr std::uint64_t extra_bytes = 1U << 20;
    const std::uint64_t cap = lane.max_concurrent_calls;
    const std::uint64_t fitting = extra_bytes / std::max(call.payload_bytes, 1U);
    return std::min(holding_factor * cap, cap + std::max<std::uint64_t>(fitting, 1));
}

/// Holding calls leave half of the cap to other work, which a wave of them would otherwise stop.
std::uint32_t kept_for_others(const CallLane& lane) noexcept {
    return lane.max_concurrent_calls / 2;
}

bool may_send_ending(const CallLane& lane) noexcept {
    return !lane.endings.empty() && lane.endings_in_flight < lane.max_concurrent_calls;
}

bool may_send_holding(const CallLane& lane) noexcept {
    if (lane.holding.empty()) {
        return false;
    }
    const std::uint64_t cap = cap_of_holder(lane, *lane.holding.first());
    return lane.in_flight < cap && lane.holding_in_flight + kept_for_others(lane) < cap;
}

bool has_slot(const CallLane& lane) noexcept {
    return lane.in_flight < lane.max_concurrent_calls ||
           lane.in_flight - lane.holding_in_flight < kept_for_others(lane);
}

bool may_send_throttled(const CallLane& lane) noexcept {
    constexpr std::uint32_t throttled_share = 16;
    return !lane.throttled.empty() && has_slot(lane) &&
           lane.throttled_in_flight * throttled_share < lane.max_concurrent_calls;
}

bool may_send_work(const CallLane& lane) noexcept {
    return !lane.work.empty() && (has_slot(lane) || lane.standstill.extra_calls > 0);
}

/// Null when no call may leave.
QueuedCall* choose_call(CallLane& lane, Instant now) noexcept {
    if (may_send_ending(lane)) {
        const Endings& endings = lane.endings.next();
        return (endings.decisions.empty() ? endings.others : endings.decisions).first();
    }
    if (may_send_holding(lane)) {
        return lane.holding.first();
    }
    if (may_send_throttled(lane)) {
        return lane.throttled.first();
    }
    while (may_send_work(lane)) {
        Share& share = lane.work.next();
        // A flow's decisions go before its work. Otherwise a service that prepares faster than it
        // commits would collect prepared branches without a limit.
        if (!share.endings.decisions.empty()) {
            Turns<Share>::remove(share.caller->work, share);
            continue;
        }
        QueuedCall& call = share.work.next(now, share.flow->pace);
        if (std::uint32_t& extra = lane.standstill.extra_calls; !has_slot(lane)) {
            extra = lane.in_flight + 1 < cap_of_holder(lane, call) ? extra - 1 : 0;
        }
        return &call;
    }
    return nullptr;
}

/// Its calls in flight may be waiting for a queued one.
bool may_stand_still(const CallLane& lane) noexcept {
    return lane.standstill.resumed > 0 && !has_slot(lane);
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
    CallLane& lane = *call.lane;
    if (CallQueue* queue = lane_queue_of(call)) {
        queue->push_back(call);
    } else if (Share& share = *call.share; kind == CallKind::ending) {
        (call.frees_rows ? share.endings.decisions : share.endings.others).push_back(call);
        lane.endings.add(share.caller->endings, share.endings);
    } else {
        kind == CallKind::urgent ? share.work.push_urgent(call) : share.work.push(call, deadline);
        lane.work.add(share.caller->work, share);
        lane.standstill.resumed += call.is_resumed ? 1 : 0;
        if (call.is_resumed && !std::exchange(lane.standstill.is_watched, true)) {
            watched_.push_back(&lane);
        }
    }
    ++queued_;
    ++lane.queued;
    make_ready_if_possible(lane);
}

void CallScheduler::cancel(QueuedCall& call) noexcept {
    if (!call.queued) {
        return;
    }
    CallLane& lane = *call.lane;
    if (lane_queue_of(call) != nullptr) {
        call.unlink();
    } else if (Share& share = *call.share; call.kind == CallKind::ending) {
        call.unlink();
        if (share.endings.decisions.empty() && share.endings.others.empty()) {
            Turns<Endings>::remove(share.caller->endings, share.endings);
        }
        if (share.endings.decisions.empty() && !share.work.empty()) {
            lane.work.add(share.caller->work, share);
            make_ready_if_possible(lane);
        }
    } else {
        share.work.erase(call);
        lane.standstill.resumed -= call.is_resumed ? 1 : 0;
        if (share.work.empty()) {
            Turns<Share>::remove(share.caller->work, share);
        }
    }
    call.queued = false;
    call.is_parked = false;
    --queued_;
    --lane.queued;
}

void CallScheduler::end_standstills(Instant now) {
    std::erase_if(watched_, [](CallLane* lane) {
        lane->standstill.is_watched = lane->standstill.resumed > 0;
        lane->standstill.extra_calls = 0;
        return !lane->standstill.is_watched;
    });
    for (CallLane* lane : watched_) {
        Standstill& standstill = lane->standstill;
        if (may_stand_still(*lane) && now >= standstill.from) {
            standstill.extra_calls = std::max(1U, lane->max_concurrent_calls / 2);
            standstill.patience *= 2;
            standstill.from = now + standstill.patience;
            make_ready_if_possible(*lane);
        }
    }
}

std::optional<Instant> CallScheduler::next_timer() const noexcept {
    std::optional<Instant> earliest;
    for (const CallLane* lane : watched_) {
        if (may_stand_still(*lane)) {
            earliest = std::min(earliest.value_or(Instant::max()), lane->standstill.from);
        }
    }
    return earliest;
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
        if (call->kind == CallKind::holding) {
            ++lane.holding_in_flight;
            ++call->holding_in_flight;
        }
        if (!is_ending) {
            lane.standstill.from = now + lane.standstill.patience;
        }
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
        const bool has_endings = !lane->endings.empty();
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
    if (call.holding_in_flight > 0) {
        --call.holding_in_flight;
        --lane.holding_in_flight;
    }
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
        lane->work = {};
        lane->standstill = {};
        lane->health = {};
        lane->recent_work = {};
        lane->endings_in_flight = 0;
        lane->holding_in_flight = 0;
        lane->endings = {};
        lane->holding = {};
        lane->throttled = {};
        lane->parked = {};
        lane->is_cut = false;
        lane->recent_commits = {};
        lane->throttled_in_flight = 0;
        lane->unlink();
    }
    watched_.clear();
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
    if (!lane.is_linked() && (may_send_work(lane) || may_send_ending(lane) ||
                              may_send_holding(lane) || may_send_throttled(lane))) {
        ready_.push_back(lane);
    }
}

} // namespace concordat::core
