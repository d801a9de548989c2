// A repeated saga finds the steps of its earlier use done (histories/uses.hpp). That use may have
// committed, so the repetition undoes nothing before it has a proof of the opposite.

#include "coordinator/core/transactions/saga/driver.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

#include <utility>

namespace concordat::core {

/// The program of an interactive saga may commit without a step, but not after an undo.
void SagaDriver::note_never_done(const VolatileBranch& branch) {
    if (branch.shows_tombstone &&
        (branch.transaction->begin.mode == Mode::submit || branch.refusal == RefusalKind::undone)) {
        branch.transaction->earlier_uses.note_proof();
    }
}

/// Two refusals make an earlier commit unlikely, but not impossible: that of a plain service, and
/// one after which a program aborts. Without them no lost saga of these kinds could be undone.
void SagaDriver::note_refusals(VolatileTransaction& transaction, DecisionReason reason) {
    if (reason != DecisionReason::client_aborted && reason != DecisionReason::participant_refused) {
        return;
    }
    for (const VolatileBranch& branch : transaction.branches) {
        if (branch.step == StepState::refused && (branch.shows_tombstone || branch.plain)) {
            if (transaction.earlier_uses.may_have_committed()) {
                ask_to_compare_books(
                    branch,
                    "this refusal undoes an earlier use of the xid, which may have committed");
            }
            transaction.earlier_uses.note_proof();
        }
    }
}

/// An undo in another database leaves no mark at its step.
void SagaDriver::warn_of_undos_elsewhere(VolatileTransaction& transaction) {
    for (const VolatileBranch& branch : transaction.branches) {
        if (transaction.earlier_uses.has_committed_branch() && !undoes(branch) &&
            !branch.may_roll_back && branch.spec.step->undo &&
            branch.spec.undo_database != branch.spec.database) {
            ask_to_compare_books(
                branch, "an earlier use of this xid may have undone the step in another database");
        }
    }
}

void SagaDriver::ask_to_compare_books(const VolatileBranch& branch, std::string doubt) {
    VolatileTransaction& transaction = *branch.transaction;
    doubt += ": reconcile your data";
    live_.note(transaction, EventKind::alarm, &branch, doubt);
    life_.raise({transaction.xid, action_of(transaction, step_of(branch)).spec.step->name,
                 std::move(doubt)});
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
        ask_to_compare_books(
            branch, "an earlier use of this xid may have committed, so the step is not undone");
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
