// Everything that waits counts in max_pending_bytes.

#include "coordinator/core/memory_weights.hpp"
#include "tests/unit/core/one_node.hpp"

#include <algorithm>
#include <functional>

namespace concordat::core {
namespace {

constexpr std::size_t budget_bytes = 1UL << 20;

SharedBytes filler(std::size_t bytes) {
    return std::make_shared<const std::string>(bytes, '1');
}

class Budget : public OneNode {
protected:
    Budget() : OneNode(options()) {}
    static CoordinatorOptions options() {
        CoordinatorOptions options = defaults();
        options.max_pending_bytes = budget_bytes;
        return options;
    }
    std::size_t used() { return core.figures().pending_bytes; }

    /// Each step waits for the one before.
    static BeginRequest saga(std::size_t length, const char* participant = "a") {
        BeginRequest request;
        request.protocol = Protocol::saga;
        request.timeout = 1h;
        request.wait_for = WaitFor::begun;
        for (std::size_t i = 0; i < length; ++i) {
            const Step step{.name = std::to_string(i), .after = step_bit(i) / 2, .undo = Undo{}};
            request.branches.push_back({ParticipantName{participant}, filler(2), std::nullopt,
                                        std::make_shared<const Step>(step)});
        }
        return request;
    }
    static OpenSessionRequest session() { return {"", "tester", 60s, 0s, {}}; }
    static ClaimRequest claim(const SessionId& session, const std::string& name) {
        return {session, std::nullopt, name, "", {{name}, {name + "-too"}}, true, 60s};
    }
    Reply ask(ClientRequest request) {
        replies.clear();
        core.request(next_token(), std::move(request));
        turn();
        return replies.empty() ? Reply{} : replies.back().second;
    }
    SessionId open() { return std::get<SessionReply>(ask(session())).session.id; }
    static bool is_overloaded(const Reply& reply) {
        const auto* refusal = std::get_if<Rejected>(&reply);
        return refusal != nullptr && refusal->code == RejectCode::overloaded &&
               refusal->limit == Limit::payloads && !refusal->may_have_begun &&
               refusal->detail.contains("transactions.max_pending_size");
    }
    /// Sends all requests before the log takes one. Returns how many were accepted.
    std::size_t fill(const std::function<ClientRequest(std::size_t)>& make) {
        constexpr std::size_t requests = 1'100;
        replies.clear();
        for (std::size_t i = 0; i < requests; ++i) {
            core.request(next_token(), make(i));
        }
        turn();
        const auto refused = static_cast<std::size_t>(std::ranges::count_if(
            replies, [](const auto& reply) { return is_overloaded(reply.second); }));
        EXPECT_GT(refused, 0U);
        EXPECT_LE(used(), budget_bytes);
        return requests - refused;
    }
    void answer_all_with(const CallResult::Answer& answer) {
        for (const ParticipantCall& call : std::exchange(calls, {})) {
            core.call_result({call.key, answer});
        }
        turn();
    }
    void pass(Duration time) {
        now += time;
        core.advance(now, {});
        turn();
    }
    void restart_from_snapshot() {
        core.lost_leadership(std::nullopt);
        calls.clear();
        core.restore(core.state().capture());
        core.became_leader();
        turn();
    }
};

TEST_F(Budget, counts_steps_without_payloads_and_lets_them_finish) {
    EXPECT_GT(fill([](std::size_t) { return saga(8); }), 50U);
    while (!calls.empty()) {
        answer_all_with(CallResult::Decided{Outcome::committed, {}});
    }
    pass(1s);
    EXPECT_EQ(used(), 0U);
}

TEST_F(Budget, counts_the_payloads_of_undos) {
    BeginRequest request = saga(2);
    for (std::size_t i = 0; i < 2; ++i) { // each undo fits into a call
        request.branches[i].step = std::make_shared<const Step>(
            Step{.name = "s" + std::to_string(i), .undo = Undo{{}, filler(budget_bytes / 2), {}}});
    }
    EXPECT_TRUE(is_overloaded(ask(request)));
}

TEST_F(Budget, counts_sessions) {
    const std::size_t accepted = fill([](std::size_t) { return session(); });
    EXPECT_EQ(core.figures().sessions, accepted);
}

TEST_F(Budget, counts_claims_and_still_renews_repeats_and_releases) {
    const SessionId id = open();
    const std::size_t accepted = fill([&](std::size_t i) { return claim(id, std::to_string(i)); });
    EXPECT_EQ(core.figures().claims_held, accepted);
    EXPECT_TRUE(is_overloaded(ask(saga(1))));
    EXPECT_TRUE(is_overloaded(ask(DescribeSessionRequest{id, {{"k", *filler(2'000)}}})));

    EXPECT_TRUE(std::holds_alternative<SessionReply>(ask(RenewSessionRequest{id})));
    EXPECT_TRUE(std::holds_alternative<SessionReply>(ask(DescribeSessionRequest{id, {}})));
    EXPECT_TRUE(std::holds_alternative<ClaimReply>(ask(claim(id, "0"))));
    EXPECT_TRUE(std::holds_alternative<Acknowledged>(ask(ReleaseRequest{id, "0"})));
    EXPECT_TRUE(std::holds_alternative<Acknowledged>(ask(CloseSessionRequest{id})));
    EXPECT_EQ(used(), 0U);
}

TEST_F(Budget, opens_no_session_for_a_claim_that_it_refuses) {
    ClaimRequest request = claim({}, *filler(budget_bytes));
    request.opens = session();
    EXPECT_TRUE(is_overloaded(ask(request)));
    EXPECT_EQ(core.figures().sessions, 0U);
}

// A refusal would tell the client that it has no claim.
TEST_F(Budget, does_not_refuse_the_repetition_of_a_claim_that_is_on_its_way) {
    const ClaimRequest request = claim(open(), *filler(budget_bytes / 6));
    core.request(next_token(), request);
    EXPECT_TRUE(std::holds_alternative<ClaimReply>(ask(request)));
    EXPECT_FALSE(is_overloaded(replies.front().second));
}

TEST_F(Budget, is_the_same_after_a_snapshot_and_an_election) {
    const SessionId id = open();
    ask(DescribeSessionRequest{id, {{"job", "nightly"}}});
    ask(claim(id, "held"));
    ask(claim(open(), "held"));
    BeginRequest locked = saga(3);
    locked.locks = {{"own"}};
    locked.idempotency_key = "key";
    ask(locked);
    const std::size_t without_result = used();
    answer_all_with(CallResult::Decided{Outcome::committed, {}, filler(5'000)});
    pass(1s);
    const std::size_t before = used();
    EXPECT_EQ(before, without_result + 5'000);

    core.request(next_token(), claim(id, "never logged"));
    restart_from_snapshot();
    EXPECT_EQ(used(), before);
}

TEST_F(Budget, takes_over_more_than_its_limit_and_finishes_it_at_full_speed) {
    const std::size_t accepted = fill([](std::size_t) { return saga(1); });
    CoordinatorOptions smaller = options();
    smaller.max_pending_bytes = budget_bytes / 4;
    core.take_limits(smaller);
    restart_from_snapshot();
    EXPECT_EQ(calls.size(), accepted);
    EXPECT_TRUE(is_overloaded(ask(saga(1))));
}

// Without a pause all sagas would do their first step, then all their second, and keep each result.
TEST_F(Budget, lets_few_sagas_go_on_while_results_overdraw_it) {
    ask(PutParticipantRequest{ParticipantName{"a"}, {"http://p", "", 10s, 4}, "test"});
    const std::size_t accepted = fill([](std::size_t) { return saga(4); });
    std::size_t most = 0;
    for (int round = 0; round < 1'000 && used() > 0; ++round) {
        answer_all_with(CallResult::Decided{Outcome::committed, {}, filler(8'000)});
        most = std::max(most, used());
        pass(calls.empty() ? 1s : 0s);
    }
    EXPECT_EQ(core.figures()
                  .decided[static_cast<int>(Protocol::saga)][static_cast<int>(Outcome::committed)],
              accepted);
    EXPECT_LT(most, 2 * budget_bytes);
}

TEST_F(Budget, keeps_room_for_others_while_a_participant_is_silent) {
    ask(saga(1, "a"));
    answer_all_with(CallResult::Unknown{"connection refused"});
    fill([](std::size_t) { return saga(1, "a"); });
    EXPECT_FALSE(is_overloaded(ask(saga(1, "b"))));
}

TEST_F(Budget, counts_timelines_and_stops_them_at_its_limit) {
    ask(saga(1));
    const std::size_t at_first = used();
    const auto fail = [this](char letter) {
        answer_all_with(CallResult::Later{std::nullopt, std::string(300, letter)});
        pass(10s);
    };
    fail('a');
    EXPECT_GT(used(), at_first + 300);
    fill([](std::size_t) { return saga(1); });
    for (char letter = 'b'; letter < 'l'; ++letter) {
        fail(letter);
    }
    EXPECT_LE(used(), budget_bytes);
}

TEST_F(Budget, has_a_limit_of_its_own_for_registrations) {
    const auto is_accepted = [this](int number) {
        return std::holds_alternative<Acknowledged>(
            ask(PutParticipantRequest{ParticipantName{"p" + std::to_string(number)},
                                      {"http://p", *filler(1UL << 20)},
                                      "test"}));
    };
    for (int i = 0; i < 15; ++i) {
        EXPECT_TRUE(is_accepted(i));
    }
    EXPECT_FALSE(is_accepted(15));
    EXPECT_TRUE(is_accepted(0)) << "a service registers again";
}

TEST(FinishedSagas, count_their_steps_in_the_finished_size) {
    ReplicatedState state{RetentionLimits{.finished_bytes = 100'000}};
    for (std::uint64_t i = 1; i <= 20; ++i) {
        Begin begin{.xid = Xid{std::to_string(i)}, .protocol = Protocol::saga};
        begin.branches.assign(max_steps, {ParticipantName{"a"}, filler(2), std::nullopt,
                                          std::make_shared<const Step>()});
        const Xid xid = begin.xid;
        state.apply(LogIndex{i}, std::move(begin));
        state.apply(LogIndex{i}, Decide{.xid = xid, .outcome = Outcome::committed});
        state.apply(LogIndex{i}, End{xid, {}});
    }
    EXPECT_EQ(state.transactions().finished_in_order().size(), 3U);
}

} // namespace
} // namespace concordat::core
