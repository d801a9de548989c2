#include "coordinator/api/overload.hpp"

#include <gtest/gtest.h>

namespace concordat::api {
namespace {

using namespace std::chrono_literals;

class OverloadTest : public ::testing::Test {
protected:
    void probe(Overload::Clock::duration took) {
        ASSERT_TRUE(overload_.begin_probe(now_));
        now_ += took;
        overload_.end_probe(now_);
    }
    [[nodiscard]] bool is_on() const { return overload_.is_on(now_); }

    Overload overload_;
    Overload::Clock::time_point now_{1h};
};

// A burst, or a thread that waited for a processor, refuses nobody.
TEST_F(OverloadTest, begins_when_probes_are_slow_again_and_again) {
    probe(50ms);
    probe(50ms);
    EXPECT_FALSE(is_on());
    probe(1ms);
    probe(50ms);
    probe(50ms);
    EXPECT_FALSE(is_on());
    probe(50ms);
    EXPECT_TRUE(is_on());
}

// It does not begin from anew each time that one probe was quick.
TEST_F(OverloadTest, is_back_at_once_after_a_quick_probe) {
    for (int slow = 0; slow < 3; ++slow) {
        probe(50ms);
    }
    probe(1ms);
    EXPECT_FALSE(is_on());
    probe(50ms);
    EXPECT_TRUE(is_on());
}

// Who does not come back at all is slow, too.
TEST_F(OverloadTest, counts_the_probe_under_way) {
    EXPECT_TRUE(overload_.begin_probe(now_));
    EXPECT_FALSE(overload_.begin_probe(now_));
    EXPECT_FALSE(overload_.is_on(now_ + 50ms));
    EXPECT_TRUE(overload_.is_on(now_ + 100ms));
}

// What was so an hour ago says nothing about now.
TEST_F(OverloadTest, is_forgotten_when_nobody_looked_for_long) {
    for (int slow = 0; slow < 3; ++slow) {
        probe(50ms);
    }
    now_ += 1h;
    EXPECT_TRUE(overload_.begin_probe(now_));
    EXPECT_FALSE(is_on());
}

} // namespace
} // namespace concordat::api
