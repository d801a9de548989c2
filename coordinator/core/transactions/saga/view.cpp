#include "coordinator/core/transactions/saga/view.hpp"

#include "coordinator/core/transactions/saga/records.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

namespace concordat::core {
namespace {

/// Of a step, as far as the log tells.
BranchPhase phase_of(const StepRecord& step, bool hold, TransactionState state) {
    if (hold && (step.how || state == TransactionState::aborting)) {
        return state == TransactionState::committing  ? BranchPhase::committing
               : state == TransactionState::committed ? BranchPhase::committed
                                                      : BranchPhase::aborting;
    }
    const bool aborts = state == TransactionState::aborting || state == TransactionState::aborted;
    if (step.how == StepEnd::done && aborts && step.undo_call != CallStage::none) {
        return BranchPhase::undoing;
    }
    if (!step.how && step.call != CallStage::none && !is_finished(state)) {
        return aborts ? BranchPhase::aborting : BranchPhase::running;
    }
    if (!step.how) {
        return aborts                                 ? BranchPhase::aborted
               : state == TransactionState::committed ? BranchPhase::refused
                                                      : BranchPhase::enlisted;
    }
    switch (*step.how) {
    case StepEnd::undone:
        return BranchPhase::undone;
    case StepEnd::settled:
        return BranchPhase::settled;
    case StepEnd::refused:
        return BranchPhase::refused;
    case StepEnd::done:
        break;
    }
    return BranchPhase::done;
}

} // namespace

BranchPhase phase_of(StepState step) noexcept {
    switch (step) {
    case StepState::waiting:
        return BranchPhase::enlisted;
    case StepState::running:
        return BranchPhase::running;
    case StepState::reserving:
        return BranchPhase::preparing;
    case StepState::held:
        return BranchPhase::prepared;
    case StepState::done:
        return BranchPhase::done;
    case StepState::refused:
        return BranchPhase::refused;
    case StepState::closing:
        return BranchPhase::aborting;
    case StepState::closed:
        return BranchPhase::aborted;
    case StepState::confirming:
        return BranchPhase::committing;
    case StepState::confirmed:
        return BranchPhase::committed;
    case StepState::undoing:
        return BranchPhase::undoing;
    case StepState::undone:
        return BranchPhase::undone;
    case StepState::settled:
        return BranchPhase::settled;
    }
    return BranchPhase::enlisted;
}

void show_steps(TransactionView& view, const TransactionRecord& record,
                const VolatileTransaction* known) {
    const std::optional<RefusedStep> refused = refused_step(record);
    for (std::size_t i = 0; i < view.branches.size(); ++i) {
        const BranchSpec& spec = record.begin.branches[i];
        BranchView& branch = view.branches[i];
        branch.participant = spec.participant;
        branch.step = spec.step->name;
        branch.joined = spec.step->joined;
        branch.result = visible_result(record, i);
        if (const StepRecord& step = record.steps[i]; step.how == StepEnd::refused && step.result) {
            branch.last_error = *step.result;
        }
        branch.phase = phase_of(record.steps[i], spec.step->hold, record.state);
        if (refused && refused->step == i) {
            branch.phase = BranchPhase::refused;
            branch.last_error = refused->why;
        }
        if (known != nullptr && known->saga) {
            const VolatileBranch& action = known->branches[2 * i];
            const VolatileBranch& undo = known->branches[2 * i + 1];
            const bool shows_action =
                undo.step == StepState::waiting ||
                (undo.step == StepState::undone && action.step == StepState::refused);
            const VolatileBranch& shown = shows_action ? action : undo;
            branch.phase = phase_of(shown.step);
            branch.is_delayed =
                action.step == StepState::waiting && (known->saga->delayed & step_bit(i)) != 0;
            const OpenPart* part = known->saga->open_part(i);
            branch.is_open = part != nullptr && part->count == 0 && !known->decision;
            branch.waits_for_room = waits_for_room(action);
            branch.attempts = shown.tries;
            branch.last_error = shown.last_error;
            if (!spec.step->hold || known->decision != Outcome::aborted) {
                branch.result = known->saga->results[i];
            }
            if ((known->saga->in_doubt & step_bit(i)) != 0) {
                branch.phase = BranchPhase::in_doubt;
                branch.is_undo = &shown == &undo;
                if (shown.plain) {
                    branch.call = name_of_call(*shown.plain);
                }
            }
            branch.needs_help =
                ((known->saga->needs_help | known->saga->in_doubt) & step_bit(i)) != 0;
            view.needs_attention |= branch.needs_help && known->is_live();
        }
    }
}

} // namespace concordat::core
