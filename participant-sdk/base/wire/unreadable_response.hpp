#pragma once

// Tells the "bad-answer" of a joined callee from that of a coordinator. A record's content can
// cause the first, so a consumer counts it as an attempt.

#include <string_view>

namespace concordat::wire {

/// Ends the detail of the callee's error.
inline constexpr std::string_view unreadable_response = " (the callee's response cannot be read)";

} // namespace concordat::wire
