#pragma once

// The request headers that change what a route does: Prefer, Idempotency-Key and entity tags.
//
// Threading: pure functions. Errors: complaints, added to the caller's list; nothing has happened.
// Source: RFC 7240 (Prefer), RFC 9110 §8.8.3 and §13 (ETag).

#include "coordinator/api/problem.hpp"
#include "coordinator/core/client_requests.hpp"
#include "coordinator/core/ids.hpp"
#include "participant-sdk/base/transport/message.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::api {

inline constexpr std::size_t max_idempotency_key_bytes = 255;

struct Preferences {
    bool respond_async = false;
    std::optional<core::Duration> wait;
    bool carries_vote = false;
    bool stays_open = false;
    std::optional<core::CarriedVote> vote;
};

/// The preference with which a participant reports its yes to this call.
[[nodiscard]] std::string preference_for(const core::CarriedVote& vote);

/// Unknown preferences are ignored, as RFC 7240 demands; a malformed wait is a complaint.
[[nodiscard]] Preferences parse_prefer(const transport::Headers& headers,
                                       std::vector<Complaint>& complaints);

/// Empty when absent. 1 to 255 visible ASCII characters; surrounding quotes are taken off.
[[nodiscard]] std::string idempotency_key(const transport::Headers& headers,
                                          std::vector<Complaint>& complaints);

/// `"42"`, the entity tag of a transaction.
[[nodiscard]] std::string entity_tag(core::LogIndex index);
/// True when If-None-Match names this state.
[[nodiscard]] bool matches_entity_tag(const transport::Headers& headers, core::LogIndex index);
/// `If-None-Match: *`: only if there is no such resource yet.
[[nodiscard]] bool wants_only_new(const transport::Headers& headers);
/// For changes, which are not made depending on an ETag; `may_be_new`: on whether there is one.
void refuse_conditions(const transport::Headers& headers, bool may_be_new,
                       std::vector<Complaint>& complaints);
/// Whether If-None-Match has this entity tag, or "*" (RFC 9110, §13.1.2: weak comparison).
[[nodiscard]] bool has_entity_tag(const transport::Headers& headers, std::string_view tag);

} // namespace concordat::api
