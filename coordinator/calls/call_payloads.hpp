#pragma once

// The payload of a call as participants read it: the client's own text, in an envelope if results
// of steps belong to it.
//
// Threading: pure.

#include "coordinator/core/participant_calls.hpp"

#include <string>

namespace concordat::calls {

/// Of a call that has one.
[[nodiscard]] std::string payload_of(const core::ParticipantCall& call);

} // namespace concordat::calls
