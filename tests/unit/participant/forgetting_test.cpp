// When the recovery thread removes old records. The tests count its polls and use no clock.

#include <concordat/participant.hpp>

#include <gtest/gtest.h>

#include <algorithm>
#include <future>
#include <utility>
#include <vector>

namespace concordat {
namespace {

using Removed = std::expected<std::size_t, NotDone>;

/// A store without branches whose forget_finished() follows a script. The last answer repeats.
class ScriptedForgetting final : public Resource {
public:
    ScriptedForgetting(std::vector<Removed> script, int last_poll)
        : script_(std::move(script)), last_poll_(last_poll) {}

    std::expected<std::vector<InDoubtBranch>, NotDone> in_doubt(std::chrono::milliseconds,
                                                                std::size_t) override {
        if (++polls_ == last_poll_) {
            calls_.set_value(polls_at_calls_);
        }
        return {};
    }
    Removed forget_finished() override {
        polls_at_calls_.push_back(polls_);
        return script_[std::min(polls_at_calls_.size(), script_.size()) - 1];
    }
    /// For each call before the last poll, the number of polls that preceded it.
    std::future<std::vector<int>> calls() { return calls_.get_future(); }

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

private:
    const std::vector<Removed> script_;
    const int last_poll_;
    int polls_ = 0;
    std::vector<int> polls_at_calls_;
    std::promise<std::vector<int>> calls_;
};

std::vector<int> calls_before(int last_poll, std::vector<Removed> script) {
    const auto store = std::make_shared<ScriptedForgetting>(std::move(script), last_poll);
    auto calls = store->calls();
    ParticipantOptions options;
    options.recovery.interval = std::chrono::milliseconds(1);
    Participant participant(store, options);
    participant.start_recovery();
    return calls.get();
}

// Purpose: a service that ends more than one batch of branches a minute must not fill its tables.
TEST(Forgetting, goes_on_until_the_backlog_is_gone) {
    EXPECT_EQ(calls_before(120, {2000, 2000, 1000, 1000, 17, 0}).size(), 5U);
}

// Purpose: in a busy service some rows expire at any moment, and these must not cause a busy loop.
TEST(Forgetting, rests_after_a_partial_batch_or_a_failure) {
    EXPECT_EQ(calls_before(130, {999}), (std::vector{60, 120}));
    EXPECT_EQ(calls_before(130, {std::unexpected(NotDone{})}), (std::vector{60, 120}));
}

// Purpose: a large backlog must delay neither branches in doubt nor the service's shutdown.
TEST(Forgetting, lets_recovery_poll_during_an_endless_backlog) {
    EXPECT_EQ(calls_before(70, {1000}).back(), 69);
}

} // namespace
} // namespace concordat
