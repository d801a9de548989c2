#pragma once

// Keeps the writes of a holder that has lost its lock without noticing out of a database
// (docs/guides/locks.md). The client sends the lock's token with the branch, and its work begins
// with
//
//   concordat::fence(branch, "invoices", token);
//
// Branches with one token pass side by side. A newer holder waits until those of the older one have
// ended, as long as the lock_timeout says, and from then on the older one's are refused.
//
// Threading: that of the branch.

#include <concordat/postgres.hpp>

#include <cstdint>
#include <string>

namespace concordat {

/// Throws pqxx::sql_error, which makes the vote a no: with SQLSTATE LK409 when a newer holder was
/// here. A branch at repeatable read or serializable may be refused as retryable when it is the
/// first one of its holder.
void fence(const PostgresBranch& branch, const std::string& lock, std::uint64_t token);

} // namespace concordat
