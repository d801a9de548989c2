// Whether a saga can begin with its steps, and the commit of an interactive one.

#include "coordinator/core/transactions/refusals.hpp"
#include "coordinator/core/transactions/saga/driver.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

namespace concordat::core {
namespace {

/// Of transactions.max_pending_size: what decided sagas may hold for one participant.
constexpr std::size_t held_share = 8;
/// Of the same: what sagas leave free for others if a participant of theirs does not answer.
constexpr std::size_t spared_share = 4;

/// An earlier leader may have told the program what this one has not heard yet. An open part votes
/// only now.
bool expects_answer(const VolatileTransaction& transaction) {
    const Saga& saga = *transaction.saga;
    const SagaProgress now = progress_of(transaction);
    for (std::size_t i = 0; i < saga.results.size(); ++i) {
        const bool is_late = i < saga.steps_taken_over || saga.open_part(i) != nullptr;
        if (is_late && ((now.done | now.closed) & step_bit(i)) == 0) {
            return true;
        }
    }
    return false;
}

/// Names a step of a joined transaction that the commit lacks. Even a refused one counts: its
/// participant may have prepared it.
std::optional<std::string> missing_receipt(const VolatileTransaction& transaction, StepSet named) {
    for (std::size_t i = 0; i < transaction.saga->results.size(); ++i) {
        const BranchSpec& spec = transaction.branches[2 * i].spec;
        if (spec.step->joined && (named & step_bit(i)) == 0) {
            return "the caller has no receipt for a request to " + spec.participant.value() +
                   ": its response was lost, or the request was doubled";
        }
    }
    return std::nullopt;
}

} // namespace

std::optional<Rejected> SagaDriver::check(const BeginRequest& request) const {
    if (request.branches.size() > max_steps ||
        (request.mode == Mode::interactive && !request.branches.empty())) {
        return rejected(RejectCode::invalid_request,
                        "a saga is submitted with at most 64 steps, or opened without any");
    }
    bool is_decisive = true;
    for (const BranchSpec& step : request.branches) {
        if (auto refusal = check_step(step, request.metadata)) {
            return refusal;
        }
        if (is_decisive && step.step->delay >= request.timeout.value_or(options_.default_timeout)) {
            return rejected(
                RejectCode::invalid_request,
                "step \"" + step.step->name +
                    "\": its delay ends after the deadline; give the saga a longer \"timeout\"");
        }
        is_decisive = is_decisive && !step.step->pivot;
    }
    return std::nullopt;
}

std::optional<Rejected> SagaDriver::check_step(const BranchSpec& step,
                                               const Metadata& metadata) const {
    const ParticipantName& other = who_undoes(step);
    if (!registry_.knows(other)) {
        return rejected(RejectCode::unknown_participant,
                        "participant '" + other.value() + "' is not registered");
    }
    for (const ParticipantName& called : {other, step.participant}) {
        if (calls_.held_bytes(called) > options_.max_pending_bytes / held_share) {
            return overloaded(Limit::payloads,
                              "the payloads of sagas that wait for participant '" + called.value() +
                                  "' fill the memory that it may use; it answers too little");
        }
        if (!budget_.has_room(options_.max_pending_bytes / spared_share) &&
            calls_.is_silent(called)) {
            return overloaded(Limit::payloads, "participant '" + called.value() +
                                                   "' does not answer, and three quarters of "
                                                   "transactions.max_pending_size are in use");
        }
    }
    return plain_.check(step, metadata);
}

std::optional<std::string> SagaDriver::commit(VolatileTransaction& transaction,
                                              const DecideRequest& request) {
    StepSet named = 0;
    for (const std::string& name : request.steps.value_or(std::vector<std::string>{})) {
        const auto step = find_step(transaction, name);
        if (!step) {
            return steps_differ(transaction, "there is no step \"" + name + "\"");
        }
        named |= step_bit(*step);
    }
    std::optional<StepSet>& waits = transaction.saga->commit_waits;
    if (waits && *waits != named) {
        return "another commit with other steps waits";
    }
    if (auto missing = missing_receipt(transaction, named)) { // that step may never answer
        return steps_differ(transaction, std::move(*missing));
    }
    close_parts(transaction, request.counts);
    if (transaction.begin.joined && transaction.decision) {
        return std::nullopt; // the client hears of the abort
    }
    if (waits || (expects_answer(transaction) && !waits_for_person(transaction))) {
        waits = named;
        close_uncounted_parts(transaction, named);
        watch_open_parts(transaction);
        clients_.settle(transaction);
        return std::nullopt;
    }
    return commit_steps(transaction, named);
}

void SagaDriver::commit_when_answered(VolatileTransaction& transaction) {
    std::optional<StepSet>& waits = transaction.saga->commit_waits;
    if (!waits || expects_answer(transaction)) {
        return;
    }
    const StepSet named = *waits;
    waits.reset();
    if (const auto why_not = commit_steps(transaction, named)) {
        clients_.reject_commits(transaction, *why_not);
    }
}

std::optional<std::string> SagaDriver::commit_steps(VolatileTransaction& transaction,
                                                    StepSet named) {
    if (auto missing = missing_receipt(transaction, named)) { // added while the commit waited
        return steps_differ(transaction, std::move(*missing));
    }
    const SagaProgress now = progress_of(transaction);
    for (std::size_t i = 0; i < transaction.saga->results.size(); ++i) {
        const bool is_done = (now.done & step_bit(i)) != 0;
        const bool is_open = !is_done && (now.closed & step_bit(i)) == 0;
        const bool is_named = (named & step_bit(i)) != 0;
        if (is_open || is_done != is_named) {
            return steps_differ(
                transaction, "the step \"" + action_of(transaction, i).spec.step->name + "\" " +
                                 (is_open    ? "has not answered yet"
                                  : is_named ? "was refused"
                                             : "is done, and is not among those that are to stay"));
        }
    }
    live_.note(transaction, EventKind::commit_requested);
    decide(transaction, Outcome::committed);
    return std::nullopt;
}

std::optional<std::string> SagaDriver::steps_differ(VolatileTransaction& transaction,
                                                    std::string why) {
    if (!transaction.begin.joined || is_of_lost_group(transaction, state_)) {
        return why; // a lost group may have had these steps, and committed them
    }
    abort(transaction, DecisionReason::client_aborted, std::move(why));
    return std::nullopt;
}

} // namespace concordat::core
