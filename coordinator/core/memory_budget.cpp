#include "coordinator/core/memory_budget.hpp"

#include "coordinator/core/memory_weights.hpp"
#include "coordinator/core/transactions/refusals.hpp"

#include <string>
#include <variant>

namespace concordat::core {

std::optional<Rejected> MemoryBudget::check(std::size_t bytes, std::size_t of_flow,
                                            std::size_t of_caller) const {
    if (has_room(bytes + reserve() -
                 usable_reserve(reserve(), reserve() / 4, of_flow, of_caller))) {
        return std::nullopt;
    }
    return overloaded(Limit::payloads,
                      "unfinished transactions, sessions and claims take " +
                          std::to_string(used()) + " bytes, this request needs " +
                          std::to_string(bytes) +
                          " more, and transactions.max_pending_size allows " +
                          std::to_string(options_.max_pending_bytes) +
                          (has_room(bytes) ? ", of which the rest is kept for smaller flows" : ""));
}

void MemoryBudget::applied(const Command& command) noexcept {
    if (const auto* session = std::get_if<OpenSession>(&command)) {
        remove(weight::of_session(*session));
    } else if (const auto* claim = std::get_if<ClaimLocks>(&command)) {
        remove(weight::of_claim(claim->locks));
    } else if (const auto* words = std::get_if<DescribeSession>(&command)) {
        remove(weight::of(words->metadata));
    } else if (const auto* begin = std::get_if<LockedBegin>(&command)) {
        remove(weight::of_locks(begin->locks));
    }
}

} // namespace concordat::core
