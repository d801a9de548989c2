#include "coordinator/calls/gathering.hpp"

#include <gtest/gtest.h>

namespace concordat::calls {
namespace {

using namespace std::chrono_literals;
using core::Operation;

class GatheringTest : public ::testing::Test {
protected:
    void make_busy(Gathering::Duration last_answer) {
        gathering_.note_sent(Gathering::busy_calls + 1);
        gathering_.note_answered(1, last_answer);
    }

    std::optional<Gathering::Duration> offer(Operation operation, bool is_joined = false,
                                             BatchForm form = BatchForm::requests_with_prepares) {
        core::ParticipantCall call;
        call.key.operation = operation;
        call.target = std::make_shared<const core::ParticipantDefinition>();
        call.joined = is_joined;
        std::vector calls{&call};
        const auto wait = gathering_.hold(calls, form, now_);
        passed_ += calls.size();
        return wait;
    }

    Gathering gathering_;
    Gathering::Clock::time_point now_{1h};
    std::size_t passed_ = 0;
};

TEST_F(GatheringTest, holds_nothing_while_the_participant_has_room) {
    make_busy(40ms);
    gathering_.note_answered(1, 40ms);
    EXPECT_FALSE(offer(Operation::prepare));
    EXPECT_EQ(passed_, 1U);
}

TEST_F(GatheringTest, names_one_wait_for_all_that_it_holds) {
    make_busy(40ms);
    EXPECT_EQ(offer(Operation::prepare), 10ms);
    EXPECT_FALSE(offer(Operation::commit_one_phase));
    EXPECT_EQ(passed_, 0U);
    EXPECT_EQ(gathering_.release().size(), 2U);
    EXPECT_EQ(offer(Operation::prepare), 10ms);
}

TEST_F(GatheringTest, ends_the_wait_when_the_participant_has_room) {
    make_busy(40ms);
    gathering_.note_sent(1);
    EXPECT_TRUE(offer(Operation::prepare));
    EXPECT_FALSE(gathering_.note_answered(1, 40ms));
    EXPECT_TRUE(gathering_.note_answered(1, 40ms));
}

TEST_F(GatheringTest, limits_the_wait_after_a_slow_answer) {
    make_busy(5s);
    EXPECT_EQ(offer(Operation::prepare), Gathering::longest);
}

TEST_F(GatheringTest, pauses_after_work_had_to_wait) {
    make_busy(40ms);
    gathering_.note_waiting(now_);
    now_ += Gathering::pause - 1ms;
    EXPECT_FALSE(offer(Operation::prepare));
    now_ += 1ms;
    EXPECT_TRUE(offer(Operation::prepare));
}

TEST_F(GatheringTest, lets_pass_what_frees_rows_or_travels_alone) {
    make_busy(40ms);
    EXPECT_FALSE(offer(Operation::commit));
    EXPECT_FALSE(offer(Operation::abort));
    EXPECT_FALSE(offer(Operation::prepare, true));
    EXPECT_FALSE(offer(Operation::prepare, false, BatchForm::requests));
    EXPECT_EQ(passed_, 4U);
    EXPECT_TRUE(gathering_.release().empty());
}

} // namespace
} // namespace concordat::calls
