// When a participant removes old records, and what it reports about that.

#include "participant-sdk/src/participant/clean_up.hpp"

#include <concordat/participant.hpp>

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <future>
#include <vector>

namespace concordat {
namespace {

using participant::CleanUp;
using Removed = std::expected<std::size_t, NotDone>;

/// A store without branches whose forget_finished() follows a script. The last answer repeats.
struct ScriptedForgetting final : Resource {
    std::vector<Removed> script;
    std::function<void()> during_batch = [] {};
    std::atomic<std::size_t> batches = 0;
    std::atomic<int> polls = 0;

    std::expected<std::vector<InDoubtBranch>, NotDone> in_doubt(std::chrono::milliseconds,
                                                                std::size_t) override {
        ++polls;
        polls.notify_all();
        return {};
    }
    Removed forget_finished() override {
        during_batch();
        return script[std::min(++batches, script.size()) - 1];
    }

    std::expected<VoteCast, NotDone> prepare(const PrepareOrder&) override { return {}; }
    std::expected<void, NotDone> commit(const BranchKey&) override { return {}; }
    std::expected<void, NotDone> abort(const BranchKey&) override { return {}; }
    std::expected<OnePhaseResult, NotDone> commit_one_phase(const PrepareOrder&) override {
        return {};
    }
    std::expected<AcceptorState, NotDone> change_acceptor(const BranchKey&,
                                                          const AcceptorRule&) override {
        return {};
    }
};

// Purpose: a backlog must not fill the tables, and the rows that expire at any moment in a busy
// service must not cause a busy loop.
TEST(CleanUp, goes_on_until_a_batch_is_not_full) {
    ScriptedForgetting store;
    store.script = {2000, 2000, 1000, 1000, 999};
    CleanUp(store).run({});
    EXPECT_EQ(store.batches, 5U);
}

// Purpose: operators must learn of failures, however often the service tries again.
TEST(CleanUp, is_behind_from_the_first_failure_until_a_run_succeeds) {
    NotDone failure;
    failure.reason = "disk full";
    ScriptedForgetting store;
    store.script = {std::unexpected(failure), std::unexpected(failure), 0};
    CleanUp clean_up(store);
    clean_up.run({});
    const auto in_an_hour = CleanUp::Clock::now() + std::chrono::hours(1);
    clean_up.run({});
    EXPECT_EQ(clean_up.status().error, "disk full");
    EXPECT_GE(clean_up.status(in_an_hour).behind, std::chrono::hours(1));
    clean_up.run({});
    EXPECT_EQ(clean_up.status().error, "");
    EXPECT_EQ(clean_up.status(in_an_hour).behind.count(), 0);
}

// Purpose: a slow batch must not delay branches in doubt, nor an endless backlog the shutdown.
TEST(CleanUp, lets_recovery_poll_during_a_batch) {
    const auto store = std::make_shared<ScriptedForgetting>();
    std::promise<void> has_polled;
    store->script = {1000};
    store->during_batch = [&] {
        if (store->batches == 0) {
            store->polls.wait(store->polls);
            has_polled.set_value();
        }
    };
    ParticipantOptions options;
    options.recovery.interval = std::chrono::milliseconds(1);
    Participant participant(store, options);
    participant.start_recovery();
    EXPECT_EQ(has_polled.get_future().wait_for(std::chrono::minutes(1)), std::future_status::ready);
}

} // namespace
} // namespace concordat
