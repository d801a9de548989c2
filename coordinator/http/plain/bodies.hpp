#pragma once

// What kind of body a plain service, or a gateway in front of it, has sent.
//
// Threading: pure functions.

#include "participant-sdk/base/transport/message.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace concordat::http::plain {

/// Nothing if the body is not JSON.
[[nodiscard]] std::optional<std::string> json_in(std::string_view body);

/// The body is an HTML page. The media type alone does not tell: PHP and Express call every text
/// text/html.
[[nodiscard]] bool is_html_page(const transport::Response& response);

} // namespace concordat::http::plain
