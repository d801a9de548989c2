#pragma once

// Paths of plain services. Every request stays below the base URL, because it carries the
// service's credentials.
//
// Threading: pure functions. Errors: the end of a sentence.

#include "coordinator/calls/plain/templates.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <string>
#include <string_view>

namespace concordat::calls::plain {

/// Checks a path in which each pointer is filled in. Empty: it is right.
[[nodiscard]] std::string objection_to_path(std::string_view path);

/// The path begins with a value, as "{/result/location}/cancel" does. That value is an address
/// that the service has named.
[[nodiscard]] inline bool begins_with_address(std::string_view path) noexcept {
    return path.starts_with('{');
}

/// Replaces the address at the start of `path` by its part below `base`. The rest of the path
/// stays a template. An address is a URL or begins with '/'.
[[nodiscard]] Filled fill_address(std::string_view path, const Values& values,
                                  const transport::BaseUrl& base);

/// An address for messages: without user, password, query and fragment.
[[nodiscard]] std::string shown_address(std::string_view address);

} // namespace concordat::calls::plain
