#pragma once

// The leader's account of max_pending_bytes: unfinished transactions, sessions and claims, by their
// weights (memory_weights.hpp). It refuses requests only. Entries and snapshots are always applied,
// so the account can exceed its limit.

#include "coordinator/core/client_requests.hpp"
#include "coordinator/core/coordinator_options.hpp"
#include "coordinator/core/replicated_state.hpp"

#include <algorithm>
#include <cstddef>
#include <optional>

namespace concordat::core {

class MemoryBudget {
public:
    MemoryBudget(const ReplicatedState& state, const CoordinatorOptions& options)
        : state_(state), options_(options) {}

    [[nodiscard]] std::size_t used() const noexcept { return counted_ + state_.locks().bytes(); }
    [[nodiscard]] bool has_room(std::size_t bytes) const noexcept {
        return used() + bytes <= options_.max_pending_bytes;
    }
    /// The refusal of a request that needs these bytes; nothing if they fit.
    /// The other arguments are for usable_reserve().
    [[nodiscard]] std::optional<Rejected> check(std::size_t bytes, std::size_t of_flow = 0,
                                                std::size_t of_caller = 0) const;
    /// The last part of the limit, so that one flow cannot shut out all others.
    [[nodiscard]] std::size_t reserve() const noexcept { return options_.max_pending_bytes / 64; }

    /// Bytes of transactions, and of commands about locks that the lock table has not applied yet.
    void add(std::size_t bytes) noexcept { counted_ += bytes; }
    void remove(std::size_t bytes) noexcept { counted_ -= std::min(counted_, bytes); }
    /// The lock table counts the sessions and claims of this leader's command from now on.
    void applied(const Command& command) noexcept;
    void end_leadership() noexcept { counted_ = 0; }

private:
    const ReplicatedState& state_;
    const CoordinatorOptions& options_;
    std::size_t counted_ = 0;
};

} // namespace concordat::core
