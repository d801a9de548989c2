#pragma once

// A group that has lost or forgotten an xid takes its repetition for a new transaction. The
// participants know better: each branch stores the use that did its work, and answers with it.
//
//   the branch has the work of       the leader
//   another request                  takes it for a refusal, and neither aborts nor undoes it
//   a use at other databases         does the same
//   this use                         knows that no earlier use has committed
//   an earlier use                   counts it, and aborts or undoes only after such a proof
//
// An abort names its use until the leader knows that the branch may roll back. A branch with
// another stamp refuses it.

#include "coordinator/core/replicated_state.hpp"
#include "coordinator/core/transactions/volatile_transaction.hpp"

namespace concordat::core {

/// Never 0. It also tells whether two uses were bound to the same databases.
[[nodiscard]] std::uint64_t make_nonce(std::uint64_t random,
                                       const std::vector<BranchSpec>& branches) noexcept;

[[nodiscard]] Use use_of(const Begin& begin, const BranchSpec& branch,
                         const ReplicatedState& state);

/// Says whether `first` did its work for another request, or at other databases.
[[nodiscard]] bool is_unrelated(const Use& first, const Use& own) noexcept;

/// Sets the use and the database of a call that has its target.
void name_use(const VolatileBranch& branch, const ReplicatedState& state, ParticipantCall& call);

/// Notes the evidence in an answer, and replaces an answer that is about another use.
void compare_uses(VolatileBranch& branch, CallResult& result, const ReplicatedState& state);

} // namespace concordat::core
