#pragma once

// Lets a request that is passed on keep its Host. The client otherwise names the origin there.

#include <string_view>

namespace concordat::transport {

/// The client sends this field of OutboundRequest::headers as Host. The name has a space, so no
/// field that was received can have it.
inline constexpr std::string_view forwarded_host_field = "Forwarded Host";

} // namespace concordat::transport
