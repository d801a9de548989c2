// How often the leader repeats the calls of a plain service.

#include "tests/unit/core/one_node.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

class PlainPauses : public OneNode {
protected:
    PlainPauses() : OneNode(options()) {
        PlainService service;
        service.action.remembers = 100h;
        service.action.lingers = 1min;
        ParticipantDefinition definition{"http://p", "", 10s, 64};
        definition.plain = std::make_shared<const PlainService>(service);
        core.request(next_token(), PutParticipantRequest{ParticipantName{"p"}, definition, "test"});
        turn();
    }
    static CoordinatorOptions options() {
        static constexpr PlainReading reading{
            [](const PlainFunction&, const std::string&, const Metadata&) { return std::string(); },
            nullptr,
            nullptr,
            nullptr,
            nullptr,
            [](PlainService wanted, const PlainService*) { return wanted; }};
        CoordinatorOptions options = defaults();
        options.plain_reading = &reading;
        return options;
    }

    /// A pivot is repeated for as long as it takes.
    void begin_saga(Duration timeout = 30s) {
        BeginRequest request;
        request.protocol = Protocol::saga;
        request.timeout = timeout;
        request.branches.push_back(
            {ParticipantName{"p"}, std::make_shared<const std::string>("1"), std::nullopt,
             std::make_shared<const Step>(Step{.name = "p", .pivot = true})});
        core.request(next_token(), std::move(request));
        turn();
    }
    void answer_calls(const CallResult::Answer& answer, bool has_response = true) {
        for (const ParticipantCall& call : std::exchange(calls, {})) {
            core.call_result({call.key, answer, true, has_response});
        }
        turn();
    }
    void pass(Duration time) {
        now += time;
        core.advance(now, {});
        turn();
    }
    /// Gives `answer` to every call.
    std::size_t calls_within(Duration time, const CallResult::Answer& answer) {
        std::size_t count = 0;
        for (const Instant end = now + time; now < end; pass(50ms)) {
            count += calls.size();
            answer_calls(answer);
        }
        return count;
    }
};

TEST_F(PlainPauses, a_retry_after_of_zero_does_not_shorten_the_back_off) {
    begin_saga();
    const std::size_t count = calls_within(5s, CallResult::Later{0s, "busy"});
    EXPECT_GE(count, 3U);
    EXPECT_LE(count, 15U);
}

TEST_F(PlainPauses, retry_after_counts_also_when_the_effect_is_unknown) {
    begin_saga();
    EXPECT_EQ(calls_within(10s, CallResult::Unknown{"status 409", 4s}), 3U);
}

TEST_F(PlainPauses, pauses_grow_to_five_minutes) {
    begin_saga();
    (void)calls_within(10min, CallResult::Unknown{"status 500"});
    const std::size_t count = calls_within(20min, CallResult::Unknown{"status 500"});
    EXPECT_GE(count, 4U);
    EXPECT_LE(count, 8U);
}

TEST_F(PlainPauses, pauses_shrink_again_before_the_deadline) {
    begin_saga(10min);
    (void)calls_within(10min - 20s, CallResult::Unknown{"status 425"});
    EXPECT_GE(calls_within(20s, CallResult::Unknown{"status 425"}), 3U);
}

TEST_F(PlainPauses, answers_to_other_sagas_end_a_pause_only_once) {
    begin_saga();
    (void)calls_within(10min, CallResult::Unknown{"status 500"});
    answer_calls(CallResult::Unknown{"status 500"});
    std::size_t repetitions = 0;
    for (int round = 0; round < 10; ++round) {
        begin_saga();
        answer_calls(CallResult::Decided{Outcome::committed, {}});
        repetitions += calls.size();
        answer_calls(CallResult::Unknown{"status 500"});
        pass(200ms);
    }
    EXPECT_EQ(repetitions, 1U);
}

TEST_F(PlainPauses, few_repetitions_are_in_flight_after_time_outs_and_new_calls_pass_them) {
    for (int i = 0; i < 40; ++i) {
        begin_saga();
    }
    ASSERT_EQ(calls.size(), 40U);
    answer_calls(CallResult::Unknown{"time-out"}, false);
    pass(1s);
    EXPECT_EQ(calls.size(), 4U);
    begin_saga();
    EXPECT_EQ(calls.size(), 5U);
}

} // namespace
} // namespace concordat::core
