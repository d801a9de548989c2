// A joined step holds rows while it waits for its vote, and requests that wait for those rows can
// take all threads of its service. So the participant may fetch the PREPARE with the answer to its
// step, and bring the vote with its next request. Any other request makes the leader call as usual.

#include "coordinator/core/transactions/saga/driver.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

namespace concordat::core {
namespace {

bool is_carried(const VolatileBranch& branch) {
    return (branch.transaction->saga->carried_votes & step_bit(step_of(branch))) != 0;
}

} // namespace

/// Only the id shows that the voter has the database to which the decision goes. A lost group may
/// have given out the same epoch and branch.
bool SagaDriver::may_carry(const VolatileBranch& branch) const {
    return branch.spec.step->joined && branch.spec.database != DatabaseId{} &&
           !branch.lane->is_awaited && !is_of_lost_group(*branch.transaction, state_);
}

void SagaDriver::follow_vote(VolatileBranch& branch, const StepRequest& request, bool is_new) {
    StepSet& carried = branch.transaction->saga->carried_votes;
    if (is_new) {
        if (request.carries_vote && may_carry(branch)) {
            carried |= step_bit(step_of(branch));
        }
        return;
    }
    if (!is_carried(branch) || request.carries_vote || request.stays_open) {
        return;
    }
    carried &= ~step_bit(step_of(branch));
    if (branch.step != StepState::reserving) {
        return;
    }
    if (may_carry(branch) && request.vote && request.vote->epoch == state_.epoch() &&
        request.vote->branch == called_as(branch)) {
        found(branch, {.kind = StepResult::Kind::held});
    } else {
        calls_.again_now(branch);
    }
}

std::shared_ptr<const ParticipantCall> SagaDriver::call_to_carry(VolatileBranch& branch) const {
    const auto& participants = state_.registry().participants();
    const auto place = participants.find(branch.spec.participant);
    const OpenPart* part = branch.transaction->saga->open_part(step_of(branch));
    if (!is_carried(branch) || !may_carry(branch) || branch.step != StepState::reserving ||
        place == participants.end() || (part != nullptr && part->count == 0)) {
        return nullptr;
    }
    auto call = std::make_shared<ParticipantCall>();
    calls_.describe(branch, place->second, *call);
    ++call->key.attempt; // participants count from 1
    return call;
}

} // namespace concordat::core
