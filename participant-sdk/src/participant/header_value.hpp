#pragma once

// Finds a header of a request or a response. Any thread may call this.

#include <concordat/http_message.hpp>

#include <optional>
#include <string>
#include <string_view>

namespace concordat::participant {

/// The values of all fields of this name, separated by commas.
[[nodiscard]] std::optional<std::string> header_value(const decltype(HttpRequest::headers)& headers,
                                                      std::string_view name);

} // namespace concordat::participant
