#include "coordinator/app/work_watch.hpp"

#include <gtest/gtest.h>

namespace concordat::app {
namespace {

/// Two threads, one of which answers only when it is told to.
class WorkWatchTest : public testing::Test {
protected:
    /// The looks until the watch says that a thread stands still; `most` when it does not.
    int looks_until_noticed(int most, std::chrono::milliseconds apart) {
        for (int looks = 1; looks < most; ++looks) {
            now_ += apart;
            if (watch_.look(now_)) {
                return looks;
            }
        }
        return most;
    }

    bool second_works_ = true;
    std::function<void()> waiting_;
    std::chrono::nanoseconds work_between_looks_{};

private:
    std::chrono::nanoseconds used_{};
    std::chrono::steady_clock::time_point now_{std::chrono::hours{1}};
    WorkWatch watch_{2,
                     [this](std::size_t thread, std::function<void()> answer) {
                         if (thread == 0 || second_works_) {
                             answer();
                         } else {
                             waiting_ = std::move(answer);
                         }
                     },
                     [this](std::size_t) { return used_ += work_between_looks_; }};
};

TEST_F(WorkWatchTest, threads_that_work_are_left_alone) {
    EXPECT_EQ(looks_until_noticed(1000, WorkWatch::interval), 1000);
}

TEST_F(WorkWatchTest, one_thread_that_stands_still_is_noticed_and_again_while_it_does) {
    second_works_ = false;
    EXPECT_EQ(looks_until_noticed(1000, WorkWatch::interval), WorkWatch::patience + 1);
    EXPECT_EQ(looks_until_noticed(1000, WorkWatch::interval), WorkWatch::patience);
    waiting_();
    second_works_ = true;
    EXPECT_EQ(looks_until_noticed(1000, WorkWatch::interval), 1000);
}

TEST_F(WorkWatchTest, a_thread_with_a_backlog_gets_longer_while_it_works) {
    second_works_ = false;
    work_between_looks_ = std::chrono::milliseconds{1};
    EXPECT_EQ(looks_until_noticed(1000, WorkWatch::interval), WorkWatch::patience_with_backlog + 1);
    work_between_looks_ = {};
    EXPECT_EQ(looks_until_noticed(1000, WorkWatch::interval), WorkWatch::patience);
}

TEST_F(WorkWatchTest, a_core_that_seldom_runs_itself_counts_its_looks_not_the_time) {
    second_works_ = false;
    EXPECT_EQ(looks_until_noticed(WorkWatch::patience, std::chrono::minutes{1}),
              WorkWatch::patience);
}

TEST_F(WorkWatchTest, looks_in_quick_succession_are_one) {
    second_works_ = false;
    EXPECT_GT(looks_until_noticed(1000, WorkWatch::interval / 4), 3 * WorkWatch::patience);
}

} // namespace
} // namespace concordat::app
