// What becomes of a saga through the calls of plain services, and through those of a lost group.

#include "coordinator/core/transactions/saga/driver.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

/// The lost group may have made the call that decides the saga.
bool is_lost(const VolatileBranch& branch) {
    const StepSet decisive = branch.transaction->saga->plan.decisive();
    return branch.plain && branch.plain->stage == CallStage::lost && !undoes(branch) &&
           (decisive & step_bit(step_of(branch))) != 0;
}

} // namespace

SendDecision SagaDriver::gate_call(VolatileBranch& branch, bool is_logged) {
    // Whoever repeats the call must know the results that it is made of.
    log_all_notes(*branch.transaction);
    const SendDecision departure = plain_.gate_call(branch, is_logged);
    if (departure == SendDecision::never && branch.transaction->is_live()) {
        advance(*branch.transaction);
    }
    return departure;
}

bool SagaDriver::hook(VolatileBranch& branch, CallResult::Answer&& answer) {
    // An earlier leader's call may be answered before this one has come to it.
    const bool is_open = is_wanted(branch) || (branch.step == StepState::waiting &&
                                               branch.plain->stage != CallStage::lost);
    if (!is_open || branch.plain->stage == CallStage::none ||
        waits_for_person(*branch.transaction)) {
        return false;
    }
    found(branch, plain_.hooked(branch, std::move(answer)));
    return true;
}

void SagaDriver::refused_by_plain_service(VolatileBranch& branch, std::string reason) {
    VolatileTransaction& transaction = *branch.transaction;
    const bool is_committed = transaction.decision == Outcome::committed;
    if (undoes(branch) || is_committed) {
        refused_after_decision(branch, std::move(reason));
    } else {
        live_.note(transaction, EventKind::step_refused, &branch, reason);
        log_answer(transaction,
                   {transaction.xid, step_of(branch), StepEnd::refused, false, branch.run,
                    std::make_shared<const std::string>(reason), turn_.wall(), true});
        move_to(branch, StepState::refused);
        leave_to_undo(transaction, step_of(branch));
        branch.plain->late_refusal = transaction.saga->turned_back ? reason : std::string();
        branch.last_error = std::move(reason);
        advance(transaction);
    }
}

/// The step was called, and is not known as done. An undo that seals cleans up whatever it has
/// left.
void SagaDriver::leave_to_undo(VolatileTransaction& transaction, std::size_t step) {
    if (has_sealing_undo(transaction, step)) {
        transaction.saga->sealed_by_undo |= step_bit(step);
        plain_.expect_late_call(action_of(transaction, step));
    }
}

/// Asked again, the service may answer otherwise. So no participant and no client hears of it
/// before.
void SagaDriver::log_answer(VolatileTransaction& transaction, StepEnded&& ended) {
    log_all_notes(transaction); // A later "done" would replace this "undone".
    turn_.propose(std::move(ended));
    wait_for_log(transaction);
}

void SagaDriver::wait_for_log(VolatileTransaction& transaction) {
    ++transaction.saga->answers_on_their_way;
    turn_.after_commit([this, xid = transaction.xid] {
        if (VolatileTransaction* still = live_.find(xid)) {
            --still->saga->answers_on_their_way;
            advance(*still);
            clients_.settle(*still);
        }
    });
}

void SagaDriver::watch_plain_calls(VolatileTransaction& transaction) {
    for (VolatileBranch& branch : transaction.branches) {
        if (const auto overdue_at = branch.plain ? plain_.watch(branch) : std::nullopt) {
            life_.wake_at(transaction, *overdue_at);
        }
        // A revoked token, for example: no call has an effect, and the saga cannot turn back.
        const bool is_turned_away = branch.plain && transaction.stage == Stage::delivering &&
                                    is_wanted(branch) && !lacks_outcome(*branch.plain) &&
                                    branch.retry != 0;
        if (is_turned_away && turn_.now() - branch.since >= options_.attention_after) {
            ask_for_help(branch, branch.last_error);
        }
    }
}

/// A plain service or a paused participant may cause no event before the saga stops waiting for it.
void SagaDriver::wake_when_stuck(VolatileTransaction& transaction) {
    if (const auto& why = transaction.saga->turned_back;
        why && !transaction.decision && turn_.now() < why->gives_up_at) {
        life_.wake_at(transaction, why->gives_up_at);
    }
    for (const VolatileBranch& branch : transaction.branches) {
        const bool is_awaited = branch.step == StepState::closing ||
                                branch.step == StepState::undoing ||
                                branch.step == StepState::reserving;
        if (const Instant stuck_at = branch.since + options_.silence_holds_up;
            (branch.plain || branch.lane->is_paused) && is_awaited && turn_.now() < stuck_at) {
            life_.wake_at(transaction, stuck_at);
        }
    }
}

// ----------------------------------------------------------------- earlier leaders, lost groups

void SagaDriver::resume_calls(VolatileTransaction& transaction, std::size_t step,
                              const StepRecord& known, bool is_decided) {
    VolatileBranch& action = action_of(transaction, step);
    for (VolatileBranch* branch : {&action, &undo_of(transaction, step)}) {
        const CallStage stage = undoes(*branch) ? known.undo_call : known.call;
        if (branch->plain) {
            plain_.resume(*branch, stage,
                          stage == CallStage::lost ? transaction.begin.created_at : known.at,
                          known.poll_target);
        }
    }
    if (is_lost(action) && !is_decided) {
        action.plain->was_done = known.how == StepEnd::done;
        resume_at(action, StepState::running);
        plain_.doubt(action, "the cluster was restored from an earlier state: reconcile your data, "
                             "then abort the saga or answer for its steps");
    }
}

bool SagaDriver::waits_for_person(const VolatileTransaction& transaction) {
    return transaction.saga->in_doubt != 0 && !transaction.decision &&
           !transaction.saga->turned_back && std::ranges::any_of(transaction.branches, is_lost);
}

/// To find out about a lost call may mean to make it. That waits for the steps before it, also if
/// they are silent.
StepSet SagaDriver::too_early(const VolatileTransaction& transaction,
                              const SagaProgress& now) const {
    const SagaPlan& plan = transaction.saga->plan;
    StepSet steps = 0;
    for (const VolatileBranch& branch : transaction.branches) {
        // A participant may be asked by the step itself, which needs the results that it uses.
        const bool lacks_result =
            !undoes(branch) && (branch.spec.step->uses & plan.plain() & ~now.done) != 0;
        if ((is_lost(branch) &&
             (plan.before(step_of(branch)) & ~now.done & ~plan.on_hold()) != 0) ||
            (lacks_result && is_of_lost_group(transaction, state_))) {
            steps |= step_bit(step_of(branch));
        }
    }
    return steps;
}

/// A person has compared the books, so a pivot that nobody has answered for did not happen.
void SagaDriver::abort_restored(VolatileTransaction& transaction) {
    for (VolatileBranch& branch : transaction.branches) {
        if (!is_lost(branch)) {
            continue;
        }
        plain_.end_doubt(branch);
        branch.last_error.clear();
        resume_at(branch, branch.plain->was_done ? StepState::done : StepState::waiting);
        if (branch.plain->was_done || branch.spec.step->pivot) {
            plain_.finish(branch);
        }
    }
}

} // namespace concordat::core
