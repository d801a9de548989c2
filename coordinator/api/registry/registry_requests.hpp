#pragma once

// Requests about participants and the audit trail: bodies and query parameters to requests of the
// core.
//
// Threading: pure functions. Errors: all complaints found; the request had no effect.

#include "coordinator/api/body_reading.hpp"
#include "coordinator/core/client_requests.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace concordat::api {

/// {base_url, tls_name?, call_timeout?, max_concurrent_calls?}
[[nodiscard]] Decoded<core::ParticipantDefinition> decode_participant(std::string_view body);

/// {xid, branch?, reason?} or {all: true, reason?}
[[nodiscard]] Decoded<core::RecheckRequest> decode_repair(std::string_view body);

/// The parameter `health` of GET /v1/participants.
void parse_participants_query(std::string_view query, core::ListParticipantsRequest& request,
                              std::vector<Complaint>& complaints);
/// The parameter `renew` of PUT /v1/participants/{name}.
[[nodiscard]] bool parse_renew_query(std::string_view query, std::vector<Complaint>& complaints);
/// The parameters of GET /v1/audit: object, cursor, limit.
void parse_audit_query(std::string_view query, core::ListAuditRequest& request,
                       std::vector<Complaint>& complaints);
[[nodiscard]] std::string make_audit_cursor(const core::AuditPosition& position);

} // namespace concordat::api
