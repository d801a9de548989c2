#include "coordinator/calls/batch_pause.hpp"

#include <gtest/gtest.h>

namespace concordat::calls {
namespace {

using namespace std::chrono_literals;

constexpr BatchPause::Clock::time_point noon{1h};

constexpr auto first_pause = BatchPause::shortest;

TEST(BatchPause, begins_when_one_had_to_wait) {
    BatchPause alone;
    EXPECT_FALSE(alone.is_on(noon));
    alone.begin(noon);
    EXPECT_TRUE(alone.is_on(noon + first_pause - 1ms));
    EXPECT_FALSE(alone.is_on(noon + first_pause));
}

TEST(BatchPause, doubles_while_the_next_batches_have_to_wait_too) {
    BatchPause alone;
    auto now = noon;
    for (const auto length :
         {250ms, 500ms, 1000ms, 2000ms, 4000ms, 8000ms, 16'000ms, 32'000ms, 64'000ms, 64'000ms}) {
        alone.begin(now);
        EXPECT_TRUE(alone.is_on(now + length - 1ms));
        now += length;
        EXPECT_FALSE(alone.is_on(now));
    }
}

TEST(BatchPause, is_short_again_after_a_calm_time) {
    BatchPause alone;
    alone.begin(noon);
    alone.begin(noon + first_pause); // until 3 * first_pause
    alone.begin(noon + 6 * first_pause);
    EXPECT_FALSE(alone.is_on(noon + 7 * first_pause));
}

TEST(BatchPause, is_not_made_longer_by_batches_that_had_left_before) {
    BatchPause alone;
    alone.begin(noon);
    alone.begin(noon + first_pause / 2);
    EXPECT_FALSE(alone.is_on(noon + first_pause));
}

} // namespace
} // namespace concordat::calls
