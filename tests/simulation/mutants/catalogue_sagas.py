"""Seeded bugs of sagas."""

from __future__ import annotations

from mutant import Mutant, expression, statement

ANSWERS = "coordinator/core/transactions/saga/step_results.cpp"
PARTICIPANTS = "coordinator/core/transactions/saga/participant_steps.cpp"
RUNNER = "coordinator/core/transactions/saga/driver.cpp"

SAGAS: list[Mutant] = [
    Mutant(
        "step_sent_before_begin", "S5", "the first steps of a saga leave before BEGIN is in the log",
        "world", ("S5",),
        (statement(RUNNER, "life_.begin(transaction, std::move(steps));", """
            life_.begin(transaction, std::move(steps));
            start(transaction, transaction.saga->plan.to_start({}, false));"""),)),
    Mutant(
        "undo_sent_before_the_abort", "S4", "undos leave as soon as the abort of a saga is proposed",
        "world", ("S4",),
        (statement(RUNNER, "life_.propose_decision(transaction, std::move(decision));", """
            life_.propose_decision(transaction, std::move(decision));
            if (outcome == Outcome::aborted) {
                undo(transaction, transaction.saga->plan.to_undo(progress_of(transaction)));
            }"""),)),
    Mutant(
        "undo_without_seal", "S3", "steps that may have happened count as closed when a saga is aborted",
        "world", ("S",),
        (statement(RUNNER, "seal(transaction, to_seal | now.held);", """
            const StepSet open = plan.open(now) | now.held;
            for_each(open, [&](std::size_t step) {
                calls_.stop(action_of(transaction, step));
                action_of(transaction, step).in_flight = false;
                action_of(transaction, step).step = StepState::closed;
            });
            undo(transaction, plan.to_undo(progress_of(transaction)));
            if (open != 0) {
                advance(transaction);
            }"""),)),
    Mutant(
        "aborted_past_an_unanswered_pivot", "S6", "a saga is aborted before one of its steps is known to be closed",
        "world", ("S",),
        (expression(RUNNER, "plan.may_abort(now) || may_give_up(transaction, now)", """
            plan.may_abort(now) || transaction.saga->turned_back.has_value()"""),)),
    Mutant(
        "hold_released_before_the_abort", "S4", "what is on hold is released as soon as a saga turns back",
        "world", ("S4", "S2"),
        (statement(RUNNER, "seal(transaction, plan.to_seal(now, silent_steps(transaction)) & ~plan.on_hold());",
                   "seal(transaction, plan.to_seal(now, silent_steps(transaction)));"),)),
    Mutant(
        "parked_saga_never_woken", "S9", "a saga whose step on hold waits at a paused participant outlasts its deadline",
        "cuts", ("overdue",),
        (statement(RUNNER, """
            start_compensation(transaction, now);
            wake_when_stuck(transaction);""", "start_compensation(transaction, now);"),)),
    Mutant(
        "undos_in_any_order", "S4", "an undo waits only for the later steps that have used its result",
        "world", ("S4: before s", "S4: it takes effect after"),
        (statement("coordinator/core/transactions/saga/plan.cpp", "needed |= after_[i];", "needed |= uses_[i];"),)),
    Mutant(
        "undo_stuck_at_first_failure", "S4", "one failed call of an undo lets the earlier undos begin",
        "world", ("S4: before s", "S4: it takes effect after"),
        (expression(RUNNER, "turn_.now() - branch.since >= options_.silence_holds_up", "true"),)),
    Mutant(
        "carried_vote_assumed", "S2", "a part that comes back without a vote counts as prepared",
        "world", ("S", "I"),
        (expression("coordinator/core/transactions/saga/carried_votes.cpp", """
            request.vote && request.vote->epoch == state_.epoch() &&
            request.vote->branch == called_as(branch)""", "true"),)),
    Mutant(
        "ended_before_hold_is", "S2", "a saga ends before what was on hold is confirmed",
        "world", ("S",),
        (expression("coordinator/core/transactions/saga/plan.cpp", "now.held == 0", "true"),)),
    Mutant(
        "next_run_not_sealed", "S3", "a step that was refused for a conflict counts as closed, and its next run is forgotten",
        "world", ("S",),
        (expression(PARTICIPANTS, "!for_good && branch.run < (is_being_settled(branch) ? last_run : conflict_runs)", "false"),)),
    Mutant(
        "run_of_a_deposed_leader_not_sealed", "S3", "a conflict heard while the abort is proposed closes the step",
        "restore", ("S",),
        (expression(ANSWERS, "may_run_again && transaction.decision", """
            may_run_again && transaction.decision &&
            (branch.step = StepState::refused, true)"""),)),
    Mutant(
        "reason_settles_a_step", "S10", "a refusal whose reason contains the word counts as settled by an operator",
        "world", ("S10",),
        (expression(ANSWERS, "branch.refusal == RefusalKind::settled", 'reason.contains("settled")'),)),
    Mutant(
        "unanswered_call_taken_for_unsent", "S3", "a step counts as never called when its last call could not be sent",
        "world", ("S",),
        (expression(RUNNER, "branch.may_have_arrived", "false"),)),
    Mutant(
        "step_of_an_earlier_leader_taken_for_uncalled", "S3", "a new leader takes what it has not called itself for never called",
        "world", ("S",),
        (expression(RUNNER, "step_of(branch) < transaction.saga->steps_taken_over", "false"),)),
]

PLAIN = "coordinator/core/transactions/saga/plain_steps.cpp"
PLAIN_CALLS = "coordinator/core/transactions/saga/plain_calls.cpp"

SAGAS += [
    Mutant(
        "plain_call_before_the_commit", "E1", "a plain service is called as soon as its announcement is proposed",
        "plain", ("E1", "S5"),
        (statement(PLAIN, "return SendDecision::when_logged;", """
            plain.is_announcing = false;
            branch.operation = Operation::commit_one_phase;
            return SendDecision::now;"""),)),
    Mutant(
        "announcement_taken_back_too_early", "E4", "a refused connection takes back the announcement of a call without an answer",
        "plain", ("E", "S"),
        (statement(PLAIN, """
            if (!branch.plain->is_unanswered) {
                log(branch, CallStage::none);
            }""", """
            branch.plain->is_unanswered = false;
            log(branch, CallStage::none);"""),)),
    Mutant(
        "refusal_counts_at_once", "E4", "a refusal counts while an earlier call may still arrive",
        "plain", ("E", "S"),
        (expression(PLAIN, "plain.announced_at < plain.no_late_call_after", "false"),)),
    Mutant(
        "question_asked_at_once", "E1", "a service is asked whether a call happened while that may still arrive",
        "plain", ("E", "S"),
        (expression(PLAIN, "turn_.now() < plain.no_late_call_after", "false"),)),
    Mutant(
        "result_used_before_it_is_logged", "E2", "a participant gets the result of a plain service that the log has not committed",
        "plain", ("E2", "E3", "S8"),
        (statement(PLAIN_CALLS, "++transaction.saga->answers_on_their_way;", "return;"),)),
    Mutant(
        "forgotten_key_repeated", "E4", "a call is repeated when the service has forgotten its key",
        "plain", ("E4",),
        (expression(PLAIN, "std::chrono::abs(turn_.wall() - plain.first_at)", "Duration::zero()"),)),
    Mutant(
        "gateway_believed_after_a_lost_answer", "E4", "an unlisted 4xx refuses a step whose earlier call has no answer",
        "plain", ("E", "S"),
        (statement(PLAIN, "input.follows_unanswered = plain.is_unanswered;", "input.follows_unanswered = false;"),)),
    Mutant(
        "later_taken_for_nothing_done", "E4", "a failure with Retry-After counts as a call without an effect",
        "plain", ("E", "S"),
        (expression(PLAIN, "std::holds_alternative<CallResult::Later>(result.answer)", """
            std::holds_alternative<CallResult::Later>(result.answer) ||
            (std::holds_alternative<CallResult::Unknown>(result.answer) &&
             std::get<CallResult::Unknown>(result.answer).retry_after.has_value())"""),)),
    Mutant(
        "sealing_undo_left_out", "S3", "a step that is given up does not get the undo that seals it",
        "plain", ("S3", "S4"),
        (expression(PLAIN_CALLS, "has_sealing_undo(transaction, step)", "false"),)),
    Mutant(
        "called_after_the_abort", "E6", "a step with nothing to undo is repeated after the abort",
        "plain", ("E6",),
        (expression(RUNNER, "!needs_no_answer(transaction, step)", "true"),)),
    Mutant(
        "aborted_past_a_plain_pivot", "S6", "a saga with plain steps is aborted while its pivot may have happened",
        "plain", ("S",),
        (expression(RUNNER, "plan.may_give_up(now)",
                    "plan.decides_first() || plan.may_give_up(now)"),)),
    Mutant(
        "lost_calls_forgotten", "E1", "a restored group takes a call for never made that its saved state does not announce",
        "plain", ("E1",),
        (expression("coordinator/core/transactions/saga/records.cpp", "step.is_plain() && is_open", "false"),),
        others_ignored=True),
]
