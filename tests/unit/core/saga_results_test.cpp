// A new leader finds out what the steps of a saga have answered to the old one.

#include "tests/unit/core/one_node.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

class SagaResults : public OneNode {
protected:
    /// "b" uses the result of "a". Under the next leader the deadline passes.
    void take_over_and_turn_back() {
        BeginRequest request;
        request.protocol = Protocol::saga;
        request.timeout = 10s;
        for (const Step& step : {Step{.name = "a"}, Step{.name = "b", .after = 1, .uses = 1}}) {
            request.branches.push_back({ParticipantName{step.name}, text("1"), std::nullopt,
                                        std::make_shared<const Step>(step)});
        }
        core.request(next_token(), std::move(request));
        turn();
        core.lost_leadership(std::nullopt);
        turn();
        core.became_leader();
        turn();
        calls.clear();
        pass(10s);
    }
    void pass(Duration time) {
        now += time;
        core.advance(now, {});
        turn();
    }
    auto open_call(const char* participant, Operation operation) {
        return std::ranges::find_if(calls, [&](const ParticipantCall& call) {
            return call.participant.value() == participant && call.key.operation == operation;
        });
    }
    void answer(const char* participant, Operation operation, CallResult::Answer answer) {
        const auto call = open_call(participant, operation);
        ASSERT_NE(call, calls.end()) << participant << " is not called";
        core.call_result({call->key, std::move(answer)});
        calls.erase(call);
        turn();
    }
    static SharedBytes text(const char* bytes) {
        return std::make_shared<const std::string>(bytes);
    }
};

TEST_F(SagaResults, asks_for_a_result_only_with_the_results_that_the_step_uses) {
    take_over_and_turn_back();
    answer("a", Operation::seal, CallResult::Unknown{"silent"});
    answer("b", Operation::seal, CallResult::Refused{"it is reserved"});
    ASSERT_EQ(open_call("b", Operation::commit_one_phase), calls.end());

    pass(10s);
    answer("a", Operation::seal, CallResult::Decided{Outcome::committed, {}, text("7")});
    answer("b", Operation::seal, CallResult::Refused{"it is reserved"});
    const auto call = open_call("b", Operation::commit_one_phase);
    ASSERT_NE(call, calls.end());
    const auto& results = std::get<StepInput>(call->input).results;
    ASSERT_EQ(results.size(), 1U);
    ASSERT_NE(results[0].second, nullptr);
    EXPECT_EQ(*results[0].second, "7");
}

} // namespace
} // namespace concordat::core
