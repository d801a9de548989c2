#pragma once

// Requests about sessions and locks: bodies and query parameters to requests of the core.
//
// Threading: pure functions. Errors: all complaints found; the request had no effect.

#include "coordinator/api/access.hpp"
#include "coordinator/api/body_reading.hpp"
#include "coordinator/core/client_requests.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::api {

/// `[A-Za-z0-9._:/-]{1,128}`, for owners and what is done once as well.
[[nodiscard]] bool is_lock_name(std::string_view text);
/// `[A-Za-z0-9._-]{8,64}`: made by clients, and nobody else's
[[nodiscard]] bool is_claim_id(std::string_view text);

/// Why this caller may not have all of these locks.
[[nodiscard]] std::optional<Problem> objection_to_locks(const Identity& caller,
                                                        const std::vector<core::LockWish>& locks);

/// {owner, key?, ttl?, delay?, metadata?}
[[nodiscard]] Decoded<core::OpenSessionRequest> decode_session(std::string_view body);
/// {session, claim, under?, locks, queue?}, or what decode_session() takes in place of `session`
[[nodiscard]] Decoded<core::ClaimRequest> decode_claim(std::string_view body);

/// {metadata}
[[nodiscard]] Decoded<core::Metadata> decode_description(std::string_view body);
/// {name}: of what is done
[[nodiscard]] Decoded<std::string> decode_done(std::string_view body);

/// [{name, mode?, slots?, token?}]: those that a transaction asks for, or joins.
void read_locks_of_transaction(wire::JsonReader& reader, std::vector<core::LockWish>& locks);

/// The parameters of GET /v1/locks/{lock}: unless_token, unless_version.
void parse_lock_query(std::string_view query, core::GetLockRequest& request,
                      std::vector<Complaint>& complaints);
/// The one parameter of GET /v1/locks/{lock}/done.
[[nodiscard]] std::string parse_done_query(std::string_view query,
                                           std::vector<Complaint>& complaints);
/// The parameters of DELETE /v1/locks/{lock}: token, reason.
void parse_free_query(std::string_view query, core::FreeLockRequest& request,
                      std::vector<Complaint>& complaints);
void parse_locks_query(std::string_view query, core::ListLocksRequest& request,
                       std::vector<Complaint>& complaints);
void parse_sessions_query(std::string_view query, core::ListSessionsRequest& request,
                          std::vector<Complaint>& complaints);
/// The one parameter of DELETE /v1/claims/{claim}.
[[nodiscard]] core::SessionId parse_claim_query(std::string_view query,
                                                std::vector<Complaint>& complaints);

} // namespace concordat::api
