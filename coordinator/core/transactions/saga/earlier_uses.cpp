// A repeated saga finds the steps of its earlier use done (uses.hpp). That use may have committed,
// so the repetition undoes nothing before it has a proof of the opposite.

#include "coordinator/core/transactions/saga/driver.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"
#include "coordinator/core/transactions/uses.hpp"

namespace concordat::core {

bool SagaDriver::may_have_past(const VolatileTransaction& transaction) const {
    if (transaction.evidence != Evidence::none) {
        return transaction.evidence == Evidence::earlier_use;
    }
    return state_.may_lack_history(turn_.wall()) || is_of_lost_group(transaction, state_);
}

/// The program of an interactive saga may commit without a step, but not after an undo.
void SagaDriver::note_never_done(const VolatileBranch& branch) {
    if (branch.shows_tombstone &&
        (branch.transaction->begin.mode == Mode::submit || branch.refusal == RefusalKind::undone)) {
        note_never_committed(*branch.transaction);
    }
}

/// A program that aborts after a stored refusal has done so in its earlier use too. A plain service
/// keeps no tombstones, so its refusal has to count as one.
void SagaDriver::note_refusals(VolatileTransaction& transaction, DecisionReason reason) {
    if (reason != DecisionReason::client_aborted && reason != DecisionReason::participant_refused) {
        return;
    }
    for (const VolatileBranch& branch : transaction.branches) {
        if (branch.step == StepState::refused && (branch.shows_tombstone || branch.plain)) {
            note_never_committed(transaction);
        }
    }
}

/// When all steps have answered, no proof can come any more. The repetition then ends, and leaves
/// the books as it has found them.
bool SagaDriver::leave_to_earlier_use(VolatileTransaction& transaction, const SagaProgress& now) {
    const SagaPlan& plan = transaction.saga->plan;
    if (plan.open(now) != 0 || now.held != 0) {
        return false;
    }
    for (VolatileBranch& branch : transaction.branches) {
        if (!undoes(branch) || branch.step != StepState::waiting ||
            (plan.to_undo(now) & step_bit(step_of(branch))) == 0) {
            continue;
        }
        const std::string detail = "an earlier use of this xid may have committed, so the step is "
                                   "not undone: compare the books";
        live_.note(transaction, EventKind::alarm, &branch, detail);
        life_.raise(
            {transaction.xid, action_of(transaction, step_of(branch)).spec.step->name, detail});
        if (branch.plain) {
            plain_.finish(branch);
        }
        move_to(branch, StepState::undoing);
        move_to(branch, StepState::settled);
        log_settled(branch);
        return true;
    }
    return false;
}

} // namespace concordat::core
