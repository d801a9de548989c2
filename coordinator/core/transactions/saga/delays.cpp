// Steps that start some time after those before them have ended.

#include "coordinator/core/transactions/saga/driver.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>

namespace concordat::core {

void SagaDriver::note_time(VolatileBranch& branch, WallTime done) {
    if (std::vector<WallTime>& done_at = branch.transaction->saga->done_at; !done_at.empty()) {
        done_at[step_of(branch)] = done;
    }
}

/// Its turn has come. The delay goes on under a new leader by the clocks of both, and is never
/// longer than all of it.
bool SagaDriver::is_due(VolatileBranch& branch) {
    const Duration delay = branch.spec.step->delay;
    if (delay == Duration::zero()) {
        return true;
    }
    VolatileTransaction& transaction = *branch.transaction;
    Saga& saga = *transaction.saga;
    const std::size_t step = step_of(branch);
    if ((saga.delayed & step_bit(step)) == 0) {
        saga.delayed |= step_bit(step);
        WallTime from = transaction.begin.created_at;
        for (std::size_t earlier = 0; earlier < step; ++earlier) {
            if ((saga.plan.before(step) & step_bit(earlier)) != 0) {
                // Of a step on hold, or one that was settled, nobody has noted the time.
                from = std::max(from, saga.done_at[earlier] == WallTime{} ? turn_.wall()
                                                                          : saga.done_at[earlier]);
            }
        }
        const Duration left =
            std::clamp<Duration>(delay - (turn_.wall() - from), Duration::zero(), delay);
        branch.since = turn_.now() + left;
        live_.note(transaction, EventKind::step_delayed, &branch,
                   std::to_string(std::chrono::ceil<std::chrono::seconds>(left).count()) + " s");
    }
    if (turn_.now() < branch.since) {
        life_.wake_at(transaction, branch.since);
        return false;
    }
    return true;
}

} // namespace concordat::core
