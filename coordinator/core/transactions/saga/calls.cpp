// What participants are asked about the steps of a saga, what they answer, and what becomes of
// steps that cannot be carried out.

#include "coordinator/core/transactions/saga/driver.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"
#include "coordinator/core/transactions/views.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

/// Between runs of what is refused after the decision.
constexpr Duration first_pause = std::chrono::seconds{1};
constexpr Duration longest_pause = std::chrono::hours{1};
/// From here on only an operator begins another run: some 20 days have passed.
constexpr std::uint16_t last_run_by_itself = 500;

Duration pause_after(std::uint16_t run) {
    constexpr std::uint16_t doublings = 12; // more than an hour
    return std::min(longest_pause, first_pause * (1 << std::min(run, doublings)));
}

bool is_being_settled(const VolatileBranch& branch) {
    return branch.transaction->saga->settling.contains(branch.branch);
}

/// A participant tells the result of a committed step when it gets the same call again. That needs
/// the results which the step uses, and their participants may be silent.
void ask_for_result(BranchCalls& calls, VolatileBranch& branch) {
    const SagaProgress now = progress_of(*branch.transaction);
    if (!undoes(branch) && (branch.spec.step->uses & ~(now.done | now.closed | now.settled)) != 0) {
        calls.again_later(branch, "it is done, and waits for the result of a step that it uses");
    } else {
        calls.start(branch, Operation::commit_one_phase);
    }
}

} // namespace

BranchNumber SagaDriver::called_as(const VolatileBranch& branch) const {
    return number_of({step_of(branch), undoes(branch), branch.run});
}

VolatileBranch* SagaDriver::find(VolatileTransaction& transaction, BranchNumber called) const {
    const StepRun run = step_run_of(called);
    const std::size_t place = 2UL * run.step + (run.undo ? 1 : 0);
    return place < transaction.branches.size() ? &transaction.branches[place] : nullptr;
}

void SagaDriver::fill(VolatileBranch& branch, ParticipantCall& call) {
    if (branch.plain) {
        plain_.fill(branch, call);
    } else if (branch.operation == Operation::prepare) {
        add_payload(branch, call);
        call.capability = branch.transaction->begin.capability;
        // Only the coordinators know its outcome: the others may be done, and the saga fails. A
        // peer without an address leaves it to them, also in a group that was restored.
        const StepRun nobody{step_of(branch), true, last_run};
        call.peers.push_back({number_of(nobody), branch.spec.participant, {}});
    } else if (branch.operation == Operation::commit_one_phase) {
        add_payload(branch, call);
    } else if (branch.operation == Operation::seal) {
        call.reason = is_being_settled(branch) ? vocabulary::settled_mark : "";
    }
}

void SagaDriver::answered(VolatileBranch& branch, CallResult& result) {
    branch.refusal = kind_of_refusal(result.answer);
    if (branch.plain) {
        found(branch, plain_.answered(branch, result));
    } else {
        work_through(branch, result);
    }
    if (branch.transaction->stage == Stage::open) {
        clients_.settle(*branch.transaction); // its program waits for the step
    }
}

void SagaDriver::work_through(VolatileBranch& branch, CallResult& result) {
    switch (branch.operation) {
    case Operation::commit_one_phase:
        step_answered(branch, result);
        return;
    case Operation::seal:
        seal_answered(branch, result);
        return;
    case Operation::learn:
        learn_answered(branch, result);
        return;
    case Operation::abort:
        if (branch.spec.step && branch.spec.step->hold) {
            confirmed_or_released(branch, result);
        } else {
            abort_answered(branch, result);
        }
        return;
    case Operation::prepare:
        hold_answered(branch, result);
        return;
    case Operation::commit:
        confirmed_or_released(branch, result);
        return;
    case Operation::pre_commit:
        return; // no step is called so
    }
}

void SagaDriver::again_later(VolatileBranch& branch, CallResult& result) {
    const VolatileTransaction& transaction = *branch.transaction;
    if (transaction.stage == Stage::delivering || !transaction.decision_proposed ||
        branch.step == StepState::closing) {
        calls_.again_later(branch, result);
        if (transaction.saga->turned_back || transaction.stage == Stage::delivering) {
            go_on(*branch.transaction); // what is undone need not wait for this one
        }
    }
}

void SagaDriver::step_answered(VolatileBranch& branch, CallResult& result) {
    if (auto* decided = std::get_if<CallResult::Decided>(&result.answer)) {
        if (decided->outcome == Outcome::committed) {
            committed(branch, result);
        } else {
            refused(branch, std::move(decided->reason));
        }
    } else if (auto* vote = std::get_if<CallResult::Voted>(&result.answer)) {
        if (vote->vote == Vote::no) {
            refused(branch, std::move(vote->reason));
        } else {
            succeeded(branch, nullptr);
        }
    } else if (auto* refusal = std::get_if<CallResult::Refused>(&result.answer)) {
        if (refusal->outcome == Outcome::committed) {
            // Something else was done under this name. It stays so, whatever is answered here.
            live_.note(*branch.transaction, EventKind::alarm, &branch, std::move(refusal->reason));
            ++figures_.heuristic_alarms;
            succeeded(branch, nullptr);
        } else {
            refused(branch, std::move(refusal->reason));
        }
    } else {
        again_later(branch, result);
    }
}

/// A step took effect, or an undo did. Without its result nothing can go on from a step: neither
/// later steps nor its undo could name what it has done. So it is asked again until it tells.
void SagaDriver::committed(VolatileBranch& branch, CallResult& result) {
    auto& told = std::get<CallResult::Decided>(result.answer).result;
    if (told || undoes(branch)) {
        succeeded(branch, told ? std::move(*told) : nullptr);
        return;
    }
    if (is_being_settled(branch)) {
        settled(branch); // a person has read at the service what it did
        return;
    }
    std::string why = std::move(told.error());
    ask_for_help(branch, why);
    result.answer = CallResult::Unknown{std::move(why)};
    again_later(branch, result);
}

void SagaDriver::succeeded(VolatileBranch& branch, SharedBytes result) {
    VolatileTransaction& transaction = *branch.transaction;
    branch.last_error.clear();
    helped(branch);
    if (undoes(branch)) {
        branch.step = StepState::undone;
        live_.note(transaction, EventKind::step_undone, &branch);
        note(branch, StepEnd::undone);
    } else {
        branch.step = StepState::done;
        live_.note(transaction, EventKind::step_done, &branch);
        transaction.saga->results[step_of(branch)] = result;
        note_time(branch, turn_.wall());
        note(branch, StepEnd::done, std::move(result));
    }
    go_on(transaction);
}

// --------------------------------------------------------------------------------- steps on hold

void SagaDriver::hold_answered(VolatileBranch& branch, CallResult& result) {
    auto* vote = std::get_if<CallResult::Voted>(&result.answer);
    auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    auto* refusal = std::get_if<CallResult::Refused>(&result.answer);
    const bool is_held = (vote != nullptr && vote->vote != Vote::no) ||
                         (decided != nullptr && decided->outcome == Outcome::committed) ||
                         // It uses a result that a person has spelled otherwise.
                         (refusal != nullptr && refusal->outcome == Outcome::committed &&
                          is_of_lost_group(*branch.transaction));
    if (is_held) { // one that is committed already was so by a group that is lost
        branch.step = StepState::held;
        branch.last_error.clear();
        live_.note(*branch.transaction, EventKind::voted_yes, &branch);
        go_on(*branch.transaction);
    } else if (vote != nullptr || decided != nullptr || refusal != nullptr) {
        refused(branch, std::move(vote != nullptr      ? vote->reason
                                  : decided != nullptr ? decided->reason
                                                       : refusal->reason));
    } else {
        again_later(branch, result);
    }
}

/// After the decision.
void SagaDriver::confirmed_or_released(VolatileBranch& branch, CallResult& result) {
    VolatileTransaction& transaction = *branch.transaction;
    const bool commits = branch.operation == Operation::commit;
    const auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    auto* refusal = std::get_if<CallResult::Refused>(&result.answer);
    const bool has_other_outcome =
        refusal != nullptr ||
        (decided != nullptr && decided->outcome != transaction.proposed_outcome);
    if (has_other_outcome && !std::exchange(branch.has_other_outcome, true)) {
        ++figures_.heuristic_alarms;
        live_.note(transaction, EventKind::alarm, &branch,
                   refusal != nullptr ? refusal->reason : "the participant has another outcome");
    }
    const bool is_over = std::holds_alternative<CallResult::Done>(result.answer) ||
                         (decided != nullptr && !has_other_outcome);
    if (!is_over && (commits || !has_other_outcome)) {
        calls_.again_later(branch, result); // the decision stands, and somebody must mend it
        return;
    }
    ++figures_.steps[static_cast<std::size_t>(commits ? StepEnd::done : StepEnd::undone)];
    branch.step = commits ? StepState::confirmed : StepState::closed;
    branch.last_error.clear();
    live_.note(transaction, EventKind::acknowledged, &branch);
    go_on(transaction);
}

// -------------------------------------------------------------------------------------- refusals

void SagaDriver::refused(VolatileBranch& branch, std::string reason) {
    VolatileTransaction& transaction = *branch.transaction;
    if (transaction.stage == Stage::delivering) {
        refused_after_decision(branch, std::move(reason));
        return;
    }
    const bool may_run_again =
        may_pass(branch.refusal, branch.run + 1) && branch.operation != Operation::prepare;
    live_.note(transaction, EventKind::step_refused, &branch, reason);
    if (may_run_again && transaction.decision_proposed) {
        return; // an earlier leader may have run it again: all runs are sealed after the decision
    }
    if (may_run_again) {
        ++branch.run;
        branch.may_have_arrived = false;
        calls_.again_later(branch, std::move(reason));
        return;
    }
    helped(branch);
    branch.step = StepState::refused;
    branch.last_error = std::move(reason);
    go_on(transaction);
}

/// There is no way back, so it is tried again for as long as it takes: what was refused has a
/// tombstone, and the next run another name. A person is asked to help.
void SagaDriver::refused_after_decision(VolatileBranch& branch, std::string reason) {
    if (branch.refusal == RefusalKind::settled) { // an earlier leader has not logged it
        if (step_of(branch) >= branch.transaction->saga->steps_taken_over) {
            // There was none. A participant before 0.5.0 cannot tell its service's words from this.
            ++figures_.heuristic_alarms;
            live_.note(*branch.transaction, EventKind::alarm, &branch,
                       "the participant says that an operator has settled the step, and this "
                       "leader knows of none: compare the books");
        }
        settled(branch);
        return;
    }
    ask_for_help(branch, reason);
    note(branch, StepEnd::refused);
    const std::uint16_t run = branch.run;
    branch.run = std::min<std::uint16_t>(run + 1, last_run);
    if (run < last_run_by_itself) {
        calls_.again_after(branch, std::move(reason), pause_after(run));
    } else {
        branch.last_error = std::move(reason);
    }
    go_on(*branch.transaction); // others need not wait for it
}

void SagaDriver::ask_for_help(VolatileBranch& branch, const std::string& reason) {
    StepSet& needs_help = branch.transaction->saga->needs_help;
    const StepSet step = step_bit(step_of(branch));
    if ((needs_help & step) == 0) {
        needs_help |= step;
        ++needing_help_;
        ++figures_.heuristic_alarms;
        live_.note(*branch.transaction, EventKind::alarm, &branch, reason);
    }
}

void SagaDriver::helped(VolatileBranch& branch) {
    StepSet& needs_help = branch.transaction->saga->needs_help;
    const StepSet step = step_bit(step_of(branch));
    needing_help_ -= (needs_help & step) != 0 ? 1 : 0;
    needs_help &= ~step;
}

void SagaDriver::retry(VolatileTransaction& transaction) {
    if (waits_for_person(transaction)) {
        return;
    }
    for (VolatileBranch& branch : transaction.branches) {
        const bool waits = branch.retry == 0 && !branch.in_flight && !branch.queued;
        if (branch.plain) {
            const bool was_in_doubt = branch.plain->is_in_doubt;
            plain_.end_doubt(branch); // it begins anew unless calling or asking is safe
            if (was_in_doubt || branch.step == StepState::running ||
                branch.step == StepState::undoing) {
                plain_.go_on(branch);
            }
        } else if (waits &&
                   (branch.step == StepState::running || branch.step == StepState::undoing)) {
            calls_.again_now(branch);
        }
    }
}

// --------------------------------------------------------------------------------------- sealing

void SagaDriver::seal_answered(VolatileBranch& branch, CallResult& result) {
    if (const auto* decided = std::get_if<CallResult::Decided>(&result.answer)) {
        if (decided->outcome == Outcome::committed) {
            committed(branch, result);
        } else if (decided->kind == RefusalKind::undone && !undoes(branch)) {
            branch.step = StepState::done; // what came after it may still be in effect
            succeeded(undo_of(*branch.transaction, step_of(branch)), nullptr);
        } else {
            // Without a reason it may have been a conflict, and then there may be a next run. What
            // a person settles is run again whatever the reason was.
            const bool may_run_again =
                decided->reason.empty() || decided->kind == RefusalKind::conflict ||
                (is_being_settled(branch) && decided->kind != RefusalKind::settled);
            closed(branch, decided->reason, !may_run_again);
        }
    } else if (std::holds_alternative<CallResult::Refused>(result.answer)) {
        closed(branch, "prepared for another transaction of this xid", true);
    } else if (std::holds_alternative<CallResult::NotKnown>(result.answer)) {
        calls_.start(branch, Operation::learn);
    } else {
        again_later(branch, result);
    }
}

/// Not all participants serve `seal`. These tell the outcome here, but no result: the step itself,
/// asked again, does.
void SagaDriver::learn_answered(VolatileBranch& branch, CallResult& result) {
    const auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    if (decided != nullptr && decided->outcome == Outcome::committed) {
        ask_for_result(calls_, branch);
    } else if (decided != nullptr) {
        if (!undoes(branch) && is_of_lost_group(*branch.transaction)) {
            branch.transaction->saga->may_be_undone |= step_bit(step_of(branch));
        }
        closed(branch, {}, false);
    } else if (std::holds_alternative<CallResult::Done>(result.answer) ||
               std::holds_alternative<CallResult::NotKnown>(result.answer)) {
        calls_.start(branch, Operation::abort);
    } else {
        again_later(branch, result);
    }
}

void SagaDriver::abort_answered(VolatileBranch& branch, CallResult& result) {
    const auto* refusal = std::get_if<CallResult::Refused>(&result.answer);
    if (std::holds_alternative<CallResult::Done>(result.answer)) {
        closed(branch, {}, true);
    } else if (refusal != nullptr && refusal->outcome == Outcome::committed) {
        ask_for_result(calls_, branch);
    } else {
        again_later(branch, result);
    }
}

/// The branch has no effect and never will. `for_good`: nor has any later run.
void SagaDriver::closed(VolatileBranch& branch, const std::string& reason, bool for_good) {
    VolatileTransaction& transaction = *branch.transaction;
    const bool is_settled = is_being_settled(branch);
    if (!for_good && branch.run < (is_settled ? last_run : conflict_runs)) {
        ++branch.run;
        calls_.start(branch, Operation::seal);
        return;
    }
    if (is_settled) {
        settled(branch);
        return;
    }
    helped(branch);
    branch.step = StepState::closed;
    live_.note(transaction, EventKind::step_sealed, &branch, reason);
    go_on(transaction);
}

} // namespace concordat::core
