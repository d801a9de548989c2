#pragma once

// A call of the core as a request to a plain service. Every node makes the same bytes of it, so a
// new leader repeats what an earlier one has sent.
//
// Threading: pure functions.

#include "coordinator/calls/plain/function.hpp"
#include "coordinator/core/participant_calls.hpp"
#include "participant-sdk/base/transport/client.hpp"

#include <expected>
#include <optional>
#include <string>
#include <string_view>

namespace concordat::calls::plain {

/// Its target is still without the path of the base URL. The error is a sentence.
[[nodiscard]] std::expected<transport::OutboundRequest, std::string>
request_of(const core::ParticipantCall& call, const Function& function,
           std::string_view cluster_name);

/// See core::PlainReading.
[[nodiscard]] std::string objection_to_payload(const core::PlainFunction& registered,
                                               const std::string& payload,
                                               const core::Metadata& metadata);

[[nodiscard]] std::string result_validation_error(const core::PlainFunction& undo,
                                                  const std::string& result);

/// Those in its paths, headers and body.
[[nodiscard]] std::vector<std::string> pointers_of_requests(const Function& function);

/// What the token of a hook's address says; nothing when it is none.
struct HookToken {
    core::BranchNumber branch;
    std::string secret;
};
[[nodiscard]] std::optional<HookToken> parse_hook_token(std::string_view token);

} // namespace concordat::calls::plain
