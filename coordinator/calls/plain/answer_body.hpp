#pragma once

// Prepares the answer of a plain service for reading. Its status and headers count even if its body
// cannot be read. The body is then empty, and errors name the cause.
// This is the adapter of zlib, so it also compresses bodies.
//
// Threading: pure functions.

#include "coordinator/core/participant_calls.hpp"
#include "participant-sdk/base/transport/client.hpp"

#include <cstddef>
#include <string>
#include <string_view>

namespace concordat::calls::plain {

/// For Accept-Encoding: the codings that unpack_body() decodes.
inline constexpr std::string_view accepted_codings = "gzip, deflate";

/// Decodes a compressed body to at most `limit` bytes. An answer whose body is too large becomes a
/// response. Returns why the body cannot be read; empty if it can, or if no answer came.
[[nodiscard]] std::string unpack_body(transport::Client::Result& result, std::size_t limit);

/// unpack_body() has dropped the body of this response.
[[nodiscard]] bool has_unreadable_body(const transport::Response& response);

/// Adds the result of unpack_body() to the error in `answer`, if it has one.
void name_cause(core::CallResult::Answer& answer, const std::string& cause);

/// A body in the content coding "deflate"; empty if memory runs out.
[[nodiscard]] std::string deflated(std::string_view body);

} // namespace concordat::calls::plain
