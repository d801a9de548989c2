#include "coordinator/core/transactions/calls/call_scheduler.hpp"

#include <gtest/gtest.h>

#include <array>

namespace concordat::core {
namespace {

class CallScheduling : public ::testing::Test {
protected:
    CallScheduling() {
        scheduler.set_limit(a, 2);
        scheduler.set_limit(b, 1);
        for (QueuedCall& call : calls) {
            call.lane = &scheduler.lane(a);
            call.share = &at_a;
        }
        other.lane = &scheduler.lane(b);
        other.share = &at_b;
        at_a.flow = at_b.flow = &flow;
        at_a.caller = &caller_at_a;
        at_b.caller = &caller_at_b;
    }
    const ParticipantName a{"a"};
    const ParticipantName b{"b"};
    CallScheduler scheduler;
    Flow flow;
    CallerShare caller_at_a;
    CallerShare caller_at_b;
    Share at_a;
    Share at_b;
    std::array<QueuedCall, 4> calls;
    QueuedCall other;
};

// A participant never has more calls in flight than its cap; a freed slot lets the next one go.
TEST_F(CallScheduling, obeys_the_cap_of_a_participant) {
    for (QueuedCall& call : calls) {
        scheduler.enqueue(call, CallKind::ordinary);
    }
    EXPECT_EQ(scheduler.take({}), &calls[0]);
    EXPECT_EQ(scheduler.take({}), &calls[1]);
    EXPECT_EQ(scheduler.take({}), nullptr);
    EXPECT_EQ(scheduler.queued(), 2U);
    scheduler.finished(calls[0]);
    EXPECT_EQ(scheduler.take({}), &calls[2]);
    EXPECT_EQ(scheduler.take({}), nullptr);
}

TEST_F(CallScheduling, gives_throttled_calls_a_sixteenth_of_the_cap) {
    scheduler.set_limit(a, 16);
    calls[0].is_throttled = true;
    calls[1].is_throttled = true;
    for (std::size_t i = 0; i < 3; ++i) {
        scheduler.enqueue(calls[i], CallKind::ordinary);
    }
    EXPECT_EQ(scheduler.take({}), &calls[0]);
    EXPECT_EQ(scheduler.take({}), &calls[2]);
    scheduler.finished(calls[2]);
    EXPECT_EQ(scheduler.take({}), nullptr);
    scheduler.finished(calls[0]);
    EXPECT_EQ(scheduler.take({}), &calls[1]);
}

// A full lane does not hold up another one, and ready lanes take turns.
TEST_F(CallScheduling, lets_other_participants_pass) {
    for (QueuedCall& call : calls) {
        scheduler.enqueue(call, CallKind::ordinary);
    }
    scheduler.enqueue(other, CallKind::ordinary);
    EXPECT_EQ(scheduler.ready(), 3U);
    EXPECT_EQ(scheduler.take({}), &calls[0]);
    EXPECT_EQ(scheduler.take({}), &other);
    EXPECT_EQ(scheduler.take({}), &calls[1]);
    EXPECT_EQ(scheduler.take({}), nullptr);
}

TEST_F(CallScheduling, gives_ending_calls_a_cap_of_their_own) {
    scheduler.set_limit(a, 1);
    scheduler.enqueue(calls[0], CallKind::ordinary);
    scheduler.enqueue(calls[1], CallKind::ordinary);
    EXPECT_EQ(scheduler.take({}), &calls[0]);
    scheduler.enqueue(calls[0], CallKind::ending);
    scheduler.enqueue(calls[2], CallKind::ending);
    EXPECT_EQ(scheduler.take({}), &calls[0]);
    EXPECT_EQ(scheduler.take({}), nullptr);
    scheduler.finished(calls[0], true);
    EXPECT_EQ(scheduler.take({}), &calls[2]);
    EXPECT_EQ(scheduler.take({}), nullptr);
    scheduler.finished(calls[0], false);
    EXPECT_EQ(scheduler.take({}), &calls[1]);
}

TEST_F(CallScheduling, lets_holders_exceed_the_cap_up_to_four_times) {
    std::array<QueuedCall, 4> holders;
    scheduler.set_limit(a, 1);
    scheduler.enqueue(calls[0], CallKind::ordinary);
    scheduler.enqueue(calls[1], CallKind::ordinary);
    EXPECT_EQ(scheduler.take({}), &calls[0]);
    for (QueuedCall& holder : holders) {
        holder.lane = calls[0].lane;
        scheduler.enqueue(holder, CallKind::holding);
        EXPECT_EQ(scheduler.take({}), &holder == &holders.back() ? nullptr : &holder);
    }
    scheduler.finished(calls[0]);
    EXPECT_EQ(scheduler.take({}), &holders.back());
    EXPECT_EQ(scheduler.take({}), nullptr);
}

TEST_F(CallScheduling, lets_fewer_holders_with_large_payloads_exceed_the_cap) {
    std::array<QueuedCall, 4> holders;
    scheduler.set_limit(a, 1);
    for (QueuedCall& holder : holders) {
        holder.lane = calls[0].lane;
        holder.payload_bytes = 512U << 10;
        scheduler.enqueue(holder, CallKind::holding);
        EXPECT_EQ(scheduler.take({}), &holder == &holders.back() ? nullptr : &holder);
    }
}

TEST_F(CallScheduling, prefers_urgent_calls) {
    scheduler.enqueue(calls[0], CallKind::ordinary);
    scheduler.enqueue(calls[1], CallKind::urgent);
    EXPECT_EQ(scheduler.take({}), &calls[1]);
    EXPECT_EQ(scheduler.take({}), &calls[0]);
}

// A cancelled call is never taken, wherever it stood in its queue.
TEST_F(CallScheduling, drops_cancelled_calls) {
    for (QueuedCall& call : calls) {
        scheduler.enqueue(call, CallKind::ordinary);
    }
    scheduler.cancel(calls[0]);
    scheduler.cancel(calls[2]);
    scheduler.cancel(calls[2]);
    EXPECT_EQ(scheduler.queued(), 2U);
    EXPECT_EQ(scheduler.take({}), &calls[1]);
    EXPECT_EQ(scheduler.take({}), &calls[3]);
    EXPECT_EQ(scheduler.take({}), nullptr);
}

// A raised cap is used at once, a cap of zero still lets one call through.
TEST_F(CallScheduling, follows_a_changed_cap) {
    for (QueuedCall& call : calls) {
        scheduler.enqueue(call, CallKind::ordinary);
    }
    static_cast<void>(scheduler.take({}));
    static_cast<void>(scheduler.take({}));
    EXPECT_EQ(scheduler.take({}), nullptr);
    scheduler.set_limit(a, 3);
    EXPECT_EQ(scheduler.take({}), &calls[2]);
    scheduler.set_limit(b, 0);
    scheduler.enqueue(other, CallKind::ordinary);
    EXPECT_EQ(scheduler.take({}), &other);
}

} // namespace
} // namespace concordat::core
