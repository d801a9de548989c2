// A participant whose commits wait for a disk and a standby.

#include "participant-sdk/src/participant/batch.hpp"
#include "tests/unit/participant/called_participant.hpp"
#include "tests/unit/participant/memory_resource.hpp"

#include <concordat/forwarding_resource.hpp>
#include <concordat/participant.hpp>

#include <gtest/gtest.h>

#include <atomic>
#include <future>

namespace concordat {
namespace {

// Purpose: an early answer would make the coordinator repeat commits that only wait for the disk.
TEST(SlowCommits, outlast_the_patience_for_locks) {
    std::atomic<bool> are_commits_answered = false;
    std::promise<bool> with_prepares;
    participant::BatchPatience patience(std::chrono::milliseconds(50));
    const auto watch_half_done = [&](bool may_wait_for_lock, auto answer) {
        const auto batch = std::make_shared<participant::PendingBatch>(
            std::vector<wire::BranchAnswer>(2), wire::BranchAnswer{}, answer);
        batch->set(0, {});
        patience.watch(batch, may_wait_for_lock);
    };
    watch_half_done(false, [&](const std::string&) { are_commits_answered = true; });
    watch_half_done(true,
                    [&](const std::string&) { with_prepares.set_value(are_commits_answered); });
    EXPECT_FALSE(with_prepares.get_future().get());
}

/// No commit ends before `released`.
struct HeldCommits final : ForwardingResource {
    HeldCommits() : ForwardingResource(std::make_shared<testing::MemoryResource>()) {}

    std::expected<void, NotDone> commit(const BranchKey& /*key*/) override {
        if (++running == ParticipantOptions().workers) {
            all_run.set_value();
        }
        released.wait(false);
        return {};
    }

    std::atomic<std::size_t> running = 0;
    std::promise<void> all_run;
    std::atomic<bool> released = false;
};

// Purpose: a commit takes as long as a prepare, so fewer threads for commits would limit the rate.
TEST(SlowCommits, run_on_as_many_threads_as_prepares) {
    const auto store = std::make_shared<HeldCommits>();
    const auto all_run = store->all_run.get_future();
    testing::CalledParticipant participant(store, {});
    for (std::size_t branch = 0; branch < ParticipantOptions().workers; ++branch) {
        participant.call_async({"POST",
                                "/v1/branches/x/" + std::to_string(branch) + "/commit",
                                {},
                                R"({"operation": "commit", "epoch": 1, "attempt": 1})"},
                               [](const HttpResponse&) {});
    }
    EXPECT_EQ(all_run.wait_for(std::chrono::minutes(1)), std::future_status::ready);
    store->released = true;
    store->released.notify_all();
}

} // namespace
} // namespace concordat
