#pragma once

// What clients see of a transaction: the replicated record, enriched with what the leader knows.

#include "coordinator/core/replicated_state.hpp"
#include "coordinator/core/transactions/volatile_transaction.hpp"

namespace concordat::vocabulary {

template <>
inline constexpr Spellings<6> spellings<core::TransactionState>{
    "active", "precommitted", "committing", "aborting", "committed", "aborted"};
template <>
inline constexpr Spellings<4> spellings<core::StepEnd>{"done", "refused", "undone", "settled"};
template <>
inline constexpr Spellings<4> spellings<core::CallStage>{"none", "announced", "accepted", "lost"};
template <>
inline constexpr Spellings<4> spellings<core::PauseCause>{"none", "lost_commits",
                                                          "lost_in_other_shard", "lost_cluster"};
template <>
inline constexpr Spellings<3> spellings<core::Evidence>{"none", "earlier_use", "never_committed"};
template <>
inline constexpr Spellings<17> spellings<core::BranchPhase>{
    "enlisted",     "preparing",  "prepared",  "read_only", "refused", "precommitting",
    "precommitted", "committing", "committed", "aborting",  "aborted", "running",
    "done",         "undoing",    "undone",    "settled",   "in_doubt"};

} // namespace concordat::vocabulary

namespace concordat::core {

/// `known` is null on a follower and for transactions that finished long ago, `locks` when it has
/// none. A timeline is built only on request: most replies do not need one and its strings cost
/// more than the transaction.
[[nodiscard]] TransactionView make_view(const TransactionRecord& record,
                                        const VolatileTransaction* known, const ClaimRecord* locks,
                                        bool with_timeline);

[[nodiscard]] const char* name_of(EventKind kind) noexcept;
using vocabulary::name_of;

/// What is left of a transaction whose record is forgotten, as a record.
[[nodiscard]] TransactionRecord make_remembered(const Xid& xid, const Ending& ending);

} // namespace concordat::core
