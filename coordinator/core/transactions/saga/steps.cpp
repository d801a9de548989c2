#include "coordinator/core/transactions/saga/steps.hpp"

namespace concordat::core {
namespace {

/// It may have been done or not.
void note_settled(const VolatileTransaction& transaction, StepSet step, SagaProgress& now) {
    if (!transaction.decision) {
        now.settled |= step;
        return;
    }
    now.done |= step;
    now.closed |= transaction.decision == Outcome::aborted ? step : 0;
}

} // namespace

std::optional<std::uint16_t> find_step(const VolatileTransaction& transaction,
                                       std::string_view name) {
    for (const VolatileBranch& branch : transaction.branches) {
        if (transaction.saga && branch.spec.step && branch.spec.step->name == name) {
            return step_of(branch);
        }
    }
    return std::nullopt;
}

std::uint64_t name_of_call(const PlainCalls& calls) {
    const Duration times = std::max(calls.announced_at, calls.open_since).time_since_epoch() +
                           calls.no_late_call_after.time_since_epoch();
    return static_cast<std::uint64_t>(times / std::chrono::microseconds{1}) +
           static_cast<std::uint64_t>(calls.stage);
}

bool has_sealing_undo(VolatileTransaction& transaction, std::size_t step) {
    const VolatileBranch& undo = undo_of(transaction, step);
    return undo.plain && undo.plain->function->seals &&
           undo.spec.participant == action_of(transaction, step).spec.participant;
}

bool needs_no_answer(VolatileTransaction& transaction, std::size_t step) {
    const Step& spec = *action_of(transaction, step).spec.step;
    return !spec.pivot && (!spec.undo || has_sealing_undo(transaction, step));
}

SagaProgress progress_of(const VolatileTransaction& transaction) {
    SagaProgress now;
    for (const VolatileBranch& branch : transaction.branches) {
        const StepSet step = step_bit(step_of(branch));
        switch (branch.step) {
        case StepState::done:
        case StepState::confirmed:
            now.done |= step;
            break;
        case StepState::held:
        case StepState::confirming:
            now.done |= step;
            now.held |= step;
            break;
        case StepState::settled:
            note_settled(transaction, step, now);
            break;
        case StepState::refused:
            // Others may have come after a step that is undone.
            now.done |= branch.refusal == RefusalKind::undone ? step : 0;
            now.closed |= step;
            break;
        case StepState::closed:
            now.done |= step & transaction.saga->may_be_undone; // others may have come after it
            now.closed |= step;
            break;
        case StepState::undone:
            now.closed |= step;
            break;
        default:
            break;
        }
        if (undoes(branch) &&
            (branch.step == StepState::waiting || branch.step == StepState::undoing)) {
            now.owes_undo |= step & transaction.saga->sealed_by_undo;
        }
    }
    return now;
}

bool waits_as_planned(const VolatileTransaction& transaction, Instant now) {
    if (!transaction.saga) {
        return false;
    }
    bool waits = false;
    for (const VolatileBranch& branch : transaction.branches) {
        const bool is_delayed = branch.step == StepState::waiting && now < branch.since;
        const bool is_accepted = branch.step == StepState::running && branch.plain &&
                                 branch.plain->stage == CallStage::accepted &&
                                 now < transaction.deadline;
        if (!is_accepted && is_awaited(branch)) {
            return false;
        }
        waits |= is_delayed || is_accepted;
    }
    return waits;
}

const VolatileBranch* paused_step_beside(const VolatileBranch& hold) {
    const VolatileTransaction& transaction = *hold.transaction;
    if (hold.step != StepState::reserving || transaction.begin.joined) {
        return nullptr;
    }
    for (const VolatileBranch& other : transaction.branches) {
        if (other.lane->is_paused && !undoes(other) &&
            (transaction.saga->plan.open(progress_of(transaction)) & step_bit(step_of(other))) !=
                0) {
            return &other;
        }
    }
    return nullptr;
}

void add_payload(const VolatileBranch& branch, ParticipantCall& call) {
    VolatileTransaction& transaction = *branch.transaction;
    const VolatileBranch& action = action_of(transaction, step_of(branch));
    const Step& step = *action.spec.step;
    const std::vector<SharedBytes>& results = transaction.saga->results;
    call.payload = action.spec.payload;
    if (undoes(branch)) {
        if (step.undo && step.undo->payload) {
            call.payload = step.undo->payload;
        }
        call.input = UndoInput{step.name, number_of({step_of(branch), false, action.run}),
                               results[step_of(branch)]};
    } else if (step.uses != 0) {
        StepInput& input = call.input.emplace<StepInput>();
        for (std::size_t i = 0; i < results.size(); ++i) {
            if ((step.uses & step_bit(i)) != 0) {
                input.results.emplace_back(action_of(transaction, i).spec.step->name, results[i]);
            }
        }
    }
}

} // namespace concordat::core
