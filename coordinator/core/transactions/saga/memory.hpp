#pragma once

// What a saga holds in the leader's memory besides its steps.

#include "coordinator/core/transactions/records/transaction_table.hpp"
#include "coordinator/core/transactions/volatile_transaction.hpp"

#include <cstddef>

namespace concordat::core {

/// Results of steps and targets of polls. They arrive after the saga was accepted.
[[nodiscard]] std::size_t bytes_of_results(const VolatileTransaction& transaction) noexcept;

/// Drops the leader's own copies of the steps, payloads and results that the record has too.
void share_texts(VolatileTransaction& saga, const TransactionRecord& record);

} // namespace concordat::core
