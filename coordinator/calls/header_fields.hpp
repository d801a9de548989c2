#pragma once

// Headers that operators add to the calls of a participant.
//
// Threading: pure functions.

#include "coordinator/core/participant_calls.hpp"
#include "participant-sdk/base/transport/message.hpp"

#include <string>
#include <string_view>

namespace concordat::calls {

/// A registration is in the log, and clients can read it.
enum class HeaderSource : bool { registration, secret_file };

/// Why it cannot be the name of such a header, as the end of a sentence; empty: it can.
[[nodiscard]] std::string objection_to_header(std::string_view name, HeaderSource source);

/// The same for a value of Content-Type.
[[nodiscard]] std::string objection_to_media_type(std::string_view text);

/// Text of a user. What is no printable ASCII is percent-encoded, so it never ends the line.
[[nodiscard]] std::string header_value(std::string_view text);

/// The participant has asked for metadata that the transaction has.
[[nodiscard]] bool has_metadata_headers(const core::ParticipantCall& call);
void add_metadata_headers(const core::ParticipantCall& call, transport::Headers& headers);

} // namespace concordat::calls
