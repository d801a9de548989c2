// Workers wake one after another, so a missed wake-up would leave a task behind a blocked one.

#include "participant-sdk/src/participant/preparers.hpp"
#include "participant-sdk/src/participant/worker_pool.hpp"
#include "tests/unit/participant/memory_resource.hpp"

#include <gtest/gtest.h>

#include <future>
#include <latch>

namespace concordat::participant {
namespace {

constexpr std::size_t worker_count = 6;

// Each task of a round ends only when all of them run.
template <class Submit>
void expect_all_to_run_at_once(const Submit& submit) {
    for (int round = 0; round < 200; ++round) {
        const auto all = std::make_shared<std::latch>(worker_count);
        std::vector<std::future<void>> ends;
        for (std::size_t number = 0; number < worker_count; ++number) {
            std::packaged_task<void()> task([all] { all->arrive_and_wait(); });
            ends.push_back(task.get_future());
            ASSERT_TRUE(submit(std::move(task)));
        }
        for (const std::future<void>& end : ends) {
            ASSERT_EQ(end.wait_for(std::chrono::seconds(60)), std::future_status::ready);
        }
    }
}

TEST(WorkerPool, gives_each_blocking_task_a_thread) {
    WorkerPool pool("test", worker_count, 100);
    expect_all_to_run_at_once([&](WorkerPool::Task task) { return pool.submit(std::move(task)); });
}

TEST(Preparers, give_each_blocking_task_a_thread) {
    testing::MemoryResource resource;
    Preparers preparers(resource, worker_count, 100);
    expect_all_to_run_at_once(
        [&](Places::Task task) { return preparers.submit("x", std::move(task)); });
}

} // namespace
} // namespace concordat::participant
