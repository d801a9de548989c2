#include "coordinator/core/transactions/saga/step_requests.hpp"

#include "coordinator/core/memory_weights.hpp"
#include "coordinator/core/transactions/begin.hpp"
#include "coordinator/core/transactions/refusals.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

constexpr const char* other_step = "the saga has another step of this name";

bool was_settled(const TransactionRecord& record, const std::string& step) {
    for (std::size_t i = 0; i < record.steps.size(); ++i) {
        if (record.begin.branches[i].step->name == step) {
            return record.steps[i].how == StepEnd::settled;
        }
    }
    return false;
}

} // namespace

void StepRequests::serve(RequestToken token, StepRequest&& request, bool confirmed) {
    const Step& wanted = *request.branch.step;
    // The callees of a joined transaction are other callers. Its owner commits only their receipts.
    const auto is_forbidden = [&](const Begin& begin) {
        return (!wanted.joined || !begin.joined || !request.counts.empty()) &&
               is_of_other_caller(turn_, token, begin, request.owner);
    };
    VolatileTransaction* transaction = live_.find(request.xid);
    if (transaction == nullptr) {
        if (const TransactionRecord* record = records_.find_or_remember(request.xid);
            record == nullptr) {
            reject_unknown_xid(turn_, *this, token, std::move(request), confirmed);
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
void StepRequests::answer_ended_step(RequestToken token, const StepRequest& request,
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
bool StepRequests::may_join(RequestToken token, const VolatileTransaction& transaction,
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
    } else if (refusal = check_branch(registry_, options_, step); !refusal) {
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

void StepRequests::serve(RequestToken token, SettleRequest&& request, bool confirmed) {
    VolatileTransaction* transaction = live_.find(request.xid);
    if (transaction == nullptr) {
        if (const TransactionRecord* record = records_.find_or_remember(request.xid)) {
            if (was_settled(*record, request.step)) {
                clients_.reply(token, *record, false, false, true);
            } else {
                turn_.reject(token, RejectCode::nothing_to_settle, "the transaction is finished",
                             request.xid);
            }
        } else {
            reject_unknown_xid(turn_, *this, token, std::move(request), confirmed);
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
            clients_.answer_later(token, request.xid);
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
