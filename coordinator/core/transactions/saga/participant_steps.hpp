#pragma once

// Steps and undos that participants carry out. A participant keeps for ever what became of each
// run, so a leader that does not know asks again:
//
//   commit-one-phase ──▶ committed | aborted
//   prepare ──▶ commit | abort                       a step on hold
//   seal ──▶ committed | aborted                     it never happens, unless it has
//     └─ refused ──▶ commit-one-phase                which tells the outcome and the result

#include "coordinator/core/transactions/calls/branch_calls.hpp"
#include "coordinator/core/transactions/leader_context.hpp"
#include "coordinator/core/transactions/saga/step_result.hpp"

#include <string>

namespace concordat::core {

class ParticipantSteps : LeaderContext {
public:
    ParticipantSteps(const LeaderContext& context, BranchCalls& calls)
        : LeaderContext(context), calls_(calls) {}

    void fill(VolatileBranch& branch, ParticipantCall& call) const;
    [[nodiscard]] StepResult answered(VolatileBranch& branch, CallResult& result);

private:
    [[nodiscard]] StepResult step_answered(VolatileBranch& branch, CallResult& result);
    [[nodiscard]] StepResult hold_answered(const VolatileBranch& branch, CallResult& result) const;
    [[nodiscard]] StepResult confirmed_or_released(VolatileBranch& branch, CallResult& result);
    [[nodiscard]] StepResult seal_answered(VolatileBranch& branch, CallResult& result);
    [[nodiscard]] StepResult run_closed(VolatileBranch& branch, std::string reason, bool for_good);
    [[nodiscard]] StepResult ask_for_result(VolatileBranch& branch);

    BranchCalls& calls_;
};

} // namespace concordat::core
