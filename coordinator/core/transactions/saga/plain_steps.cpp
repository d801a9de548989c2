#include "coordinator/core/transactions/saga/plain_steps.hpp"

#include "coordinator/core/assert.hpp"
#include "coordinator/core/transactions/refusals.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

/// A poll comes after a quarter of the time for which the job has run, within these limits.
constexpr Duration first_poll_pause = std::chrono::milliseconds{250};
constexpr Duration longest_poll_pause = std::chrono::minutes{1};

constexpr const char* no_outcome_yet =
    "the service has accepted the call, and has not told its outcome";

bool is_under_way(const VolatileBranch& branch) {
    return branch.in_flight || branch.queued || branch.retry != 0 || branch.plain->is_announcing;
}

/// Of a call that is accepted. Registrations that 0.4.0 has stored have only their question.
bool is_polled(const PlainFunction& function) {
    return function.can_be_polled || function.can_be_asked;
}

/// A saga that turns back calls a step only to find out what became of it.
bool may_begin(const VolatileBranch& branch) {
    const VolatileTransaction& transaction = *branch.transaction;
    return undoes(branch) || (transaction.decision ? transaction.decision == Outcome::committed
                                                   : !transaction.saga->turned_back);
}

std::string not_quiet_for(Duration time) {
    const auto seconds = std::chrono::ceil<std::chrono::seconds>(time).count();
    return "a call may still arrive at the service; look into its books again in " +
           std::to_string(std::max<std::int64_t>(seconds, 1)) + " s, and say it then";
}

/// An announcement is good for so long. A node that has stood still may have been replaced.
Duration lease_of(const PlainFunction& function) {
    return function.lingers / 2;
}

/// A step that is undone or settled, and whose result the lost group may have sent with this call.
const Step* step_with_lost_result(const VolatileBranch& branch) {
    if (undoes(branch) || branch.plain->stage != CallStage::lost) {
        return nullptr;
    }
    VolatileTransaction& transaction = *branch.transaction;
    const StepSet gone = branch.spec.step->uses & progress_of(transaction).closed;
    for (std::size_t i = 0; i < step_of(branch); ++i) {
        if ((gone & step_bit(i)) != 0 && !transaction.saga->results[i]) {
            return action_of(transaction, i).spec.step.get();
        }
    }
    return nullptr;
}

} // namespace

// ------------------------------------------------------------------------------------- beginning

const PlainService* PlainSteps::service_of(const ParticipantName& name) const {
    const ParticipantDefinition* definition = registry_.latest(name);
    return definition == nullptr ? nullptr : definition->plain.get();
}

std::optional<Rejected> PlainSteps::check(const BranchSpec& step, const Metadata& metadata) const {
    const auto refuse = [&step](const std::string& why) {
        return rejected(RejectCode::invalid_request, "step \"" + step.step->name + "\": " + why);
    };
    if (const PlainService* service = service_of(step.participant)) {
        if (step.step->hold) {
            return refuse(
                "a plain service cannot hold; write a \"compensation\" instead of \"hold\"");
        }
        if (const std::string why =
                options_.plain_reading->validation_error(service->action, *step.payload, metadata);
            !why.empty()) {
            return refuse("the function \"do\" of '" + step.participant.value() + "' " + why);
        }
    }
    const std::optional<Undo>& undo = step.step->undo;
    const ParticipantName& name = who_undoes(step);
    const PlainService* service = service_of(name);
    if (!undo || service == nullptr) {
        return std::nullopt;
    }
    if (!service->undo) {
        return refuse("the plain service '" + name.value() +
                      "' has no function \"undo\"; register one, or say \"compensation\": null");
    }
    const std::string why = options_.plain_reading->validation_error(
        *service->undo, undo->payload ? *undo->payload : *step.payload, metadata);
    return why.empty()
               ? std::nullopt
               : std::optional{refuse("the function \"undo\" of '" + name.value() + "' " + why)};
}

void PlainSteps::mark(BranchSpec& step) {
    const bool is_plain = service_of(step.participant) != nullptr;
    const bool has_plain_undo = step.step->undo && service_of(who_undoes(step)) != nullptr;
    if (!is_plain && !has_plain_undo) {
        return;
    }
    Step marked = *step.step;
    if (is_plain) {
        marked.plain_secret = secrets_.next();
    }
    if (marked.undo && has_plain_undo) {
        marked.undo->plain_secret = secrets_.next();
    }
    step.step = std::make_shared<const Step>(std::move(marked));
}

void PlainSteps::attach(VolatileBranch& branch) const {
    // A registration stays while an unfinished transaction names it, and so do its functions.
    const ParticipantDefinition* definition = registry_.latest(branch.spec.participant);
    CONCORDAT_ASSERT(definition != nullptr && definition->plain != nullptr);
    const PlainService& service = *definition->plain;
    branch.plain = std::make_unique<PlainCalls>();
    branch.plain->service = definition->plain;
    branch.plain->function = &service.function(undoes(branch));
}

void PlainSteps::resume(VolatileBranch& branch, CallStage stage, WallTime first_at,
                        const SharedBytes& poll_target) {
    PlainCalls& plain = *branch.plain;
    plain.poll_target = stage == CallStage::accepted ? poll_target : nullptr;
    plain.stage = stage;
    plain.first_at = first_at;
    plain.open_since = turn_.now();
    plain.is_unanswered = stage == CallStage::announced || stage == CallStage::lost;
    if (plain.is_unanswered) {
        plain.no_late_call_after = turn_.now() + max_call_lifetime(branch);
    }
}

Duration PlainSteps::max_call_lifetime(const VolatileBranch& branch) const {
    const PlainFunction& function = *branch.plain->function;
    const Duration timeout =
        branch.spec.call_timeout.value_or(registry_.latest(branch.spec.participant)->call_timeout);
    return lease_of(function) + timeout + function.lingers;
}

// --------------------------------------------------------------------------------------- calling

void PlainSteps::advance(VolatileBranch& branch) {
    if (!is_under_way(branch)) {
        calls_.again_now(branch);
    }
}

SendDecision PlainSteps::gate_call(VolatileBranch& branch, bool is_logged) {
    PlainCalls& plain = *branch.plain;
    plain.is_announcing = plain.is_announcing && !is_logged;
    if (!is_wanted(branch) || plain.is_in_doubt || plain.is_announcing || branch.in_flight) {
        return SendDecision::never;
    }
    if (plain.stage == CallStage::accepted) {
        if (!plain.function->can_be_polled &&
            !options_.plain_reading->starts_jobs(*plain.function)) {
            doubt(
                branch,
                R"(status 202: the service may still refuse the work. End this step, and then add )"
                R"({"202": "done"} to "answers", or {"202": "wait"} with a poll or a webhook)");
            return SendDecision::never;
        }
        if (is_polled(*plain.function)) {
            branch.operation = Operation::learn;
            return SendDecision::now;
        }
        if (branch.step == StepState::closing) {
            branch.last_error = no_outcome_yet;
        }
        return SendDecision::never;
    }
    if (is_logged) {
        return send_announced(branch);
    }
    if (plain.is_unanswered) {
        return find_out(branch);
    }
    return may_begin(branch) ? announce(branch) : SendDecision::never;
}

/// The service still knows its key when the call arrives. Time is that of the nodes' clocks.
bool PlainSteps::may_repeat(const VolatileBranch& branch) const {
    const PlainCalls& plain = *branch.plain;
    return std::chrono::abs(turn_.wall() - plain.first_at) + max_call_lifetime(branch) <
           plain.function->remembers;
}

SendDecision PlainSteps::find_out(VolatileBranch& branch) {
    const PlainCalls& plain = *branch.plain;
    if (const Step* used = step_with_lost_result(branch)) {
        doubt(branch, "the call cannot be repeated: the result of step \"" + used->name +
                          "\" was lost with the old group");
        return SendDecision::never;
    }
    // A question may help where repetitions have not, as when their answers prove nothing.
    if (may_repeat(branch) && !(plain.is_overdue && plain.function->can_be_asked)) {
        return announce(branch);
    }
    const std::string cause =
        branch.last_error.empty() ? "an earlier leader may have called" : branch.last_error;
    if (!plain.function->can_be_asked) {
        const bool has_keys = plain.function->remembers != Duration::zero();
        doubt(branch, has_keys ? "no call was answered, and the service may have forgotten the key"
                               : cause);
        return SendDecision::never;
    }
    if (turn_.now() < plain.no_late_call_after) {
        calls_.again_after(branch, cause, plain.no_late_call_after - turn_.now());
        return SendDecision::never;
    }
    branch.operation = Operation::learn;
    return SendDecision::now;
}

SendDecision PlainSteps::announce(VolatileBranch& branch) {
    PlainCalls& plain = *branch.plain;
    if (!plain.is_unanswered) {
        plain.first_at = turn_.wall();
        plain.open_since = turn_.now();
    }
    plain.announced_at = turn_.now();
    plain.is_announcing = true;
    log(branch, CallStage::announced);
    return SendDecision::when_logged;
}

SendDecision PlainSteps::send_announced(VolatileBranch& branch) {
    const PlainCalls& plain = *branch.plain;
    if (plain.stage != CallStage::announced) { // a hook or a person has answered meanwhile
        advance(branch);
        return SendDecision::never;
    }
    const bool is_late = turn_.now() > plain.announced_at + lease_of(*plain.function);
    if (is_late || !(plain.is_unanswered || may_begin(branch))) {
        nothing_was_done(branch);
        if (is_late) {
            calls_.again_later(
                branch, "not sent: the log took more than half of \"lingers\" to announce it");
        }
        return SendDecision::never;
    }
    branch.operation = Operation::commit_one_phase;
    return SendDecision::now;
}

void PlainSteps::fill(const VolatileBranch& branch, ParticipantCall& call) const {
    const PlainCalls& plain = *branch.plain;
    const Step& step = *action_of(*branch.transaction, step_of(branch)).spec.step;
    add_payload(branch, call);
    const bool asks = branch.operation == Operation::learn;
    PlainInput input{.service = plain.service,
                     .step = step.name,
                     .is_undo = undoes(branch),
                     .secret = step.secret_of(undoes(branch)),
                     .attempt = branch.tries,
                     .not_after =
                         asks ? Instant::max() : plain.announced_at + lease_of(*plain.function),
                     .is_later_run = branch.run > 0,
                     .polls = plain.stage == CallStage::accepted,
                     .poll_target = plain.poll_target};
    input.follows_unanswered = plain.is_unanswered;
    call.plain = std::make_shared<const PlainInput>(std::move(input));
}

void PlainSteps::log(VolatileBranch& branch, CallStage stage) {
    branch.plain->stage = stage;
    turn_.propose(StepBegun{branch.transaction->xid, step_of(branch), undoes(branch), branch.run,
                            stage, branch.plain->first_at, branch.plain->poll_target});
}

/// By the latest call.
void PlainSteps::nothing_was_done(VolatileBranch& branch) {
    if (!branch.plain->is_unanswered) {
        log(branch, CallStage::none);
    }
}

// --------------------------------------------------------------------------------------- answers

StepResult PlainSteps::answered(VolatileBranch& branch, CallResult& result) {
    const auto* decided = std::get_if<CallResult::Decided>(&result.answer);
    if (auto* running = std::get_if<CallResult::Done>(&result.answer)) {
        accepted(branch, std::move(*running));
        return {};
    }
    if (decided != nullptr && decided->outcome == Outcome::committed) {
        return hooked(branch, std::move(result.answer));
    }
    return branch.operation == Operation::learn ? question_answered(branch, result)
                                                : call_answered(branch, result);
}

/// The service works on the call: it says so to the call itself, to a question or to a poll.
void PlainSteps::accepted(VolatileBranch& branch, CallResult::Done&& running) {
    PlainCalls& plain = *branch.plain;
    if (plain.stage != CallStage::accepted) {
        set_doubt(branch, false, false);
        plain.is_unanswered = false;
        plain.late_refusal.clear();
        plain.poll_target = std::move(running.poll_target);
        log(branch, CallStage::accepted);
        live_.note(*branch.transaction, EventKind::step_accepted, &branch);
    }
    branch.last_error = plain.is_overdue ? no_outcome_yet : "";
    if (!is_polled(*plain.function)) {
        advance(branch);
        return;
    }
    const Duration pause =
        std::clamp((turn_.now() - plain.open_since) / 4, first_poll_pause, longest_poll_pause);
    calls_.pause(branch,
                 std::clamp(running.retry_after.value_or(pause), pause, max_plain_retry_after));
}

StepResult PlainSteps::call_answered(VolatileBranch& branch, CallResult& result) {
    PlainCalls& plain = *branch.plain;
    if (auto* refusal = std::get_if<CallResult::Refused>(&result.answer)) {
        return refusal_heard(branch, std::move(refusal->reason), result.was_sent);
    }
    if (std::holds_alternative<CallResult::Later>(result.answer)) {
        nothing_was_done(branch);
    } else {
        plain.is_unanswered = true;
        plain.no_late_call_after =
            std::max(plain.no_late_call_after, turn_.now() + plain.function->lingers);
    }
    calls_.again_later(branch, result);
    return {};
}

/// Not `was_sent`: no request can be made of what the saga has.
StepResult PlainSteps::refusal_heard(VolatileBranch& branch, std::string reason, bool was_sent) {
    PlainCalls& plain = *branch.plain;
    if (plain.is_unanswered && !was_sent) {
        doubt(branch, std::move(reason));
        return {};
    }
    // A submitted saga aborts now, and its undo shuts out a call that comes late.
    const bool will_be_sealed = !undoes(branch) && branch.transaction->begin.mode == Mode::submit &&
                                has_sealing_undo(*branch.transaction, step_of(branch));
    if (plain.is_unanswered && plain.announced_at < plain.no_late_call_after && !will_be_sealed &&
        !options_.plain_reading->stores_refusals(*plain.function)) {
        plain.late_refusal = reason;
        calls_.again_after(branch, reason + ", but an earlier call may still arrive",
                           std::max(plain.no_late_call_after - turn_.now(), Duration::zero()));
        return {};
    }
    finish(branch);
    return {.kind = StepResult::Kind::refused, .reason = std::move(reason)};
}

/// It was asked when no call could arrive any more, or it was polled. A call that the service has
/// accepted has happened, whatever a poll finds.
StepResult PlainSteps::question_answered(VolatileBranch& branch, CallResult& result) {
    if (std::holds_alternative<CallResult::Decided>(result.answer) &&
        branch.plain->stage != CallStage::accepted) {
        branch.plain->is_unanswered = false;
        set_doubt(branch, false, false);
        nothing_was_done(branch);
        calls_.again_later(branch, "the service says that the call did not happen");
    } else if (!std::holds_alternative<CallResult::Refused>(result.answer)) {
        calls_.again_later(branch, result);
    } else if (result.was_sent) {
        return hooked(branch, std::move(result.answer));
    } else {
        doubt(branch, std::move(std::get<CallResult::Refused>(result.answer).reason));
    }
    return {};
}

/// The service speaks of a call that it has got. So no other one is on its way, or it knows the
/// key.
StepResult PlainSteps::hooked(VolatileBranch& branch, CallResult::Answer&& answer) {
    if (auto* refusal = std::get_if<CallResult::Refused>(&answer)) {
        finish(branch);
        return {.kind = StepResult::Kind::refused, .reason = std::move(refusal->reason)};
    }
    auto& returned = std::get<CallResult::Decided>(answer).result;
    if (!returned && !undoes(branch)) {
        branch.plain->is_unanswered = true;
        doubt(branch, std::move(returned.error()));
        return {};
    }
    finish(branch);
    return {.kind = StepResult::Kind::done, .result = returned ? std::move(*returned) : nullptr};
}

// ---------------------------------------------------------------------------------------- people

std::expected<StepResult, std::string> PlainSteps::answered(VolatileBranch& branch,
                                                            const AnswerRequest& person) {
    const PlainCalls& plain = *branch.plain;
    if (!is_wanted(branch) || !lacks_outcome(plain)) {
        return std::unexpected("no answer of the service is missing");
    }
    if (person.is_done) {
        const SharedBytes& known = branch.transaction->saga->results[step_of(branch)];
        const SharedBytes& result = plain.was_done ? known : person.result;
        if (!result && !undoes(branch) && plain.function->has_result) {
            return std::unexpected("its function has a \"result\": say that too, as the function "
                                   "would have picked it");
        }
        const VolatileBranch& undo = undo_of(*branch.transaction, step_of(branch));
        if (result && !undoes(branch) && undo.plain && !plain.was_done) {
            const std::string why =
                options_.plain_reading->result_validation_error(*undo.plain->function, *result);
            if (!why.empty()) {
                return std::unexpected("its undo could not be called with this result: it " + why);
            }
        }
        finish(branch);
        return StepResult{.kind = StepResult::Kind::done,
                          .result = undoes(branch) ? nullptr : result};
    }
    if (plain.was_done) {
        return std::unexpected(
            "it was done before the state was saved; if it is undone since, abort the saga");
    }
    if (std::string why = wait_for_quiet(branch); !why.empty()) {
        return std::unexpected(std::move(why));
    }
    finish(branch);
    if (plain.function->remembers != Duration::zero()) { // it may have saved an error under the key
        branch.run = std::min<std::uint16_t>(branch.run + 1, last_run);
    }
    log(branch, CallStage::none);
    branch.last_error.clear();
    if (branch.step == StepState::running) {
        move_to(branch, StepState::waiting);
    }
    if (is_wanted(branch)) {
        advance(branch);
    }
    return StepResult{};
}

void PlainSteps::expect_late_call(VolatileBranch& action) const {
    action.plain->no_late_call_after = turn_.now() + max_call_lifetime(action);
}

std::string PlainSteps::wait_for_quiet(VolatileBranch& branch) {
    const PlainCalls& plain = *branch.plain;
    VolatileTransaction& transaction = *branch.transaction;
    if ((transaction.saga->sealed_by_undo & step_bit(step_of(branch))) != 0) {
        const Instant no_late_call_after =
            action_of(transaction, step_of(branch)).plain->no_late_call_after;
        if (turn_.now() < no_late_call_after) {
            return not_quiet_for(no_late_call_after - turn_.now());
        }
    }
    const bool is_calling = branch.in_flight && branch.operation == Operation::commit_one_phase;
    const Instant no_late_call_after =
        is_calling ? plain.announced_at + max_call_lifetime(branch) : plain.no_late_call_after;
    if (!is_calling && (!plain.is_unanswered || turn_.now() >= no_late_call_after)) {
        return {};
    }
    if (plain.is_unanswered) {
        doubt(branch, "an operator looks into the service's books");
    }
    return not_quiet_for(no_late_call_after - turn_.now());
}

bool PlainSteps::may_have_unknown_job(const VolatileBranch& branch) const {
    VolatileTransaction& transaction = *branch.transaction;
    const auto starts_jobs = options_.plain_reading->starts_jobs;
    const bool replaces_answer =
        (transaction.saga->sealed_by_undo & step_bit(step_of(branch))) != 0;
    return (branch.plain->is_unanswered && starts_jobs(*branch.plain->function)) ||
           (replaces_answer &&
            starts_jobs(*action_of(transaction, step_of(branch)).plain->function));
}

/// A step on which the decision depends has until the deadline. Any other call has the saga's
/// timeout from its own beginning. Calls that fail get less when the saga cannot turn back any
/// more.
Instant PlainSteps::overdue_at(const VolatileBranch& branch) const {
    const VolatileTransaction& transaction = *branch.transaction;
    const PlainCalls& plain = *branch.plain;
    const bool is_decisive =
        !undoes(branch) && (transaction.saga->plan.decisive() & step_bit(step_of(branch))) != 0;
    Instant end = plain.open_since + transaction.begin.timeout;
    if (is_decisive) { // a leader that takes over a decided saga sets no deadline
        end = transaction.deadline != Instant{}
                  ? transaction.deadline
                  : turn_.now() +
                        (transaction.begin.created_at + transaction.begin.timeout - turn_.wall());
    }
    if (plain.stage != CallStage::accepted && !(is_decisive && branch.step == StepState::running)) {
        end = std::min(end, plain.open_since + options_.attention_after);
    }
    return std::max(end, plain.open_since + options_.silence_holds_up);
}

std::optional<Instant> PlainSteps::watch(VolatileBranch& branch) {
    const PlainCalls& plain = *branch.plain;
    if (!is_wanted(branch) || !lacks_outcome(plain) || plain.is_overdue || plain.is_in_doubt) {
        return std::nullopt;
    }
    if (const Instant at = overdue_at(branch); turn_.now() < at) {
        return at;
    }
    if (branch.last_error.empty()) {
        branch.last_error = plain.stage == CallStage::accepted ? no_outcome_yet : "no answer";
    }
    set_doubt(branch, false, true);
    live_.note(*branch.transaction, EventKind::step_in_doubt, &branch, branch.last_error);
    return std::nullopt;
}

void PlainSteps::doubt(VolatileBranch& branch, std::string why) {
    if (branch.plain->is_in_doubt) {
        return;
    }
    set_doubt(branch, true, branch.plain->is_overdue);
    calls_.stop(branch);
    live_.note(*branch.transaction, EventKind::step_in_doubt, &branch, why);
    branch.last_error = std::move(why);
}

void PlainSteps::end_doubt(VolatileBranch& branch) {
    set_doubt(branch, false, branch.plain->is_overdue);
}

/// Operators see both as the phase `in_doubt`.
void PlainSteps::set_doubt(VolatileBranch& branch, bool is_in_doubt, bool is_overdue) {
    PlainCalls& plain = *branch.plain;
    const bool was_shown = plain.is_in_doubt || plain.is_overdue;
    plain.is_in_doubt = is_in_doubt;
    plain.is_overdue = is_overdue;
    if (was_shown != (is_in_doubt || is_overdue)) {
        StepSet& steps = branch.transaction->saga->in_doubt;
        const StepSet step = step_bit(step_of(branch));
        steps = was_shown ? steps & ~step : steps | step;
        in_doubt_ = was_shown ? in_doubt_ - 1 : in_doubt_ + 1;
    }
}

void PlainSteps::finish(VolatileBranch& branch) {
    set_doubt(branch, false, false);
    calls_.stop(branch);
    branch.in_flight = false;
    branch.plain->stage = CallStage::none;
    branch.plain->is_unanswered = false;
    branch.plain->was_done = false;
    branch.plain->poll_target = nullptr;
}

} // namespace concordat::core
