// What became of a call of a plain service, as an operator says it or the service's hook.

#include "coordinator/core/memory_weights.hpp"
#include "coordinator/core/transactions/refusals.hpp"
#include "coordinator/core/transactions/saga/step_requests.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"
#include "participant-sdk/base/wire/equal_secrets.hpp"

namespace concordat::core {
namespace {

/// The step that was called with this secret; null: none.
const BranchSpec* hooked_step(const HookRequest& request, const TransactionRecord& record) {
    const StepRun run = step_run_of(request.branch);
    if (run.step >= record.steps.size()) {
        return nullptr;
    }
    const BranchSpec& step = record.begin.branches[run.step];
    const bool is_plain = run.undo ? step.step->has_plain_undo() : step.step->is_plain();
    return is_plain && wire::are_equal_secrets(step.step->secret_of(run.undo), request.secret)
               ? &step
               : nullptr;
}

/// The hook repeats what the log has.
bool repeats_the_log(const StepRecord& step, const StepRun& run, bool is_done) {
    const bool was_done = step.how == StepEnd::undone || (step.how == StepEnd::done && !run.undo);
    const bool is_latest = run.run == (run.undo ? step.undo_run : step.run);
    return is_done == (was_done && is_latest) || step.how == StepEnd::settled;
}

/// The saga was aborted without waiting for this step.
bool was_given_up(const TransactionRecord& record, const BranchSpec& step,
                  const PlainService& service) {
    const bool is_aborted = record.decision && record.decision->outcome == Outcome::aborted;
    const bool is_sealed = who_undoes(step) == step.participant && service.function(true).seals;
    return is_aborted && !step.step->pivot && (!step.step->undo || is_sealed);
}

/// `unlisted` is empty if the job runs as expected. A step that an abort waits for keeps its error.
void show_state_of_job(VolatileBranch& branch, const std::string& unlisted) {
    if (branch.plain->stage == CallStage::accepted && !branch.plain->is_in_doubt &&
        (!unlisted.empty() || branch.step != StepState::closing)) {
        branch.last_error = unlisted;
    }
}

/// A service may not repeat its hook, so a result that weighs no more than a branch always passes.
bool has_large_result(const CallResult::Answer& answer) {
    const auto* done = std::get_if<CallResult::Decided>(&answer);
    return done != nullptr && done->result && weight::of(*done->result) > weight::branch;
}

} // namespace

void StepRequests::serve(RequestToken token, AnswerRequest&& request, bool confirmed) {
    VolatileTransaction* transaction = live_.find(request.xid);
    if (transaction == nullptr) {
        if (records_.find_or_remember(request.xid) != nullptr) {
            turn_.reject(token, RejectCode::nothing_to_settle, "the transaction is finished",
                         request.xid);
        } else {
            reject_unknown_xid(turn_, *this, token, std::move(request), confirmed);
        }
        return;
    }
    const auto step = find_step(*transaction, request.step);
    if (!step) {
        turn_.reject(token, RejectCode::nothing_to_settle,
                     "it has no step \"" + request.step + "\"", request.xid);
        return;
    }
    if (!turn_.has_room(token)) {
        return;
    }
    VolatileBranch& branch =
        request.undo ? undo_of(*transaction, *step) : action_of(*transaction, *step);
    if (auto why_not = sagas_.answer(branch, std::move(request))) {
        turn_.reject(token, RejectCode::nothing_to_settle, std::move(*why_not), transaction->xid);
    } else {
        clients_.answer_later(token, transaction->xid);
    }
}

void StepRequests::serve(RequestToken token, HookRequest&& request, bool confirmed) {
    // The call was announced, so every serving leader has the record.
    const TransactionRecord* record = state_.find(request.xid);
    const BranchSpec* step = record == nullptr ? nullptr : hooked_step(request, *record);
    if (step == nullptr) {
        turn_.reject(token, RejectCode::transaction_not_found, "no call has this hook",
                     request.xid);
        return;
    }
    const StepRun run = step_run_of(request.branch);
    const ParticipantDefinition* definition =
        state_.find_participant(run.undo ? who_undoes(*step) : step->participant);
    if (definition == nullptr || !definition->plain) { // the saga is finished
        turn_.reply(token, Acknowledged{});
        return;
    }
    CallResult::Answer answer =
        options_.plain_reading->hook(definition->plain->function(run.undo), request.body);
    if (auto* nonsense = std::get_if<CallResult::Unknown>(&answer)) {
        turn_.reject(token, RejectCode::invalid_request, std::move(nonsense->detail), request.xid);
        return;
    }
    const bool is_done = std::holds_alternative<CallResult::Decided>(answer);
    VolatileTransaction* transaction = live_.find(request.xid);
    VolatileBranch* branch =
        transaction == nullptr ? nullptr : sagas_.find(*transaction, request.branch);
    const auto* unlisted = std::get_if<CallResult::Later>(&answer);
    if (unlisted != nullptr || std::holds_alternative<CallResult::Done>(answer)) {
        if (branch != nullptr && branch->run == run.run) {
            show_state_of_job(*branch, unlisted != nullptr ? unlisted->detail : std::string());
        }
        turn_.reply(token, Acknowledged{});
        return;
    }
    if (!turn_.has_room(token)) {
        return;
    }
    if (branch != nullptr && has_large_result(answer) && !live_.may_get_result(*transaction)) {
        turn_.reply(token,
                    overloaded(Limit::payloads,
                               "the results of other sagas fill transactions.max_pending_size"));
        return;
    }
    if (branch != nullptr && branch->run == run.run && sagas_.hook(*branch, std::move(answer))) {
        turn_.after_commit(token, IfLost::unknown, request.xid,
                           [this, token] { turn_.reply(token, Acknowledged{}); });
    } else if (!confirmed) { // a copy of it may be on its way into the log
        confirm(turn_, *this, token, std::move(request));
    } else if (repeats_the_log(record->steps[run.step], run, is_done) ||
               (!run.undo && was_given_up(*record, *step, *definition->plain))) {
        turn_.reply(token, Acknowledged{});
    } else {
        if (branch != nullptr) {
            live_.note(*transaction, EventKind::alarm, branch,
                       "its hook says something that nobody waits for");
        }
        life_.raise({request.xid, step->step->name,
                     std::string(run.undo ? "the hook of its undo" : "its hook") + " says " +
                         (is_done ? "done" : "refused") +
                         ", and nobody waits for that: reconcile your data"});
        turn_.reject(token, RejectCode::nothing_to_settle,
                     "the saga does not wait for this answer; an operator must reconcile the data",
                     request.xid);
    }
}

} // namespace concordat::core
