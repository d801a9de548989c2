#pragma once

// The JSON of the API's sessions and locks, as far as the client needs it.
//
// Threading and errors: as documents.hpp.

#include "participant-sdk/src/client/lease.hpp"

#include <concordat/locks.hpp>

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::client {

/// What an answer says of a session, or of one claim.
struct LockAnswer {
    std::string session;
    bool is_held = false;
    std::vector<GrantedLock> locks;
    std::vector<std::string> claims; ///< of the session
};

/// What an answer says of a lock.
struct LockDocument {
    LockState state;
    std::string version;
};

[[nodiscard]] std::string write_session(const LocksOptions& options, std::string_view key);
[[nodiscard]] std::string write_claim(std::string_view session, std::string_view claim,
                                      const std::vector<LockOrder>& locks, bool may_wait,
                                      std::string_view under);
[[nodiscard]] std::string write_metadata(const std::map<std::string, std::string>& metadata);
[[nodiscard]] std::string write_done(std::string_view name);
[[nodiscard]] ClientResult<LockAnswer> read_locks(std::string_view body);
[[nodiscard]] ClientResult<LockDocument> read_lock_document(std::string_view body);
/// Whether something was done.
[[nodiscard]] ClientResult<bool> read_done(std::string_view body);

} // namespace concordat::client
