#pragma once

// Replies of the core about participants and the audit trail to HTTP answers.
//
// Threading: pure functions. Schemas: openapi.yaml.

#include "coordinator/core/client_requests.hpp"
#include "participant-sdk/base/transport/message.hpp"

namespace concordat::api {

[[nodiscard]] transport::Response render_participants(const core::ParticipantsReply& reply);
/// `health` is null when nobody asked for it.
[[nodiscard]] transport::Response
render_participant(const core::ParticipantName& name, const core::ParticipantDefinition& definition,
                   const core::ParticipantHealth* health = nullptr);
/// The only answer that has the secret. It is for a registration that has asked for it.
[[nodiscard]] transport::Response render_with_secret(const core::ParticipantName& name,
                                                     const core::ParticipantDefinition& definition);
[[nodiscard]] transport::Response render_audit(const core::AuditPage& page, bool is_stale);
[[nodiscard]] transport::Response render_recheck(const core::RecheckReply& reply);

} // namespace concordat::api
