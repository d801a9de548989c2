#pragma once

// What is valid in the registration of a plain service, but probably not meant. It cannot be
// rejected, because an earlier version has taken it.
//
// Threading: pure functions.

#include "coordinator/core/plain_service.hpp"

#include <string>
#include <vector>

namespace concordat::http::plain {

/// Sentences that begin with the JSON pointer of their place in the registration.
[[nodiscard]] std::vector<std::string> warnings_about(const core::PlainService& service);

} // namespace concordat::http::plain
