#pragma once

// Prepares the answer of a plain service for reading. Its status and headers count even if its body
// cannot be read. The body is then empty, and errors name the cause.
//
// Threading: pure functions.

#include "coordinator/core/participant_calls.hpp"
#include "participant-sdk/base/transport/client.hpp"

#include <string>

namespace concordat::http::plain {

/// An answer whose body is too large becomes a response. Returns why the body cannot be read;
/// empty if it can, or if no answer came.
[[nodiscard]] std::string unpack_body(transport::Client::Result& result);

/// Adds the result of unpack_body() to the error in `answer`, if it has one.
void name_cause(core::CallResult::Answer& answer, const std::string& cause);

} // namespace concordat::http::plain
