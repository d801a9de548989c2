#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/latch.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <latch>
#include <memory>
#include <thread>
#include <vector>

namespace concordat::transport {
namespace {

TEST(IoThreadsTest, tasks_of_a_burst_run_behind_its_end_in_order) {
    IoThreads threads(2);
    threads.start();
    std::atomic<bool> has_ended = false;
    std::vector<int> seen;
    std::latch all_have_run(1);
    {
        const IoThreads::Burst burst;
        threads.post(0, [&] { seen.push_back(has_ended ? 1 : -1); });
        {
            const IoThreads::Burst inner; // ends with the outer one
            threads.post(0, [&] { seen.push_back(has_ended ? 2 : -2); });
        }
        std::latch other_has_run(1); // loops run meanwhile, for other threads
        std::jthread([&] { threads.post(1, [&] { other_has_run.count_down(); }); }).join();
        transport::wait_for(other_has_run);
        has_ended = true;
    }
    threads.post(0, [&] { all_have_run.count_down(); });
    transport::wait_for(all_have_run);
    EXPECT_EQ(seen, (std::vector{1, 2}));
}

TEST(IoThreadsTest, a_burst_may_end_behind_its_loops) {
    IoThreads threads(1);
    threads.start();
    const auto held = std::make_shared<int>(1);
    {
        const IoThreads::Burst burst;
        threads.post(0, [held] {});
        threads.stop();
        EXPECT_EQ(held.use_count(), 1); // the task was dropped
    }
}

} // namespace
} // namespace concordat::transport
