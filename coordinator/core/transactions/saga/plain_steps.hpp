#pragma once

// Steps and undos that plain services carry out. A participant remembers what became of each call,
// and can be told that one must never happen. A plain service does neither, so the log does it:
//
//   its turn ──▶ StepBegun is committed ──▶ call ──▶ done, refused ──▶ StepEnded
//      ▲                                      │ └──▶ accepted ──▶ its hook, or a poll, says which
//      ├── taken back ◀── nothing was done ◀──┤
//      │                                      ▼ no answer
//      └── it did not happen ◀──── the same call again, a question, or a person
//
// The rules (docs/internals/plain-steps.md, model: tests/models/plain_steps.py):
//   1. Each call is announced. What is not announced was never called.
//   2. An answer is committed before anything rests on it.
//   3. A call that did nothing says nothing about the calls before it.
//   4. A no counts only when no call that was given up can arrive any more, or if the service
//      stores it under the key.
//   5. A saga is not aborted while its pivot may have happened.
//   6. In a restored group any call may have been made.
//   7. An answer counts only as far as it proves something (coordinator/calls/plain/answers.hpp).

#include "coordinator/core/random.hpp"
#include "coordinator/core/registry.hpp"
#include "coordinator/core/transactions/calls/branch_calls.hpp"
#include "coordinator/core/transactions/driver.hpp"
#include "coordinator/core/transactions/leader_context.hpp"
#include "coordinator/core/transactions/saga/step_result.hpp"

#include <expected>
#include <optional>
#include <string>

namespace concordat::core {

/// The saga waits for what becomes of it.
[[nodiscard]] inline bool is_wanted(const VolatileBranch& branch) noexcept {
    return branch.transaction->is_live() &&
           (branch.step == StepState::running || branch.step == StepState::undoing ||
            branch.step == StepState::closing);
}
/// A call may have had an effect, or will have one, and its outcome is not known.
[[nodiscard]] inline bool lacks_outcome(const PlainCalls& plain) noexcept {
    return plain.is_unanswered || plain.stage == CallStage::accepted;
}
/// No call of it has had an effect, and none is on its way.
[[nodiscard]] inline bool is_untouched(const VolatileBranch& branch) noexcept {
    return branch.plain->stage == CallStage::none && !branch.plain->is_announcing;
}

class PlainSteps : LeaderContext {
public:
    PlainSteps(const LeaderContext& context, BranchCalls& calls, const Registry& registry,
               CapabilitySource& secrets)
        : LeaderContext(context), calls_(calls), registry_(registry), secrets_(secrets) {}

    /// Why the step cannot be done or undone by the plain services that it names.
    [[nodiscard]] std::optional<Rejected> check(const BranchSpec& step,
                                                const Metadata& metadata) const;
    /// Before it is logged: the step says from now on who is a plain service.
    void mark(BranchSpec& step);
    /// The branch is one of a plain service.
    void attach(VolatileBranch& branch) const;
    /// What an earlier leader has announced. See StepBegun.
    void resume(VolatileBranch& branch, CallStage stage, WallTime first_at,
                const SharedBytes& poll_target);

    /// Unless that is under way: it is called, or somebody is asked what became of it.
    void advance(VolatileBranch& branch);
    [[nodiscard]] SendDecision gate_call(VolatileBranch& branch, bool is_logged);
    void fill(const VolatileBranch& branch, ParticipantCall& call) const;

    [[nodiscard]] StepResult answered(VolatileBranch& branch, CallResult& result);
    /// The error: why the answer cannot be taken.
    [[nodiscard]] std::expected<StepResult, std::string> answered(VolatileBranch& branch,
                                                                  const AnswerRequest& person);
    [[nodiscard]] StepResult hooked(VolatileBranch& branch, CallResult::Answer&& answer);
    /// Why nobody can know yet that a call will not take effect; empty: one can. No further call is
    /// made.
    [[nodiscard]] std::string wait_for_quiet(VolatileBranch& branch);
    /// A call whose answer is missing may have begun a job. No waiting time rules that out.
    [[nodiscard]] bool may_have_unknown_job(const VolatileBranch& branch) const;

    /// The step is closed without an answer, and its undo is to shut out what is on its way.
    void expect_late_call(VolatileBranch& action) const;

    /// Asks a person about a call whose outcome has been missing for too long. If that time is
    /// still to come, it is returned.
    [[nodiscard]] std::optional<Instant> watch(VolatileBranch& branch);
    void doubt(VolatileBranch& branch, std::string why);
    void end_doubt(VolatileBranch& branch);
    /// Whatever is on its way concerns nobody any more.
    void finish(VolatileBranch& branch);

    [[nodiscard]] std::size_t in_doubt() const noexcept { return in_doubt_; }
    void end_leadership() { in_doubt_ = 0; }

private:
    [[nodiscard]] const PlainService* service_of(const ParticipantName& name) const;
    /// From an announcement until its call has arrived, or never will.
    [[nodiscard]] Duration max_call_lifetime(const VolatileBranch& branch) const;
    [[nodiscard]] bool may_repeat(const VolatileBranch& branch) const;
    [[nodiscard]] SendDecision find_out(VolatileBranch& branch);
    [[nodiscard]] SendDecision announce(VolatileBranch& branch);
    [[nodiscard]] SendDecision send_announced(VolatileBranch& branch);
    void accepted(VolatileBranch& branch, CallResult::Done&& running);
    [[nodiscard]] StepResult call_answered(VolatileBranch& branch, CallResult& result);
    [[nodiscard]] StepResult question_answered(VolatileBranch& branch, CallResult& result);
    [[nodiscard]] StepResult refusal_heard(VolatileBranch& branch, std::string reason,
                                           bool was_sent);
    [[nodiscard]] Instant overdue_at(const VolatileBranch& branch) const;
    void set_doubt(VolatileBranch& branch, bool is_in_doubt, bool is_overdue);
    void nothing_was_done(VolatileBranch& branch);
    void log(VolatileBranch& branch, CallStage stage);

    BranchCalls& calls_;
    const Registry& registry_;
    CapabilitySource& secrets_;
    std::size_t in_doubt_ = 0;
};

} // namespace concordat::core
