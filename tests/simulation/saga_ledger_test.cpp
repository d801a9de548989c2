// The ledger excuses the documented edge cases of sagas, and nothing beside them. Seeds reach these
// cases rarely, so the histories are written out here.

#include "tests/simulation/saga_ledger.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

namespace concordat::simulation {
namespace {

using core::CallResult;
using core::Operation;
using core::Outcome;
using core::StepRun;

constexpr StepRun first_undo{0, true, 0};
constexpr StepRun second_step{1, false, 0};
constexpr StepRun second_undo{1, true, 0};
constexpr StepRun next_second_undo{1, true, 1};

auto violates(const std::string& invariant) {
    return testing::ThrowsMessage<Violation>(testing::StartsWith(invariant + ":"));
}

/// A saga with the steps a and b, in this order. Both have taken effect, and both have an undo.
class SagaLedgerTest : public testing::Test {
protected:
    void do_both_steps(bool b_uses_a) {
        const auto branch = [](const std::string& name, core::StepSet after, core::StepSet uses) {
            const auto payload = std::make_shared<const std::string>("5");
            const core::Step step{name, after, uses, false, core::Undo{{}, payload, {}}};
            return core::BranchSpec{
                core::ParticipantName{name}, payload, {}, std::make_shared<const core::Step>(step)};
        };
        begin_.xid = core::Xid{xid_};
        begin_.branches = {branch("a", 0, 0), branch("b", 1, b_uses_a ? 1 : 0)};
        if (!b_is_undone_by_.empty()) {
            core::Step step = *begin_.branches[1].step;
            step.undo.emplace().participant = b_is_undone_by_;
            begin_.branches[1].step = std::make_shared<const core::Step>(std::move(step));
        }
        ledger_.begun(begin_);
        ends({0, false, 0}, Outcome::committed);
        ends(second_step, Outcome::committed);
    }
    void abort_saga() { ledger_.decided(xid_, Outcome::aborted); }
    void ends(const StepRun& run, Outcome outcome) {
        ledger_.ended(xid_, core::number_of(run), outcome);
    }
    [[nodiscard]] core::CallKey key(const StepRun& run, Operation operation,
                                    std::uint32_t attempt = 1) const {
        return {core::Xid{xid_}, core::number_of(run), operation, attempt};
    }
    void ask(const core::CallKey& call) { ledger_.asked(1, call, timeline_.now()); }
    void hear(const core::CallKey& call, CallResult::Answer answer) {
        ledger_.heard(1, {call, std::move(answer)}, timeline_.now());
    }
    void wait(Milliseconds time) { timeline_.run_until(timeline_.now() + time); }

    const std::string xid_ = "t1";
    core::ParticipantName b_is_undone_by_;
    core::Begin begin_;
    Timeline timeline_{1};
    SagaLedger ledger_{timeline_};
};

/// The undo of b is refused, and a is undone. The log never learns that b is settled.
class LostSettlement : public SagaLedgerTest {
protected:
    void refuse_undo() {
        do_both_steps(true);
        abort_saga();
        ends(second_undo, Outcome::aborted);
    }
};

TEST_F(LostSettlement, does_not_count) {
    refuse_undo();
    ledger_.settling(xid_, "b", false);
    ends(next_second_undo, Outcome::aborted);
    hear(key(next_second_undo, Operation::seal), CallResult::Decided{Outcome::aborted, {}});
    ends(first_undo, Outcome::committed);
    EXPECT_THAT([&] { ledger_.ending(xid_); }, violates("S3"));
}

/// The undo of a is called while b is still in effect.
class OvertakingUndo : public SagaLedgerTest {
protected:
    void call_first_undo() {
        core::ParticipantCall call;
        call.key = key(first_undo, Operation::commit_one_phase);
        call.target = std::make_shared<const core::ParticipantDefinition>();
        call.payload = std::make_shared<const std::string>("5");
        ledger_.calling(call);
    }
    /// The step's call fails once. The leader seals the step instead, and hears one answer.
    void fail_and_answer(std::uint32_t answered_attempt) {
        do_both_steps(false);
        ask(key(second_step, Operation::commit_one_phase, 1));
        hear(key(second_step, Operation::commit_one_phase, 1), CallResult::Unknown{});
        ask(key(second_step, Operation::commit_one_phase, 2));
        abort_saga();
        ask(key(second_step, Operation::seal, 3));
        const auto operation =
            answered_attempt == 3 ? Operation::seal : Operation::commit_one_phase;
        hear(key(second_step, operation, answered_attempt),
             CallResult::Decided{Outcome::committed, {}});
        wait(silence_holds_up);
    }
    /// The leader hears that b is done, but its call for the result may be parked.
    void learn_and_wait() {
        do_both_steps(false);
        ask(key(second_step, Operation::learn));
        hear(key(second_step, Operation::learn), CallResult::Decided{Outcome::committed, {}});
        wait(silence_holds_up);
    }
    /// The saga begins at a restored group, which still awaits this service.
    void begin_without(const std::string& service) {
        core::PutParticipant put{core::ParticipantName{service}, {}};
        put.definition.awaited = true;
        core::ReplicatedState state({});
        state.apply(core::LogIndex{1}, put);
        ledger_.restored(state);
        do_both_steps(false);
    }
    /// A restored group awaits the service of b, which registers after this time and then answers.
    void restore_and_register_after(Milliseconds time) {
        do_both_steps(false);
        core::PutParticipant put{core::ParticipantName{"b"}, {}};
        put.definition.awaited = true;
        core::ReplicatedState state({});
        state.apply(core::LogIndex{1}, put);
        state.apply(core::LogIndex{2}, begin_);
        ledger_.restored(state);
        abort_saga();
        wait(time);
        put.definition.awaited = false;
        ledger_.registered(put);
        wait(silence_holds_up - time);
        hear(key(second_step, Operation::seal), CallResult::Decided{Outcome::committed, {}});
    }
};

TEST_F(OvertakingUndo, is_excused_after_an_answer_that_the_leader_drops) {
    fail_and_answer(2);
    EXPECT_NO_THROW(call_first_undo());
}

TEST_F(OvertakingUndo, is_reported_after_an_answer_to_the_latest_call) {
    fail_and_answer(3);
    EXPECT_THAT([&] { call_first_undo(); }, violates("S4"));
}

TEST_F(OvertakingUndo, is_excused_if_a_call_was_parked_before_the_decision) {
    ledger_.expect_parked_calls();
    learn_and_wait();
    abort_saga();
    EXPECT_NO_THROW(call_first_undo());
}

TEST_F(OvertakingUndo, is_reported_if_no_call_can_be_parked) {
    learn_and_wait();
    abort_saga();
    EXPECT_THAT([&] { call_first_undo(); }, violates("S4"));
}

TEST_F(OvertakingUndo, is_reported_if_the_log_has_the_later_step) {
    ledger_.expect_parked_calls();
    learn_and_wait();
    ledger_.step_ended({.xid = core::Xid{xid_}, .step = 1, .how = core::StepEnd::done});
    abort_saga();
    EXPECT_THAT([&] { call_first_undo(); }, violates("S4"));
}

TEST_F(OvertakingUndo, is_excused_after_a_late_registration) {
    restore_and_register_after(silence_holds_up);
    EXPECT_NO_THROW(call_first_undo());
}

TEST_F(OvertakingUndo, is_excused_in_a_new_saga_once_its_service_has_been_awaited_for_long) {
    begin_without("b");
    abort_saga();
    EXPECT_THAT([&] { call_first_undo(); }, violates("S4"));
    wait(silence_holds_up);
    EXPECT_NO_THROW(call_first_undo());
}

TEST_F(OvertakingUndo, is_reported_if_the_service_has_registered_long_before_the_abort) {
    begin_without("b");
    wait(silence_holds_up);
    ledger_.registered({core::ParticipantName{"b"}, {}});
    wait(silence_holds_up);
    abort_saga();
    EXPECT_THAT([&] { call_first_undo(); }, violates("S4"));
}

TEST_F(OvertakingUndo, is_excused_once_the_later_undo_has_awaited_its_service_for_long) {
    b_is_undone_by_ = core::ParticipantName{"c"};
    begin_without("c");
    wait(silence_holds_up);
    abort_saga();
    EXPECT_THAT([&] { call_first_undo(); }, violates("S4"));
    wait(silence_holds_up);
    EXPECT_NO_THROW(call_first_undo());
}

TEST_F(OvertakingUndo, is_reported_if_the_service_of_the_later_undo_registers_promptly) {
    b_is_undone_by_ = core::ParticipantName{"c"};
    begin_without("c");
    abort_saga();
    wait(10);
    ledger_.registered({b_is_undone_by_, {}});
    wait(silence_holds_up);
    EXPECT_THAT([&] { call_first_undo(); }, violates("S4"));
}

TEST_F(OvertakingUndo, is_reported_while_a_service_of_other_sagas_is_awaited) {
    begin_without("c");
    abort_saga();
    wait(silence_holds_up);
    EXPECT_THAT([&] { call_first_undo(); }, violates("S4"));
}

TEST_F(OvertakingUndo, is_reported_after_a_prompt_registration) {
    restore_and_register_after(10);
    EXPECT_THAT([&] { call_first_undo(); }, violates("S4"));
}

} // namespace
} // namespace concordat::simulation
