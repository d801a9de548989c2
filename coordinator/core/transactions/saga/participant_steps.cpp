#include "coordinator/core/transactions/saga/participant_steps.hpp"

#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

StepResult no_answer() {
    return {.kind = StepResult::Kind::no_answer};
}

StepResult refusal_of(std::string&& reason) {
    return {.kind = StepResult::Kind::refused, .reason = std::move(reason)};
}

/// A step took effect, or an undo did.
StepResult effect_of(const VolatileBranch& branch, CallResult::Decided& decided) {
    if (!decided.result && !undoes(branch)) {
        return {.kind = StepResult::Kind::unusable_result,
                .reason = std::move(decided.result.error())};
    }
    return {.kind = StepResult::Kind::done,
            .result = decided.result ? std::move(*decided.result) : nullptr};
}

/// A participant forgets the result of a step that is undone. The log may lack that result too,
/// after a restore, a change of leader or the expiry of the xid. The calls that have used it can
/// then not be repeated with the same payload.
bool has_lost_input(const VolatileBranch& branch, const SagaProgress& now) {
    const Saga& saga = *branch.transaction->saga;
    bool lacks_result = false;
    for (std::size_t step = 0; step < saga.results.size(); ++step) {
        lacks_result |= (branch.spec.step->uses & step_bit(step)) != 0 && !saga.results[step];
    }
    return lacks_result && (saga.plan.before(step_of(branch)) & now.done & now.closed) != 0;
}

/// An undo begins only when the steps that have used its step's result are undone or settled
/// (SagaPlan::to_undo). A settled step proves nothing, because a settlement does not wait for them.
/// Nor does a step in `may_be_undone`, which may have been settled instead.
bool uses_undone_step(const VolatileBranch& branch, const SagaProgress& now) {
    StepSet undone = now.done & now.closed & ~branch.transaction->saga->may_be_undone;
    for (const VolatileBranch& other : branch.transaction->branches) {
        undone &= ~(other.step == StepState::settled ? step_bit(step_of(other)) : 0);
    }
    return (branch.spec.step->uses & undone) != 0;
}

} // namespace

void ParticipantSteps::fill(VolatileBranch& branch, ParticipantCall& call) const {
    if (branch.operation == Operation::prepare) {
        add_payload(branch, call);
        call.capability = branch.transaction->begin.capability;
        call.joined = branch.spec.step->joined != nullptr;
        // Only the coordinators know its outcome: the others may be done, and the saga fails. A
        // peer without an address leaves it to them, also in a group that was restored.
        const StepRun nobody{step_of(branch), true, last_run};
        call.peers.push_back({number_of(nobody), branch.spec.participant, {}});
    } else if (branch.operation == Operation::commit_one_phase) {
        add_payload(branch, call);
        VolatileTransaction& transaction = *branch.transaction;
        const BranchSpec& step = action_of(transaction, step_of(branch)).spec;
        if (undoes(branch) && call.database != DatabaseId{} && call.database == step.database &&
            !state_.registry().losses().is_repaired(step.participant, transaction.begin,
                                                    BranchNumber{step_of(branch)})) {
            std::get<UndoInput>(call.input).step_age =
                std::max<Duration>(turn_.wall() - transaction.begin.created_at, Duration::zero());
        }
    } else if (branch.operation == Operation::seal) {
        call.reason = is_being_settled(branch) ? vocabulary::settled_mark : "";
    }
}

StepResult ParticipantSteps::answered(VolatileBranch& branch, CallResult& result) {
    switch (branch.operation) {
    case Operation::commit_one_phase:
        return step_answered(branch, result);
    case Operation::seal:
        return seal_answered(branch, result);
    case Operation::prepare:
        return hold_answered(branch, result);
    case Operation::commit:
    case Operation::abort:
        return confirmed_or_released(branch, result);
    case Operation::pre_commit:
    case Operation::learn:
        break; // no step is called so
    }
    return {};
}

StepResult ParticipantSteps::step_answered(VolatileBranch& branch, CallResult& result) {
    // The call may stand in for a seal. Then a refusal must not begin another run.
    const bool seals = branch.step == StepState::closing || is_being_settled(branch);
    const auto refused = [&](std::string& reason) {
        return seals ? run_closed(branch, std::move(reason), false) : refusal_of(std::move(reason));
    };
    if (auto* decided = std::get_if<CallResult::Decided>(&result.answer)) {
        if (seals) {
            return seal_answered(branch, result);
        }
        return decided->outcome == Outcome::committed ? effect_of(branch, *decided)
                                                      : refusal_of(std::move(decided->reason));
    }
    if (auto* vote = std::get_if<CallResult::Voted>(&result.answer)) {
        return vote->vote == Vote::no ? refused(vote->reason)
                                      : StepResult{.kind = StepResult::Kind::done};
    }
    auto* refusal = std::get_if<CallResult::Refused>(&result.answer);
    if (refusal == nullptr) {
        return no_answer();
    }
    if (refusal->outcome != Outcome::committed) {
        return refused(refusal->reason);
    }
    // Something else was done under this name. It stays so, whatever is answered here.
    live_.note(*branch.transaction, EventKind::alarm, &branch, std::move(refusal->reason));
    ++figures_.heuristic_alarms;
    return {.kind = StepResult::Kind::done};
}

// --------------------------------------------------------------------------------- steps on hold

StepResult ParticipantSteps::hold_answered(const VolatileBranch& branch, CallResult& result) const {
    auto* vote = std::get_if<CallResult::Voted>(&result.answer);
    auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    auto* refusal = std::get_if<CallResult::Refused>(&result.answer);
    const bool is_held = (vote != nullptr && vote->vote != Vote::no) ||
                         (decided != nullptr && decided->outcome == Outcome::committed) ||
                         // It uses a result that a person has spelled otherwise.
                         (refusal != nullptr && refusal->outcome == Outcome::committed &&
                          is_of_lost_group(*branch.transaction, state_));
    if (is_held) { // one that is committed already was so by a group that is lost
        return {.kind = StepResult::Kind::held, .result = vote != nullptr ? vote->result : nullptr};
    }
    if (vote == nullptr && decided == nullptr && refusal == nullptr) {
        return no_answer();
    }
    return refusal_of(std::move(vote != nullptr      ? vote->reason
                                : decided != nullptr ? decided->reason
                                                     : refusal->reason));
}

/// After the decision.
StepResult ParticipantSteps::confirmed_or_released(VolatileBranch& branch, CallResult& result) {
    VolatileTransaction& transaction = *branch.transaction;
    const auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    const auto* refusal = std::get_if<CallResult::Refused>(&result.answer);
    const bool has_other_outcome =
        refusal != nullptr || (decided != nullptr && decided->outcome != transaction.outcome());
    if (has_other_outcome && !std::exchange(branch.has_other_outcome, true)) {
        ++figures_.heuristic_alarms;
        live_.note(transaction, EventKind::alarm, &branch,
                   refusal != nullptr ? refusal->reason : "the participant has another outcome");
    }
    const bool is_over = std::holds_alternative<CallResult::Done>(result.answer) ||
                         (decided != nullptr && !has_other_outcome);
    if (!is_over && (branch.operation == Operation::commit || !has_other_outcome)) {
        calls_.again_later(branch, result); // the decision stands, and somebody must mend it
        return {};
    }
    return {.kind = StepResult::Kind::acknowledged};
}

// --------------------------------------------------------------------------------------- sealing

StepResult ParticipantSteps::seal_answered(VolatileBranch& branch, CallResult& result) {
    if (std::holds_alternative<CallResult::Refused>(result.answer)) {
        // It is prepared for another transaction of this xid. Or it is reserved and not confirmed
        // yet. The step's own call tells the two apart.
        return branch.spec.step && branch.spec.step->hold ? run_closed(branch, {}, true)
                                                          : ask_for_result(branch);
    }
    auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    if (decided == nullptr) {
        return no_answer();
    }
    if (decided->outcome == Outcome::committed) {
        return effect_of(branch, *decided);
    }
    if (decided->kind == RefusalKind::undone && !undoes(branch)) {
        return {.kind = StepResult::Kind::undone};
    }
    // Without a reason it may have been a conflict, and then there may be a next run. What a person
    // settles is run again whatever the reason was.
    const bool may_run_again = decided->reason.empty() || decided->kind == RefusalKind::conflict ||
                               (is_being_settled(branch) && decided->kind != RefusalKind::settled);
    return run_closed(branch, std::move(decided->reason), !may_run_again);
}

/// This run has no effect and never will. `for_good`: nor has any later one.
StepResult ParticipantSteps::run_closed(VolatileBranch& branch, std::string reason, bool for_good) {
    if (!for_good && branch.run < (is_being_settled(branch) ? last_run : conflict_runs)) {
        ++branch.run;
        calls_.start(branch, Operation::seal);
        return {};
    }
    return {.kind = StepResult::Kind::closed, .reason = std::move(reason)};
}

/// A participant tells the result of a committed step when it gets the same call again. That needs
/// the results which the step uses, and their participants may be silent.
StepResult ParticipantSteps::ask_for_result(VolatileBranch& branch) {
    const SagaProgress now = progress_of(*branch.transaction);
    if (!undoes(branch) && (branch.spec.step->uses & ~(now.done | now.closed | now.settled)) != 0) {
        calls_.again_later(branch, "it is done, and waits for the result of a step that it uses");
        return {};
    }
    if (!undoes(branch) && has_lost_input(branch, now)) {
        if (!branch.spec.step->undo) { // The saga has aborted, and this step has nothing to undo.
            return {.kind = StepResult::Kind::done};
        }
        if (uses_undone_step(branch, now)) { // This step is then undone or settled, too.
            branch.transaction->saga->may_be_undone |= step_bit(step_of(branch));
            return {.kind = StepResult::Kind::closed};
        }
    }
    calls_.start(branch, Operation::commit_one_phase);
    return {};
}

} // namespace concordat::core
