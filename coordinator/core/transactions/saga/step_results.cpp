// What the driver does with each finding about a step, and what becomes of steps that cannot be
// carried out.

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

/// The saga may have committed, and no step still needs this one's result. It then stays unknown.
/// `may_be_lost`: the log may have lost an earlier use, so no abort would come without a proof.
bool goes_on_without_result(const VolatileBranch& held, bool may_be_lost) {
    const VolatileTransaction& transaction = *held.transaction;
    const SagaProgress now = progress_of(transaction);
    const auto needs_it = [&](const VolatileBranch& other) {
        return !undoes(other) && (other.spec.step->uses & step_bit(step_of(held))) != 0 &&
               (now.done & step_bit(step_of(other))) == 0;
    };
    return (transaction.earlier_uses.need_proof(may_be_lost) ||
            (transaction.saga->plan.pivot() & now.done) != 0) &&
           std::ranges::none_of(transaction.branches, needs_it);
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
    } else {
        participants_.fill(branch, call);
    }
}

/// A 409 without an outcome may only say that a later leader has called. That leader may have done
/// this run, so the refusal counts once the log has confirmed this leadership.
void SagaDriver::answered(VolatileBranch& branch, CallResult& result) {
    const auto* refusal = std::get_if<CallResult::Refused>(&result.answer);
    if (refusal == nullptr || refusal->outcome || branch.plain ||
        branch.operation != Operation::commit_one_phase ||
        branch.transaction->stage != Stage::delivering) {
        take_answer(branch, result);
        return;
    }
    turn_.after_commit([this, result, attempt = branch.attempt, step = branch.step]() mutable {
        VolatileTransaction* still = live_.find(result.key.xid);
        VolatileBranch* same = still == nullptr ? nullptr : find(*still, result.key.branch);
        if (same != nullptr && same->attempt == attempt && same->step == step && !same->queued) {
            take_answer(*same, result);
        }
    });
}

void SagaDriver::take_answer(VolatileBranch& branch, CallResult& result) {
    branch.refusal = kind_of_refusal(result.answer);
    StepResult finding =
        branch.plain ? plain_.answered(branch, result) : participants_.answered(branch, result);
    if (finding.kind == StepResult::Kind::no_answer) {
        again_later(branch, result);
    } else {
        found(branch, std::move(finding));
    }
    if (branch.transaction->stage == Stage::open) {
        clients_.settle(*branch.transaction); // its program waits for the step
    }
}

void SagaDriver::found(VolatileBranch& branch, StepResult&& finding) {
    VolatileTransaction& transaction = *branch.transaction;
    switch (finding.kind) {
    case StepResult::Kind::nothing:
    case StepResult::Kind::no_answer:
        if (branch.plain) { // its announcement may have been taken back
            advance(transaction);
        }
        return;
    case StepResult::Kind::done:
        succeeded(branch, std::move(finding.result));
        return;
    case StepResult::Kind::unusable_result:
        lacks_result(branch, std::move(finding.reason));
        return;
    case StepResult::Kind::refused:
        if (branch.plain) {
            refused_by_plain_service(branch, std::move(finding.reason));
        } else {
            refused(branch, std::move(finding.reason));
        }
        return;
    case StepResult::Kind::held:
        if (branch.spec.wants_result && !keep_held_result(branch, std::move(finding.result))) {
            return;
        }
        clear_attention(branch);
        move_to(branch, StepState::held);
        branch.last_error.clear();
        live_.note(transaction, EventKind::voted_yes, &branch);
        advance(transaction);
        return;
    case StepResult::Kind::acknowledged:
        acknowledged(branch);
        return;
    case StepResult::Kind::closed:
        closed(branch, finding.reason);
        return;
    case StepResult::Kind::undone:
        note_never_done(branch);
        move_to(branch, StepState::done); // what came after it may still be in effect
        succeeded(undo_of(transaction, step_of(branch)), nullptr);
        return;
    }
}

/// A missing or changed result must not count as a refusal, because an earlier leader may have done
/// the pivot. So the saga turns back, which seals the pivot first, and the step is asked again.
bool SagaDriver::keep_held_result(VolatileBranch& branch, SharedBytes result) {
    VolatileTransaction& transaction = *branch.transaction;
    SharedBytes& kept = transaction.saga->results[step_of(branch)];
    if (transaction.decision || (kept && (!result || *result == *kept))) {
        return true;
    }
    const bool may_be_lost = transaction.earlier_uses.are_possible() &&
                             may_have_lost_use(transaction, state_, turn_.wall());
    if (!result && goes_on_without_result(branch, may_be_lost)) {
        return true;
    }
    if (result && !kept) {
        kept = result;
        live_.keep_results(transaction);
        log_later(transaction, BranchResult{transaction.xid, step_of(branch), std::move(result)});
        return true;
    }
    const std::string why =
        kept ? "its result has changed, so its database has lost the step" : result_is_missing;
    const std::optional<TurnedBack>& turned_back = transaction.saga->turned_back;
    if (turned_back && turn_.now() >= turned_back->gives_up_at) {
        ask_for_help(branch, why);
    }
    branch.vote = VoteState::yes;
    CallResult unknown{{}, CallResult::Unknown{why}};
    again_later(branch, unknown);
    abort(transaction, DecisionReason::participant_refused,
          branch.spec.participant.value() + ": " + why);
    return false;
}

void SagaDriver::again_later(VolatileBranch& branch, CallResult& result) {
    const VolatileTransaction& transaction = *branch.transaction;
    if (transaction.stage == Stage::delivering || !transaction.decision ||
        branch.step == StepState::closing) {
        calls_.again_later(branch, result);
        if (transaction.saga->turned_back || transaction.stage == Stage::delivering) {
            advance(*branch.transaction); // what is undone need not wait for this one
        }
    }
}

/// Without its result nothing can go on from a step: neither later steps nor its undo could name
/// what it has done. So it is asked again until it tells.
void SagaDriver::lacks_result(VolatileBranch& branch, std::string why) {
    if (is_being_settled(branch)) {
        settled(branch); // a person has read at the service what it did
        return;
    }
    ask_for_help(branch, why);
    CallResult unknown{{}, CallResult::Unknown{std::move(why)}};
    again_later(branch, unknown);
}

void SagaDriver::succeeded(VolatileBranch& branch, SharedBytes result) {
    VolatileTransaction& transaction = *branch.transaction;
    branch.last_error.clear();
    clear_attention(branch);
    if (undoes(branch)) {
        move_to(branch, StepState::undone);
        live_.note(transaction, EventKind::step_undone, &branch);
        note(branch, StepEnd::undone);
    } else {
        move_to(branch, StepState::done);
        live_.note(transaction, EventKind::step_done, &branch);
        transaction.saga->results[step_of(branch)] = result;
        live_.keep_results(transaction);
        note_time(branch, turn_.wall());
        note(branch, StepEnd::done, std::move(result));
    }
    advance(transaction);
}

/// A step on hold is confirmed or released.
void SagaDriver::acknowledged(VolatileBranch& branch) {
    const bool commits = branch.operation == Operation::commit;
    ++figures_.steps[static_cast<std::size_t>(commits ? StepEnd::done : StepEnd::undone)];
    move_to(branch, commits ? StepState::confirmed : StepState::closed);
    branch.last_error.clear();
    clear_attention(branch);
    live_.note(*branch.transaction, EventKind::acknowledged, &branch);
    advance(*branch.transaction);
}

void SagaDriver::closed(VolatileBranch& branch, const std::string& reason) {
    if (is_being_settled(branch)) {
        settled(branch);
        return;
    }
    clear_attention(branch);
    note_never_done(branch);
    move_to(branch, StepState::closed);
    live_.note(*branch.transaction, EventKind::step_sealed, &branch, reason);
    advance(*branch.transaction);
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
    if (may_run_again && transaction.decision) {
        return; // an earlier leader may have run it again: all runs are sealed after the decision
    }
    if (may_run_again) {
        ++branch.run;
        branch.may_have_arrived = false;
        calls_.again_later(branch, std::move(reason));
        return;
    }
    clear_attention(branch);
    note_never_done(branch);
    move_to(branch, StepState::refused);
    branch.last_error = std::move(reason);
    advance(transaction);
}

/// There is no way back, so it is tried again for as long as it takes: what was refused has a
/// tombstone, and the next run another name. A person is asked to help.
void SagaDriver::refused_after_decision(VolatileBranch& branch, std::string reason) {
    if (branch.refusal == RefusalKind::settled) { // an earlier leader has not logged it
        if (step_of(branch) >= branch.transaction->saga->steps_taken_over) {
            // There was none. A participant before 0.5.0 cannot tell its service's words from this.
            const std::string detail = "the participant says that an operator has settled the "
                                       "step, and this leader knows of none: reconcile your data";
            VolatileTransaction& transaction = *branch.transaction;
            live_.note(transaction, EventKind::alarm, &branch, detail);
            life_.raise(
                {transaction.xid, action_of(transaction, step_of(branch)).spec.step->name, detail});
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
    advance(*branch.transaction); // others need not wait for it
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

void SagaDriver::clear_attention(VolatileBranch& branch) {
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
                plain_.advance(branch);
            }
        } else if (waits &&
                   (branch.step == StepState::running || branch.step == StepState::undoing)) {
            calls_.again_now(branch);
        }
    }
}

} // namespace concordat::core
