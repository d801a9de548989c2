#pragma once

// What the answer of a plain service means. Whatever does not say clearly that a call was carried
// out, or was not, is unknown.
//
// Threading: pure functions.

#include "coordinator/calls/plain/function.hpp"
#include "coordinator/core/participant_calls.hpp"
#include "participant-sdk/base/transport/message.hpp"
#include "participant-sdk/base/transport/uri.hpp"

namespace concordat::calls::plain {

/// `operation`: see core::PlainInput. `base`: where the request went; an address that the answer
/// names for polls must lie below it.
[[nodiscard]] core::CallResult::Answer
answer_from(const Function& function, const core::PlainInput& input, core::Operation operation,
            const transport::Response& response, const transport::BaseUrl& base = {});

/// An answer may leave its call unknown although the service works, as 425 or an unlisted state
/// does. Such an answer must not open the circuit breaker for all other calls.
[[nodiscard]] bool shows_service_is_up(const transport::Response& response);

/// For the core's options.
extern const core::PlainReading reading;

} // namespace concordat::calls::plain
