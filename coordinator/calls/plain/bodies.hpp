#pragma once

// What kind of body a plain service, or a gateway in front of it, has sent.
//
// Threading: pure functions.

#include "participant-sdk/base/transport/message.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace concordat::calls::plain {

/// The body as valid JSON in UTF-8; nothing if it is not JSON. One bad character must not hide the
/// outcome of a call: text that is not UTF-8 is converted from the charset of `content_type`, and
/// broken characters become U+FFFD.
[[nodiscard]] std::optional<std::string> json_in(std::string_view body,
                                                 std::string_view content_type = {});

/// A body that is text, in UTF-8 and without white space around it.
[[nodiscard]] std::string text_in(std::string_view body, std::string_view content_type);

[[nodiscard]] std::string_view content_type_of(const transport::Response& response);

/// The type is JSON, any +json type, or a form. `media_type` has no parameters.
[[nodiscard]] bool is_media_type_of_hooks(std::string_view media_type);

/// The body of a hook as JSON; nothing if it is neither JSON nor a form. A form becomes an object
/// of texts.
[[nodiscard]] std::optional<std::string> json_of_hook(std::string_view body,
                                                      std::string_view content_type);

/// The body is an HTML page. The media type alone does not tell: PHP and Express call every text
/// text/html.
[[nodiscard]] bool is_html_page(const transport::Response& response);

} // namespace concordat::calls::plain
