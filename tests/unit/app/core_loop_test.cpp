#include "coordinator/app/core_loop.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <future>

namespace concordat::app {
namespace {

using namespace std::chrono_literals;

/// A log of one node that commits every entry at once, through the executor like the real one.
class ImmediateLog final : public log::DecisionLog {
public:
    explicit ImmediateLog(CoreLoop& loop) : loop_(loop) {}

    void start() override {
        loop_.post([this] {
            loop_.machine().role_changed(
                {.role = log::Role::leader, .leader = core::NodeId{1}, .draws_group_id = true});
        });
    }
    std::expected<void, log::AppendError> append(std::span<core::Command> commands,
                                                 core::Urgency urgency) override {
        if (to_refuse_ > 0) {
            --to_refuse_;
            ++refusals_;
            return std::unexpected(log::AppendError::overloaded);
        }
        ++entries_;
        if (urgency == core::Urgency::may_wait && ++may_wait_ == 1) {
            first_that_may_wait_.set_value(commands.front());
        }
        std::vector<core::Command> copy(commands.begin(), commands.end());
        loop_.post([this, index = core::LogIndex{entries_}, copy = std::move(copy)]() mutable {
            loop_.machine().apply(index, std::move(copy), core::base_level);
        });
        return {};
    }
    core::Instant tick(core::Instant now) override { return now + 1h; }
    [[nodiscard]] std::optional<core::NodeId> member_below(core::Level) const override {
        return std::nullopt;
    }
    void take_snapshot(log::SnapshotTaken done) override { done(std::unexpected("no disk")); }
    std::expected<void, std::string> add_member(core::NodeId) override {
        return std::unexpected("no group");
    }
    std::expected<void, std::string> remove_member(core::NodeId) override {
        return std::unexpected("no group");
    }
    void transfer_leadership(std::optional<core::NodeId>) override {}
    [[nodiscard]] log::Status status() const override { return {}; }
    void expect(std::vector<core::NodeId>) override {}
    void leave() override {}
    void stop() override {}

    void refuse_appends(std::uint64_t times) { to_refuse_ = times; }
    [[nodiscard]] std::uint64_t refusals() const { return refusals_; }
    [[nodiscard]] std::uint64_t entries() const { return entries_; }
    [[nodiscard]] std::uint64_t may_wait() const { return may_wait_; }
    std::future<core::Command> first_that_may_wait() { return first_that_may_wait_.get_future(); }

private:
    CoreLoop& loop_;
    std::uint64_t entries_ = 0;
    std::uint64_t may_wait_ = 0;
    std::promise<core::Command> first_that_may_wait_;
    std::uint64_t to_refuse_ = 0;
    std::uint64_t refusals_ = 0;
};

class QuietObserver final : public CoreObserver {
public:
    void send(std::vector<core::ParticipantCall> calls) override {
        for (const core::ParticipantCall& call : calls) {
            on_call(call.key);
        }
    }
    void publish(const log::Status&, const core::CoordinatorFigures&,
                 const core::ReplicatedState& state, bool serving) override {
        knows_groups = state.registry().groups() != nullptr;
        if (serving && !announced_) {
            announced_ = true;
            serving_.set_value();
        }
    }
    void aborted(const core::Abort&) override {}
    void alarmed(const core::SagaAlarm&) override {}
    void commit_lost(const core::LostCommit&) override {}
    void changed(const core::Change&) override {}
    [[nodiscard]] bool wants_changes() const override { return false; }

    void wait_until_serving() {
        ASSERT_EQ(serving_.get_future().wait_for(30s), std::future_status::ready);
    }

    std::function<void(const core::CallKey&)> on_call = [](const core::CallKey&) {};
    bool knows_groups = false; ///< of the core thread

private:
    std::promise<void> serving_;
    bool announced_ = false;
};

core::PutParticipantRequest put(const std::string& name) {
    core::ParticipantDefinition definition;
    definition.base_url = "http://127.0.0.1:1";
    return {core::ParticipantName{name}, definition, "test"};
}

class CoreLoopTest : public testing::Test {
protected:
    void serve(std::size_t limit) {
        core::CoordinatorOptions options;
        options.node = core::NodeId{1};
        loop_ = std::make_unique<CoreLoop>(options, limit, observer_);
        log_ = std::make_unique<ImmediateLog>(*loop_);
    }
    std::future<core::Reply> ask(core::ClientRequest request) {
        auto promise = std::make_shared<std::promise<core::Reply>>();
        auto answer = promise->get_future();
        const auto token = loop_->submit(std::move(request), [promise](core::Reply reply) {
            promise->set_value(std::move(reply));
        });
        if (!token) {
            promise->set_value(core::Rejected{core::RejectCode::overloaded, "", {}, {}, {}});
        }
        return answer;
    }

    QuietObserver observer_;
    std::unique_ptr<CoreLoop> loop_;
    std::unique_ptr<ImmediateLog> log_;
};

TEST_F(CoreLoopTest, tells_the_log_which_entries_may_wait) {
    serve(100);
    auto unhurried = log_->first_that_may_wait();
    observer_.on_call = [this](const core::CallKey& call) {
        core::CallResult result{call, core::CallResult::Done{}};
        if (call.operation == core::Operation::prepare) {
            result.answer = core::CallResult::Voted{core::Vote::yes, {}};
        }
        loop_->results({result});
    };
    loop_->start(*log_);
    observer_.wait_until_serving();
    ASSERT_EQ(ask(put("inventory")).wait_for(30s), std::future_status::ready);
    core::BeginRequest request;
    request.branches.assign(2, {core::ParticipantName{"inventory"},
                                std::make_shared<const std::string>("1"), std::nullopt});
    ASSERT_EQ(ask(std::move(request)).wait_for(30s), std::future_status::ready);
    ASSERT_EQ(unhurried.wait_for(30s), std::future_status::ready);
    loop_->stop();
    EXPECT_TRUE(std::holds_alternative<core::End>(unhurried.get()));
    EXPECT_EQ(log_->may_wait(), 1U);
}

TEST_F(CoreLoopTest, answers_only_after_the_log_committed) {
    // Purpose: a request travels queue -> core -> log -> apply -> reply.
    serve(100);
    loop_->start(*log_);
    observer_.wait_until_serving();
    auto answer = ask(put("inventory"));
    ASSERT_EQ(answer.wait_for(30s), std::future_status::ready);
    EXPECT_FALSE(std::holds_alternative<core::Rejected>(answer.get()));
    auto listed = ask(core::ListParticipantsRequest{});
    ASSERT_EQ(listed.wait_for(30s), std::future_status::ready);
    const auto reply = listed.get();
    const auto* participants = std::get_if<core::ParticipantsReply>(&reply);
    ASSERT_NE(participants, nullptr);
    ASSERT_EQ(participants->items.size(), 1U);
    EXPECT_EQ(participants->items[0].first.value(), "inventory");
    loop_->stop();
}

TEST_F(CoreLoopTest, publishes_a_list_of_groups_before_it_confirms_it) {
    // The caller's next request is routed by what was published, and may name one of these groups.
    serve(100);
    loop_->start(*log_);
    observer_.wait_until_serving();
    auto alone = ask(core::GetGroupsRequest{});
    ASSERT_EQ(alone.wait_for(30s), std::future_status::ready);
    const core::GroupId own = std::get<core::GroupsReply>(alone.get()).id;
    const core::PutGroupsRequest list{{{"a", own}, {"b", core::GroupId{own.value() + 1}}}, "test"};
    std::promise<bool> was_published;
    ASSERT_TRUE(loop_->submit(list, [&](const core::Reply& reply) {
        EXPECT_TRUE(std::holds_alternative<core::GroupsReply>(reply));
        was_published.set_value(observer_.knows_groups);
    }));
    auto published = was_published.get_future();
    const auto waited = published.wait_for(30s);
    loop_->stop();
    ASSERT_EQ(waited, std::future_status::ready);
    EXPECT_TRUE(published.get());
}

TEST_F(CoreLoopTest, refuses_requests_beyond_the_queue_limit) {
    // Purpose: an overloaded core is a refusal, never an unbounded buffer.
    serve(2);
    auto first = ask(put("a")); // the loop does not run yet: both wait in the queue
    auto second = ask(put("b"));
    const auto third = ask(put("c")).get();
    ASSERT_TRUE(std::holds_alternative<core::Rejected>(third));
    EXPECT_EQ(std::get<core::Rejected>(third).code, core::RejectCode::overloaded);
    EXPECT_EQ(loop_->rejected_requests(), 1U);
    loop_->start(*log_);
    EXPECT_EQ(first.wait_for(30s), std::future_status::ready);
    EXPECT_EQ(second.wait_for(30s), std::future_status::ready);
    loop_->stop();
}

TEST_F(CoreLoopTest, appends_again_what_the_log_refused) {
    // Purpose: a log that is full for a moment delays a request, it neither loses nor repeats it.
    serve(100);
    loop_->start(*log_);
    observer_.wait_until_serving();
    const auto before = log_->entries();
    loop_->post([this] { log_->refuse_appends(3); });
    auto answer = ask(put("inventory"));
    ASSERT_EQ(answer.wait_for(30s), std::future_status::ready);
    EXPECT_FALSE(std::holds_alternative<core::Rejected>(answer.get()));
    loop_->stop();
    EXPECT_EQ(log_->refusals(), 3U);
    EXPECT_EQ(log_->entries(), before + 1);
}

TEST_F(CoreLoopTest, packs_everything_that_waits_into_one_entry) {
    // Purpose: group commit: one log entry per turn however many requests arrived.
    serve(1000);
    std::promise<void> gate;
    loop_->start(*log_);
    observer_.wait_until_serving();
    loop_->post([wait = gate.get_future().share()] { wait.wait(); });
    std::vector<std::future<core::Reply>> answers;
    for (int i = 0; i < 100; ++i) {
        answers.push_back(ask(put("p" + std::to_string(i))));
    }
    gate.set_value();
    for (auto& answer : answers) {
        ASSERT_EQ(answer.wait_for(30s), std::future_status::ready);
    }
    loop_->stop();
    // The epoch entry, then one entry, or two when the gate opened between two turns.
    EXPECT_LE(log_->entries(), 3U);
}

} // namespace
} // namespace concordat::app
