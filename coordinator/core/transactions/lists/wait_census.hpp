#pragma once

// The leader's count of all waiting transactions, by cause.
//
// Why there is no index: it would cost time at every call of every transaction. A few transactions
// are counted on request. Many are counted once in each interval of the history, a slice in each
// turn, and all requests share that result.

#include "coordinator/core/summary.hpp"
#include "coordinator/core/transactions/leader_context.hpp"

#include <cstddef>
#include <optional>

namespace concordat::core {

class WaitCensus : LeaderContext {
public:
    /// Transactions that a turn counts.
    static constexpr std::size_t slice = 2'000;

    explicit WaitCensus(const LeaderContext& context) : LeaderContext(context) {}

    void begin();
    /// Counts a slice. Returns Waits::waiting when the count is complete.
    std::optional<std::size_t> advance();
    [[nodiscard]] bool is_counting() const noexcept { return partial_.has_value(); }
    /// The last complete count. Valid until the next call of any member.
    [[nodiscard]] const Waits& latest();
    void end_leadership();

private:
    void count(const VolatileTransaction& transaction, Waits& waits) const;
    [[nodiscard]] bool is_late(const VolatileBranch& branch) const;

    std::optional<Waits> partial_;
    std::optional<Waits> complete_;
};

} // namespace concordat::core
