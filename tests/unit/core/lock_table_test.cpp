// Sessions and claims, one command of the log after another. Invariants L1 to L10:
// docs/internals/simulator.md.

#include "coordinator/core/locks/lock_views.hpp"
#include "tests/unit/core/lock_history.hpp"
#include "tests/unit/sample_size.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <vector>

namespace concordat::core {
namespace {

using namespace std::chrono_literals;

TEST(LockTable, keeps_its_promises_in_any_history) {
    std::size_t waited = 0;
    std::size_t circles = 0;
    std::size_t nested = 0;
    std::size_t shared_slots = 0;
    for (std::uint64_t seed = 1; seed <= sample_of(300); ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        LockHistory history(seed);
        ASSERT_NO_THROW(history.run());
        waited += history.waited;
        circles += history.circles;
        nested += history.nested;
        shared_slots += history.shared_slots;
    }
    EXPECT_GT(waited, 1'000U);
    EXPECT_GT(circles, 10U);
    EXPECT_GT(nested, 1'000U);
    EXPECT_GT(shared_slots, 100U);
}

class Queue : public ::testing::Test {
protected:
    Queue() {
        for (const char* name : {"x", "y", "z"}) {
            apply(
                OpenSession{SessionId{name}, std::string("key of ") + name, name, {}, {}, {}, {}});
        }
    }
    const LockNews& apply(Command command) {
        state.apply(LogIndex{++index}, std::move(command));
        return state.locks().news();
    }
    const LockNews& claim(const char* session, const char* id, std::vector<LockWish> locks,
                          const char* under = "", bool may_wait = true) {
        return apply(ClaimLocks{SessionId{session}, id, under, std::move(locks), may_wait, {}});
    }
    const LockNews& release(const char* session, const char* id) {
        return apply(ReleaseClaim{SessionId{session}, id, {}});
    }
    bool holds(const char* session, const char* id) {
        const ClaimRecord* claim = state.locks().find(SessionId{session}, id);
        return claim != nullptr && claim->is_held;
    }
    std::uint64_t token(const char* session, const char* id) {
        return state.locks().find(SessionId{session}, id)->locks[0].token;
    }
    std::uint32_t slot(const char* session, const char* id) {
        return state.locks().find(SessionId{session}, id)->locks[0].slot;
    }
    static LockWish slots(const char* lock, std::uint32_t count) { return {lock, true, 0, count}; }

    ReplicatedState state{{}};
    std::uint64_t index = 0;
};

TEST_F(Queue, is_fair_also_to_those_who_do_not_share) {
    claim("x", "reader", {{"a", true}});
    claim("y", "writer", {{"a", false}});
    claim("z", "late reader", {{"a", true}});
    EXPECT_TRUE(holds("x", "reader"));
    EXPECT_FALSE(holds("z", "late reader"));
    EXPECT_EQ(release("x", "reader").held.size(), 1U);
    EXPECT_TRUE(holds("y", "writer"));
    release("y", "writer");
    EXPECT_TRUE(holds("z", "late reader"));
}

// They come in each other's way, whatever order they name them in.
TEST_F(Queue, gives_several_locks_at_once) {
    claim("x", "first", {{"a"}, {"b"}});
    claim("y", "second", {{"b"}, {"a"}});
    claim("z", "third", {{"b"}});
    release("x", "first");
    EXPECT_TRUE(holds("y", "second"));
    EXPECT_FALSE(holds("z", "third"));
}

TEST_F(Queue, refuses_the_one_who_would_close_a_circle) {
    claim("x", "has a", {{"a"}});
    claim("y", "has b", {{"b"}});
    claim("x", "wants b", {{"b"}}, "has a");
    EXPECT_EQ(claim("y", "wants a", {{"a"}}, "has b").refusal, ClaimRefusal::deadlock);
    release("y", "has b");
    EXPECT_TRUE(holds("x", "wants b"));
}

// Others may share it, and do not know that somebody writes now.
TEST_F(Queue, does_not_make_a_shared_hold_an_exclusive_one) {
    claim("x", "reads", {{"a", true}});
    EXPECT_EQ(claim("x", "writes", {{"a"}}, "reads").refusal, ClaimRefusal::deadlock);
    EXPECT_EQ(claim("y", "reads as well", {{"a", true}}).held.size(), 1U);
}

TEST_F(Queue, lets_a_holder_in_again) {
    claim("x", "outer", {{"a"}});
    claim("y", "waits", {{"a"}});
    claim("x", "inner", {{"a"}}, "outer");
    EXPECT_TRUE(holds("x", "inner"));
    EXPECT_EQ(token("x", "inner"), token("x", "outer"));
    release("x", "outer");
    EXPECT_FALSE(holds("y", "waits"));
    release("x", "inner");
    EXPECT_TRUE(holds("y", "waits"));
}

TEST_F(Queue, gives_each_slot_a_number_and_a_token_of_its_own) {
    claim("x", "one", {slots("a", 2)});
    claim("y", "two", {slots("a", 2)});
    claim("z", "three", {slots("a", 2)});
    EXPECT_EQ(slot("x", "one"), 1U);
    EXPECT_EQ(slot("y", "two"), 2U);
    EXPECT_GT(token("y", "two"), token("x", "one"));
    EXPECT_FALSE(holds("z", "three"));
    const std::uint64_t before = token("y", "two");
    release("x", "one");
    EXPECT_EQ(slot("z", "three"), 1U);
    EXPECT_GT(token("z", "three"), before);
}

// While programs are replaced by others that name another number.
TEST_F(Queue, keeps_to_the_lowest_number_of_slots_among_its_holders) {
    claim("x", "of two", {slots("a", 2)});
    claim("y", "of three", {slots("a", 3)});
    claim("z", "of three", {slots("a", 3)});
    EXPECT_TRUE(holds("y", "of three"));
    EXPECT_FALSE(holds("z", "of three")) << "the first one shares with one other only";
    claim("x", "late", {slots("a", 3)});
    release("x", "of two");
    EXPECT_TRUE(holds("z", "of three"));
    EXPECT_TRUE(holds("x", "late")) << "one release makes room for two";
}

TEST_F(Queue, lets_those_with_slots_wait_for_all_others) {
    claim("x", "reader", {{"a", true}});
    claim("y", "slot", {slots("a", 9)});
    claim("z", "late reader", {{"a", true}});
    EXPECT_FALSE(holds("y", "slot"));
    EXPECT_FALSE(holds("z", "late reader"));
    release("x", "reader");
    EXPECT_TRUE(holds("y", "slot"));
    EXPECT_FALSE(holds("z", "late reader"));
    claim("x", "alone", {{"a"}});
    release("y", "slot");
    EXPECT_TRUE(holds("z", "late reader"));
    release("z", "late reader");
    EXPECT_TRUE(holds("x", "alone"));
}

TEST_F(Queue, hands_slots_on_to_those_behind_a_claim_for_several_locks) {
    claim("x", "has b", {{"b"}});
    claim("y", "wants both", {slots("a", 2), {"b"}});
    claim("z", "waits behind", {slots("a", 2)});
    EXPECT_FALSE(holds("z", "waits behind"));
    release("x", "has b");
    EXPECT_TRUE(holds("y", "wants both"));
    EXPECT_TRUE(holds("z", "waits behind"));
}

// A program that was started by another one has a session of its own.
TEST_F(Queue, sees_circles_between_claims_of_several_sessions) {
    claim("x", "has a", {{"a"}});
    claim("y", "has b", {{"b"}});
    claim("z", "for x", {{"b"}}, "x/has a");
    apply(OpenSession{SessionId{"w"}, "key of w", "w", {}, {}, {}, {}});
    EXPECT_EQ(claim("w", "for y", {{"a"}}, "y/has b").refusal, ClaimRefusal::deadlock);
    EXPECT_EQ(claim("w", "for x", {{"a"}}, "x/has a").held.size(), 1U) << "it is inside";
    EXPECT_EQ(claim("w", "for none", {{"c"}}, "x/none").refusal, ClaimRefusal::outer_is_not_held);
    apply(EndSession{SessionId{"x"}, SessionEnd::closed, {}});
    EXPECT_TRUE(state.locks().find(SessionId{"w"}, "for x")->under.empty());
    EXPECT_TRUE(holds("w", "for x"));
    release("y", "has b");
    EXPECT_TRUE(holds("z", "for x"));
}

TEST_F(Queue, tells_what_a_holder_says_of_itself) {
    claim("x", "held", {{"a"}});
    claim("x", "waits", {{"a"}});
    const std::uint64_t before = view_of(state.locks(), "a").version;
    EXPECT_EQ(apply(DescribeSession{SessionId{"x"}, {{"url", "http://x"}}}).told.size(), 1U);
    EXPECT_NE(view_of(state.locks(), "a").version, before);
    EXPECT_EQ(view_of(state.locks(), "a").holders.at(0).metadata.at("url"), "http://x");
    EXPECT_TRUE(apply(DescribeSession{SessionId{"x"}, {{"url", "http://x"}}}).told.empty());
    EXPECT_TRUE(apply(DescribeSession{SessionId{"none"}, {}}).told.empty());
}

// However much else was done: only names count, and the oldest goes first.
TEST(DoneNames, keep_the_newest) {
    DoneNames names(3);
    const WallTime at{1'767'168'000s};
    EXPECT_TRUE(names.remember("reports", "monday", at));
    EXPECT_FALSE(names.remember("reports", "monday", at + 5s));
    EXPECT_EQ(names.find("reports", "monday"), at);
    EXPECT_EQ(names.find("invoices", "monday"), std::nullopt);
    EXPECT_EQ(names.find("report", "smonday"), std::nullopt);
    for (const char* day : {"tuesday", "wednesday", "thursday"}) {
        names.remember("reports", day, at);
    }
    EXPECT_EQ(names.find("reports", "monday"), std::nullopt);
    DoneNames restored(3);
    restored.restore(names.capture());
    restored.remember("reports", "friday", at);
    EXPECT_EQ(restored.find("reports", "tuesday"), std::nullopt);
    EXPECT_EQ(restored.find("reports", "thursday"), at);
}

// L10: both were on their way for a long time.
TEST_F(Queue, is_not_entered_by_late_requests) {
    claim("x", "job", {{"a"}});
    release("x", "job");
    EXPECT_EQ(claim("x", "job", {{"a"}}).refusal, ClaimRefusal::claim_ended);
    release("x", "next job"); // has overtaken its claim
    EXPECT_EQ(claim("x", "next job", {{"a"}}).refusal, ClaimRefusal::claim_ended);
    apply(EndSession{SessionId{"x"}, SessionEnd::closed, {}});
    apply(OpenSession{SessionId{"x2"}, "key of x", "x", {}, {}, {}, {}});
    EXPECT_EQ(state.locks().find(SessionId{"x2"}), nullptr);
}

// The new group does not know who held what when the old one was lost.
TEST_F(Queue, stands_still_until_the_sessions_of_a_lost_group_are_over) {
    state.reach_level(base_level);
    claim("x", "job", {{"a"}});
    const std::uint64_t before = token("x", "job");
    const SnapshotContent saved = state.capture();
    state.restore(as_restored(saved, LogIndex{before + 1'000}));
    index = before + 1'000;
    EXPECT_EQ(state.locks().find(SessionId{"x"}), nullptr);
    apply(OpenSession{SessionId{"new"}, "key of new", "new", {}, {}, {}, {}});
    claim("new", "job", {{"a"}});
    EXPECT_FALSE(holds("new", "job"));
    apply(EndSession{lost_group(), SessionEnd::expired, {}});
    EXPECT_TRUE(holds("new", "job"));
    const std::uint64_t between = token("new", "job");
    EXPECT_GT(between, before);

    // The same file once more: who holds a lock of the second group may be alive as well.
    index = between + 1'000;
    state.restore(as_restored(saved, LogIndex{index}));
    apply(OpenSession{SessionId{"third"}, "key of third", "third", {}, {}, {}, {}});
    claim("third", "job", {{"a"}});
    apply(EndSession{lost_group(), SessionEnd::expired, {}});
    EXPECT_GT(token("third", "job"), between);
}

} // namespace
} // namespace concordat::core
