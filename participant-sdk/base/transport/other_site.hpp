// Tells requests that a browser sends because a page of another origin made it.
//
// Why: whoever may change something without a token may do so from every page that somebody opens
// beside it. Programs that are no browsers send none of these fields and notice nothing.
//
// Threading: pure functions.
// Source: Fetch Metadata Request Headers §2.4, RFC 6454 §7.
#pragma once

#include "participant-sdk/base/transport/message.hpp"

#include <string_view>

namespace concordat::transport {

// As received; empty when they are missing.
struct BrowserFields {
    std::string_view method{};
    std::string_view fetch_site{}; // Sec-Fetch-Site
    std::string_view origin{};
    std::string_view host{};
    std::string_view user_agent{};
};

// For requests that change something, those with GET included.
[[nodiscard]] bool comes_from_another_site(const BrowserFields& fields) noexcept;
[[nodiscard]] bool comes_from_another_site(const Request& request) noexcept;

// The Host field without its port.
[[nodiscard]] std::string_view host_named_in(const Request& request) noexcept;
// True if Host is an address, or a name that no other site can register. A page whose own name was
// pointed at this machine (DNS rebinding) counts as the same origin, and only its Host reveals it.
[[nodiscard]] bool names_local_host(const Request& request) noexcept;

// What a request from another site is told.
inline constexpr std::string_view another_site_may_not =
    "a page of another site made the browser send this, and without a bearer token such requests "
    "change nothing here";

} // namespace concordat::transport
