#pragma once

// What the log's commands say of the steps of a saga, on every node. Other transactions have none,
// and nothing becomes of them here.

#include "coordinator/core/transactions/records/transaction_table.hpp"

#include <cstddef>
#include <optional>
#include <string>

namespace concordat::core {

/// Steps are still done, or undone, after the decision.
[[nodiscard]] inline bool keeps_payloads(const Begin& begin) noexcept {
    return begin.protocol == Protocol::saga;
}

/// One for each branch that it has by now.
void note_new_steps(TransactionRecord& record);
void note_begin_of_step(TransactionRecord& record, const StepBegun& begun);
void note_end_of_step(TransactionRecord& record, StepEnded&& ended);
/// What follows from the decision about steps of which nothing else is known.
void note_decision_on_steps(TransactionRecord& record);
/// The same of the end.
void note_end_of_steps(TransactionRecord& record);

/// An unfinished one as a restored group knows it: the lost group may have gone on with it.
[[nodiscard]] TransactionRecord after_restore(TransactionRecord record);

/// The step whose refusal has aborted the saga.
struct RefusedStep {
    std::size_t step = 0;
    std::string why;
};
[[nodiscard]] std::optional<RefusedStep> refused_step(const TransactionRecord& record);

} // namespace concordat::core
