#pragma once

// The filters of a list of transactions.
//
// Threading: pure functions.

#include "coordinator/core/transactions/volatile_transaction.hpp"

namespace concordat::core {

/// A step or its undo is refused or in doubt.
[[nodiscard]] bool waits_for_operator(const VolatileTransaction& transaction) noexcept;

/// As far as the log tells, the unfinished transaction waits neither for its client nor as planned.
[[nodiscard]] bool waits_by_log(const TransactionRecord& record, WallTime now);

/// False: no finished transaction with this outcome passes the filters.
[[nodiscard]] bool may_list_finished(const ListRequest& request, Outcome outcome) noexcept;

/// `known`: what the leader knows about an unfinished transaction; null on other nodes.
[[nodiscard]] bool passes_filters(const ListRequest& request, const TransactionRecord& record,
                                  const VolatileTransaction* known, const Turn& turn);

} // namespace concordat::core
