// What clients ask about the steps of a saga: whether it can begin with them, one more step, the
// commit of an interactive one, and a step that a person has seen to.

#include "coordinator/core/memory_weights.hpp"
#include "coordinator/core/transactions/refusals.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"
#include "coordinator/core/transactions/transactions.hpp"
#include "coordinator/core/transactions/unknown_xid.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

/// Of transactions.max_pending_size: what decided sagas may hold for one participant.
constexpr std::size_t held_share = 8;
/// Of the same: what sagas leave free for others if a participant of theirs does not answer.
constexpr std::size_t spared_share = 4;

constexpr const char* other_step = "the saga has another step of this name";

bool was_settled(const TransactionRecord& record, const std::string& step) {
    for (std::size_t i = 0; i < record.steps.size(); ++i) {
        if (record.begin.branches[i].step->name == step) {
            return record.steps[i].how == StepEnd::settled;
        }
    }
    return false;
}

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

void Transactions::serve(RequestToken token, StepRequest&& request, bool confirmed) {
    const Step& wanted = *request.branch.step;
    // The callees of a joined transaction are other callers. Its owner commits only their receipts.
    const auto is_forbidden = [&](const Begin& begin) {
        return (!wanted.joined || !begin.joined || !request.counts.empty()) &&
               is_of_other_caller(token, begin, request.owner);
    };
    VolatileTransaction* transaction = live_.find(request.xid);
    if (transaction == nullptr) {
        if (const TransactionRecord* record = find_or_remember(request.xid); record == nullptr) {
            reject_unknown_xid(turn_, token, request.xid, confirmed,
                               [&] { confirm(token, std::move(request)); });
        } else if (!is_forbidden(record->begin)) {
            answer_ended_step(token, request, *record);
        }
        return;
    }
    if (is_forbidden(transaction->begin)) {
        return;
    }
    auto step = find_step(*transaction, wanted.name);
    if (step && transaction->branches[2UL * *step].spec.step->digest != wanted.digest) {
        turn_.reject(token, RejectCode::step_reused, other_step, request.xid);
        return;
    }
    if ((!step && !may_join(token, *transaction, request.branch)) ||
        !turn_.has_room(token, step.has_value())) {
        return;
    }
    const bool is_new = !step;
    if (is_new) {
        step = static_cast<std::uint16_t>(transaction->saga->results.size());
        registry_.bind(request.branch);
        sagas_.enlist(*transaction, std::move(request.branch));
    }
    sagas_.follow_part(action_of(*transaction, *step), request, is_new);
    Waiter waiter;
    waiter.token = token;
    waiter.purpose = Waiter::Purpose::step;
    waiter.stays_open = request.stays_open;
    waiter.step = *step;
    clients_.add(*transaction, waiter, request.wait_limit);
    clients_.settle(*transaction); // it may have ended long ago
}

/// A program that runs again after its commit hears what it has heard before. The reason of an
/// abort is only for the transaction's caller.
void Transactions::answer_ended_step(RequestToken token, const StepRequest& request,
                                     const TransactionRecord& record) {
    const Step& wanted = *request.branch.step;
    const std::vector<BranchSpec>& steps = record.begin.branches;
    const auto known = std::ranges::find_if(steps, [&wanted](const BranchSpec& branch) {
        return branch.step && branch.step->name == wanted.name;
    });
    const Decide& decision = decision_of(record);
    if (decision.outcome == Outcome::aborted && !belongs_to(record.begin, request.owner)) {
        turn_.reject(token, RejectCode::registration_closed, "already aborted", request.xid);
    } else if (decision.outcome == Outcome::aborted || known == steps.end()) {
        turn_.reject(token, RejectCode::registration_closed,
                     already(decision) + (decision.outcome == Outcome::aborted ? ""
                                          : steps.empty() ? "; its steps are forgotten"
                                                          : ", without a step of this name"),
                     request.xid);
    } else if (known->step->digest != wanted.digest) {
        turn_.reject(token, RejectCode::step_reused, other_step, request.xid);
    } else {
        clients_.reply(token, record, false, false, false,
                       static_cast<std::uint16_t>(known - steps.begin()));
    }
}

/// False when the client has its refusal.
bool Transactions::may_join(RequestToken token, const VolatileTransaction& transaction,
                            const BranchSpec& step) {
    std::optional<Rejected> refusal;
    const bool is_open = transaction.saga && transaction.stage == Stage::open &&
                         !transaction.decision && !transaction.saga->turned_back;
    if (transaction.stage == Stage::queued) {
        refusal.emplace().code = RejectCode::lock_taken;
        refusal->detail = waits_for_locks;
    } else if (!is_open) {
        refusal.emplace().code = RejectCode::registration_closed;
        refusal->detail = "it takes no steps";
    } else if (transaction.begin.joined != (step.step->joined != nullptr)) {
        refusal.emplace().code = RejectCode::registration_closed;
        refusal->detail = transaction.begin.joined ? "it takes only steps with \"joined\""
                                                   : "it was opened without \"joined\"";
    } else if (transaction.saga->results.size() >= max_steps) {
        refusal.emplace().code = RejectCode::too_many_branches;
        refusal->detail = "at most 64 steps";
    } else if (refusal = check_branch(step); !refusal) {
        refusal = sagas_.check_step(step, calls_.metadata_of(transaction));
    }
    if (!refusal && registry_.latest(step.participant)->paused &&
        (transaction.saga->plan.on_hold() & ~progress_of(transaction).closed) != 0) {
        refusal =
            rejected(RejectCode::participant_paused,
                     why_paused(step.participant, registry_.latest(step.participant)->pause_cause) +
                         ". The saga's steps on hold would keep their locks");
    }
    if (!refusal) {
        refusal = budget_.check(weight::of(step), transaction.flow->usage.bytes,
                                transaction.flow->caller->usage.bytes);
    }
    if (refusal) {
        refusal->xid = transaction.xid;
        turn_.reply(token, std::move(*refusal));
        return false;
    }
    return true;
}

void Transactions::serve(RequestToken token, SettleRequest&& request, bool confirmed) {
    VolatileTransaction* transaction = live_.find(request.xid);
    if (transaction == nullptr) {
        if (const TransactionRecord* record = find_or_remember(request.xid)) {
            if (was_settled(*record, request.step)) {
                clients_.reply(token, *record, false, false, true);
            } else {
                turn_.reject(token, RejectCode::nothing_to_settle, "the transaction is finished",
                             request.xid);
            }
        } else {
            reject_unknown_xid(turn_, token, request.xid, confirmed,
                               [&] { confirm(token, std::move(request)); });
        }
        return;
    }
    if (transaction->stage == Stage::one_phase && !transaction->decision && request.force &&
        request.step == "0") {
        if (turn_.has_room(token)) { // the operator's word stands in for the seal
            transaction->one_phase_sent = false;
            transaction->branches.front().may_be_prepared = false;
            registry_.audit(std::move(request.who), "settle", request.xid.value(),
                            "0: " + request.why);
            transaction->driver->abort(*transaction, DecisionReason::operator_aborted,
                                       std::move(request.why));
            answer_later(token, request.xid);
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
    Waiter waiter;
    waiter.token = token;
    waiter.purpose = Waiter::Purpose::settle;
    waiter.step = *step;
    const std::optional<Duration> wait_limit = request.wait_limit;
    if (auto why_not = sagas_.settle(*transaction, *step, std::move(request))) {
        turn_.reject(token, RejectCode::nothing_to_settle, std::move(*why_not), transaction->xid);
        return;
    }
    clients_.add(*transaction, waiter, wait_limit);
    clients_.settle(*transaction); // it may have come before
}

} // namespace concordat::core
