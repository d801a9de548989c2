#include "coordinator/http/plain/bodies.hpp"

#include "coordinator/http/plain/templates.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"

#include <algorithm>

namespace concordat::http::plain {

std::optional<std::string> json_in(std::string_view body) {
    wire::JsonReader reader(body);
    const auto json = reader.raw();
    return json && reader.finish() ? std::optional{std::string(*json)} : std::nullopt;
}

bool is_html_page(const transport::Response& response) {
    const std::string_view body = response.body;
    const std::string start =
        in_lower_case(body.substr(std::min(body.find_first_not_of(" \t\r\n"), body.size()), 16));
    if (start.starts_with("<html") || start.starts_with("<!doctype html")) {
        return true;
    }
    const std::string type =
        in_lower_case(response.headers.find("Content-Type").value_or(response.content_type));
    return type.contains("html") && body.contains('<') && !json_in(body);
}

} // namespace concordat::http::plain
