// A participant has another outcome than the decision. That raises one alarm, whichever call
// finds it out.

#include "tests/unit/core/one_node.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

/// The parameter: how many calls get no answer first.
class Alarms : public OneNode, public ::testing::WithParamInterface<int> {
protected:
    void submit_saga_on_hold() {
        BeginRequest request;
        request.protocol = Protocol::saga;
        request.timeout = 10s;
        request.branches.push_back({ParticipantName{"a"}, std::make_shared<const std::string>("1"),
                                    std::nullopt,
                                    std::make_shared<const Step>(Step{.name = "a", .hold = true})});
        core.request(next_token(), std::move(request));
        turn();
    }
    void pass(Duration time) {
        now += time;
        core.advance(now, {});
        turn();
    }
    void answer(Operation operation, CallResult::Answer answer) {
        const auto call = std::ranges::find_if(calls, [&](const ParticipantCall& one) {
            return one.participant.value() == "a" && one.key.operation == operation;
        });
        ASSERT_NE(call, calls.end());
        core.call_result({call->key, std::move(answer)});
        calls.erase(call);
        pass(1s);
    }
    void contradict(Operation operation, Outcome outcome, int times) {
        for (int i = 0; i < GetParam(); ++i) {
            answer(operation, CallResult::Unknown{"silent"});
        }
        for (int i = 0; i < times; ++i) {
            answer(operation, CallResult::Refused{"it has another outcome", outcome});
        }
    }
};

TEST_P(Alarms, tell_once_of_a_refused_commit) {
    begin();
    turn();
    answer_all();
    turn();
    contradict(Operation::commit, Outcome::aborted, 2);
    EXPECT_EQ(core.figures().heuristic_alarms, 1U);
}

TEST_P(Alarms, tell_once_of_a_step_on_hold_that_cannot_be_confirmed) {
    submit_saga_on_hold();
    answer_all();
    turn();
    contradict(Operation::commit, Outcome::aborted, 2);
    EXPECT_EQ(core.figures().heuristic_alarms, 1U);
}

TEST_P(Alarms, tell_of_a_step_on_hold_that_cannot_be_released) {
    submit_saga_on_hold();
    answer(Operation::prepare, CallResult::Unknown{"silent"});
    pass(11s);
    contradict(Operation::abort, Outcome::committed, 1);
    EXPECT_EQ(core.figures().heuristic_alarms, 1U);
}

INSTANTIATE_TEST_SUITE_P(AfterSilence, Alarms, ::testing::Values(0, 2));

} // namespace
} // namespace concordat::core
