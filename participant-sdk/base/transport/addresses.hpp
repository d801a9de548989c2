#pragma once

// Which machine an address means.
//
// Threading: any thread. Errors: none; a text that cannot be read or resolved gives false.

#include <optional>
#include <string>
#include <string_view>

namespace concordat::transport {

/// One text for all spellings of an IP address. Nothing for any other text.
[[nodiscard]] std::optional<std::string> canonical_address(const std::string& text);

/// True for "10.0.0.0/8", "fd00::/8" and a single address.
[[nodiscard]] bool is_network(const std::string& text);

/// An IPv4 address is the same as its mapping to IPv6.
[[nodiscard]] bool is_in_network(const std::string& address, const std::string& network);

/// True for a URL with 0.0.0.0 or [::], in any spelling.
[[nodiscard]] bool has_unspecified_host(std::string_view url);

/// True for "localhost" and for a loopback address, which no other machine reaches.
[[nodiscard]] bool is_loopback(const std::string& host);

/// True for "localhost", and for an IP address that is a loopback address, an unspecified one or
/// that of an interface of this machine. It resolves no names.
[[nodiscard]] bool is_own_address(const std::string& host);

/// The same for any host name. It blocks while the name is resolved.
[[nodiscard]] bool resolves_to_own_address(const std::string& host);

} // namespace concordat::transport
