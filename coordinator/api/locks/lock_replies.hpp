#pragma once

// Replies of the core about sessions and locks to HTTP answers.
//
// Ids of sessions and claims are authority: only their own client and operators see them.
// Threading: pure functions. Schemas: openapi.yaml.

#include "coordinator/core/client_requests.hpp"
#include "participant-sdk/base/transport/message.hpp"
#include "participant-sdk/base/wire/json_text.hpp"

#include <string>
#include <vector>

namespace concordat::api {

/// As the member "locks" of `object`, which is written to `out`.
void append_grants(std::string& out, wire::ObjectWriter& object,
                   const std::vector<core::LockGrant>& locks);
[[nodiscard]] transport::Response render_session(const core::SessionReply& reply);
[[nodiscard]] transport::Response render_claim(const core::ClaimReply& reply);
[[nodiscard]] transport::Response render_lock(const core::LockReply& reply);
[[nodiscard]] transport::Response render_done(const core::DoneReply& reply);
[[nodiscard]] transport::Response render_locks(const core::LockPage& page);
[[nodiscard]] transport::Response render_sessions(const core::SessionPage& page, bool with_ids);

} // namespace concordat::api
