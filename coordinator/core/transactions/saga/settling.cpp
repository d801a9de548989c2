// What a person has seen to, because the software cannot end it.

#include "coordinator/core/transactions/saga/driver.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"
#include "coordinator/core/transactions/saga/view.hpp"
#include "coordinator/core/transactions/views.hpp"

#include <utility>

namespace concordat::core {
namespace {

/// The step's participant, or that of its undo, is called or would be called again.
VolatileBranch* awaited_branch(VolatileTransaction& transaction, std::uint16_t step) {
    VolatileBranch& action = action_of(transaction, step);
    VolatileBranch& undo = undo_of(transaction, step);
    switch (action.step) {
    case StepState::running:
    case StepState::reserving:
    case StepState::confirming:
    case StepState::closing:
        return &action;
    default:
        return undo.step == StepState::undoing ? &undo : nullptr;
    }
}

} // namespace

std::optional<std::string> SagaDriver::settle(VolatileTransaction& transaction, std::uint16_t step,
                                              SettleRequest&& request) {
    const VolatileBranch& undo = undo_of(transaction, step);
    const VolatileBranch& action = action_of(transaction, step);
    if (undo.step == StepState::settled || action.step == StepState::settled) {
        return std::nullopt; // by the same request, or another person
    }
    VolatileBranch* branch = awaited_branch(transaction, step);
    if (branch == nullptr) {
        return "the step \"" + request.step + "\" is " +
               std::string(
                   name_of(phase_of(undo.step == StepState::waiting ? action.step : undo.step))) +
               ", and nothing is tried now that could be settled";
    }
    if (((transaction.saga->needs_help | transaction.saga->in_doubt) & step_bit(step)) == 0 &&
        !request.force) {
        return "the participant has not refused the step \"" + request.step +
               "\"; force settles it all the same";
    }
    if (branch->plain && !request.force) {
        if (branch->plain->stage == CallStage::accepted) {
            return "the service works on the step \"" + request.step +
                   "\"; wait for its outcome, or answer for it";
        }
        if (std::string why = plain_.wait_for_quiet(*branch); !why.empty()) {
            return why;
        }
        if (plain_.may_have_unknown_job(*branch)) {
            return "a job for the step \"" + request.step +
                   "\" may still run at the service; wait for its outcome, or use force if the "
                   "service's records show none";
        }
    }
    transaction.saga->settling[branch->branch] = {std::move(request.who), std::move(request.why)};
    if (branch->plain) {
        plain_.finish(*branch);
        wait_for_log(transaction);
        settled(*branch);
    } else if (request.force) {
        calls_.stop(*branch);
        branch->in_flight = false;
        settled(*branch);
    } else {
        // Else what was done by hand might happen by itself as well.
        calls_.start(*branch, Operation::seal);
    }
    return std::nullopt;
}

std::optional<std::string> SagaDriver::answer(VolatileBranch& branch, AnswerRequest&& request) {
    const std::string what =
        std::string(request.undo ? "the undo of " : "") + "the step \"" + request.step + "\"";
    if (!branch.plain) {
        return "no plain service carries out " + what;
    }
    if (request.is_done && (branch.step == StepState::done || branch.step == StepState::undone)) {
        const SharedBytes& known = branch.transaction->saga->results[step_of(branch)];
        if (!request.undo && request.result && known && *request.result != *known) {
            return what + " is done already, with a result that cannot be changed";
        }
        return std::nullopt; // by the same request, or another person
    }
    const std::string description = std::string(request.undo ? "undo " : "") +
                                    (request.is_done ? "done: " : "not done: ") + request.why;
    if (request.call && !request.is_done && *request.call != name_of_call(*branch.plain)) {
        return what + ": the answer names another call than the latest one; look again";
    }
    auto finding = plain_.answered(branch, request);
    if (!finding) {
        return what + ": " + finding.error();
    }
    live_.note(*branch.transaction, EventKind::step_answered, &branch, description);
    registry_.audit(std::move(request.who), "answer", request.xid.value(),
                    request.step + ": " + description);
    found(branch, std::move(*finding));
    return std::nullopt;
}

void SagaDriver::settled(VolatileBranch& branch) {
    VolatileTransaction& transaction = *branch.transaction;
    Saga& saga = *transaction.saga;
    clear_attention(branch);
    move_to(branch, StepState::settled);
    branch.last_error.clear();
    const std::string& name = action_of(transaction, step_of(branch)).spec.step->name;
    std::string why;
    if (const auto by = saga.settling.find(branch.branch); by != saga.settling.end()) {
        transaction.earlier_uses.note_proof(); // the operator has taken this step back
        why = by->second.why;
        registry_.audit(std::move(by->second.who), "settle", transaction.xid.value(),
                        name + ": " + why);
        saga.settling.erase(by);
    }
    live_.note(transaction, EventKind::step_settled, &branch, why);
    ++figures_.steps[static_cast<std::size_t>(StepEnd::settled)];
    if (transaction.decision) {
        log_settled(branch);
    } else {
        abort(transaction, DecisionReason::operator_aborted, std::move(why));
    }
    advance(transaction);
}

/// The settlement follows the decision. It also follows the notes that are held back, because the
/// log keeps only the last word on a step.
void SagaDriver::log_settled(const VolatileBranch& branch) {
    log_all_notes(*branch.transaction);
    turn_.propose(StepEnded{branch.transaction->xid, step_of(branch), StepEnd::settled,
                            undoes(branch), branch.run, nullptr, turn_.wall(), false,
                            branch.transaction->earlier_uses.evidence()});
}

} // namespace concordat::core
