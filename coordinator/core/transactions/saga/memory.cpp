#include "coordinator/core/transactions/saga/memory.hpp"

#include "coordinator/core/memory_weights.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

void share(SharedBytes& own, const SharedBytes& recorded) {
    if (own != recorded && own && recorded && *own == *recorded) {
        own = recorded;
    }
}

} // namespace

std::size_t bytes_of_results(const VolatileTransaction& transaction) noexcept {
    std::size_t bytes = 0;
    if (transaction.saga) {
        for (const SharedBytes& result : transaction.saga->results) {
            bytes += weight::of(result);
        }
    }
    for (const VolatileBranch& branch : transaction.branches) {
        bytes += weight::of(branch.result);
        bytes += branch.plain ? 2 * weight::of(branch.plain->poll_target) : 0;
    }
    return bytes;
}

void share_texts(VolatileTransaction& saga, const TransactionRecord& record) {
    for (std::size_t i = 0; i < std::min(record.steps.size(), saga.saga->results.size()); ++i) {
        const BranchSpec& recorded = record.begin.branches[i];
        BranchSpec& action = action_of(saga, i).spec;
        action.step = recorded.step;
        share(action.payload, recorded.payload);
        if (const std::optional<Undo>& undo = recorded.step->undo) {
            share(undo_of(saga, i).spec.payload, undo->payload);
        }
        share(saga.saga->results[i], record.steps[i].result);
    }
}

} // namespace concordat::core
