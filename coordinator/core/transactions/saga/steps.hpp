#pragma once

// A saga has two branches for each step: one that does it and, right behind, one that undoes it.

#include "coordinator/core/assert.hpp"
#include "coordinator/core/replicated_state.hpp"
#include "coordinator/core/transactions/saga/plan.hpp"
#include "coordinator/core/transactions/volatile_transaction.hpp"

namespace concordat::core {

[[nodiscard]] inline std::uint16_t step_of(const VolatileBranch& branch) noexcept {
    return branch.branch.value() / 2;
}
[[nodiscard]] inline bool undoes(const VolatileBranch& branch) noexcept {
    return branch.branch.value() % 2 != 0;
}
[[nodiscard]] inline VolatileBranch& action_of(VolatileTransaction& transaction, std::size_t step) {
    return transaction.branches[2 * step];
}
[[nodiscard]] inline VolatileBranch& undo_of(VolatileTransaction& transaction, std::size_t step) {
    return transaction.branches[2 * step + 1];
}

/// Every change of a step's state that an answer, a person or the plan causes.
inline void move_to(VolatileBranch& branch, StepState state) {
    CONCORDAT_ASSERT(may_follow(branch.step, state));
    branch.step = state;
}
/// The state in which the log, or a saved state, leaves the step to this leader.
inline void resume_at(VolatileBranch& branch, StepState state) noexcept {
    branch.step = state;
}

[[nodiscard]] inline bool is_being_settled(const VolatileBranch& branch) {
    return branch.transaction->saga->settling.contains(branch.branch);
}
/// It was undecided in the state from which the group was restored.
[[nodiscard]] inline bool is_of_lost_group(const VolatileTransaction& transaction,
                                           const ReplicatedState& state) {
    return transaction.begun && state.find(transaction.xid)->begun_index == in_lost_group;
}
/// A lost group may have worked on this xid, whether or not it has committed.
[[nodiscard]] inline bool may_have_lost_use(const VolatileTransaction& transaction,
                                            const ReplicatedState& state, WallTime now) {
    return state.may_lack_history(now) || is_of_lost_group(transaction, state);
}

[[nodiscard]] inline const ParticipantName& who_undoes(const BranchSpec& step) noexcept {
    const std::optional<Undo>& undo = step.step->undo;
    return undo && !undo->participant.empty() ? undo->participant : step.participant;
}

/// Nothing as well when it is no saga.
[[nodiscard]] std::optional<std::uint16_t> find_step(const VolatileTransaction& transaction,
                                                     std::string_view name);

/// So many runs more are begun after a conflict with another transaction, before the decision.
inline constexpr std::uint16_t conflict_runs = 3;
/// The next run may get through.
[[nodiscard]] inline bool may_pass(RefusalKind refusal, int next_run) noexcept {
    return refusal == RefusalKind::conflict && next_run <= conflict_runs;
}

/// See BranchView::call. It changes with each call, when that fails or is accepted, and with the
/// leader. The run would not do, because one run has many calls.
[[nodiscard]] std::uint64_t name_of_call(const PlainCalls& calls);
/// See PlainFunction::seals. Only the step's own service can promise that.
[[nodiscard]] bool has_sealing_undo(VolatileTransaction& transaction, std::size_t step);
/// An abort does the same whether the step, one of a plain service, has happened or not.
[[nodiscard]] bool needs_no_answer(VolatileTransaction& transaction, std::size_t step);

[[nodiscard]] SagaProgress progress_of(const VolatileTransaction& transaction);
/// A saga that waits for nothing but delays and, before its deadline, hooks.
[[nodiscard]] bool waits_as_planned(const VolatileTransaction& transaction, Instant now);
/// A step on hold would keep its locks for as long as the decision waits for a paused participant.
/// Returns that participant's step, or null.
[[nodiscard]] const VolatileBranch* paused_step_beside(const VolatileBranch& hold);
/// The client's payload, and the results that belong to it.
void add_payload(const VolatileBranch& branch, ParticipantCall& call);

} // namespace concordat::core
