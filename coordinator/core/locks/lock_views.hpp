#pragma once

// What clients see of sessions, claims and locks.

#include "coordinator/core/locks/lock_requests.hpp"
#include "coordinator/core/locks/lock_table.hpp"

namespace concordat::vocabulary {

template <>
inline constexpr Spellings<2> spellings<core::SessionEnd>{"closed", "expired"};

} // namespace concordat::vocabulary

namespace concordat::core {

[[nodiscard]] ClaimView view_of(const ClaimRecord& claim);
[[nodiscard]] SessionView view_of(const LockTable::Session& session,
                                  std::size_t most_claims = SIZE_MAX);
[[nodiscard]] LockView view_of(const LockTable& table, const std::string& name);

} // namespace concordat::core
