#pragma once

// Keeps a transaction from its first prepare until all its participants have room. A transaction
// that waits here costs memory. In a database it would cost row locks and a prepared transaction.
//
// A participant has room while it owes fewer answers than its max_concurrent_calls. The oldest
// transaction that can go does so, and the others reserve nothing. So a slow service delays only
// the transactions that name it. docs/internals/places.md derives the bound on prepared branches.

#include "coordinator/core/transactions/volatile_transaction.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

namespace concordat::core {

class WaitingRoom {
public:
    /// Whether the transaction may send prepares. Otherwise it waits for admit().
    [[nodiscard]] bool lets_pass(VolatileTransaction& transaction);
    /// Counts the answers that its participants owe, after any change of its votes or its stage.
    void recount(VolatileTransaction& transaction);
    /// Wakes the drivers of the transactions that can go now.
    void admit();
    void note_new_limit() noexcept { may_have_room_ = true; }
    [[nodiscard]] std::size_t size() const noexcept { return size_; }

private:
    /// Transactions with the same participants can go or not together. So they share a queue, and
    /// admit() looks only at the first of each.
    using Lanes = std::vector<const CallLane*>;
    using ByArrival = std::map<std::uint64_t, VolatileTransaction*>;

    [[nodiscard]] static Lanes lanes_of(const VolatileTransaction& transaction);
    void remove(VolatileTransaction& transaction);

    std::map<Lanes, ByArrival> queues_;
    ByArrival firsts_;
    std::uint64_t arrivals_ = 0;
    std::size_t size_ = 0;
    bool may_have_room_ = false;
};

} // namespace concordat::core
