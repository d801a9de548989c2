#include "coordinator/calls/plain/bodies.hpp"

#include "coordinator/calls/plain/answer_body.hpp"
#include "coordinator/calls/plain/templates.hpp"
#include "participant-sdk/base/transport/uri.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_reader.hpp"
#include "participant-sdk/base/wire/json_text.hpp"

#include <iconv.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <cstdint>

namespace concordat::calls::plain {
namespace {

constexpr std::string_view white_space = " \t\r\n";
constexpr std::string_view form_type = "application/x-www-form-urlencoded";

std::optional<std::string> valid_json(std::string_view text) {
    wire::JsonReader reader(text);
    const auto json = reader.raw();
    return json && reader.finish() ? std::optional{std::string(*json)} : std::nullopt;
}

/// The value of the parameter "charset"; empty without one.
std::string charset_of(std::string_view content_type) {
    constexpr std::string_view parameter = "charset=";
    std::string name = wire::in_lower_case(content_type);
    name.erase(0, std::min(name.find(parameter), name.size())).erase(0, parameter.size());
    std::erase(name, '"');
    return name.substr(0, name.find_first_of("; /"));
}

/// Bytes that are no character become U+FFFD.
std::string repaired(std::string_view text) {
    std::string out;
    for (std::size_t at = 0; at < text.size();) {
        const std::size_t length = wire::utf8_length(text, at);
        out += length == 0 ? "\uFFFD" : text.substr(at, length);
        at += std::max<std::size_t>(length, 1);
    }
    return out;
}

/// Nothing if iconv does not know the charset, or the text is not in it.
std::optional<std::string> converted(std::string text, const std::string& charset) {
    iconv_t converter = ::iconv_open("UTF-8", charset.c_str());
    if (std::bit_cast<std::intptr_t>(converter) == -1) {
        return std::nullopt;
    }
    std::string out(4 * text.size(), '\0');
    char* from = text.data();
    char* to = out.data();
    std::size_t left = text.size();
    std::size_t room = out.size();
    const bool is_whole = ::iconv(converter, &from, &left, &to, &room) != SIZE_MAX &&
                          ::iconv(converter, nullptr, nullptr, &to, &room) != SIZE_MAX;
    ::iconv_close(converter);
    out.resize(out.size() - room);
    return is_whole ? std::optional(std::move(out)) : std::nullopt;
}

/// UTF-8 stays as it is, because servers often label it as Latin-1. UTF-16 has zeros.
std::string as_utf8(const std::string& text, std::string_view content_type) {
    const std::string charset = charset_of(content_type);
    std::string out = repaired(text);
    if (charset.empty() || (out == text && !text.contains('\0'))) {
        return out;
    }
    return converted(text, charset).transform(repaired).value_or(out);
}

enum class Half : std::uint8_t { none, high, low };

/// Which half of a surrogate pair the escape at the start of `text` is.
Half half_at(std::string_view text) {
    std::uint32_t code = 0;
    if (text.starts_with("\\u") && text.size() >= 6) {
        std::from_chars(text.data() + 2, text.data() + 6, code, 16);
    }
    if (code < 0xD800 || code > 0xDFFF) {
        return Half::none;
    }
    return code < 0xDC00 ? Half::high : Half::low;
}

/// A service that cuts a text inside an emoji leaves half of a pair.
std::string without_half_pairs(std::string json) {
    for (std::size_t at = json.find('\\'); at != std::string::npos; at = json.find('\\', at + 2)) {
        const std::string_view rest = std::string_view(json).substr(at);
        const Half half = half_at(rest);
        if (half == Half::high && half_at(rest.substr(6)) == Half::low) {
            at += 6;
        } else if (half != Half::none) {
            json.replace(at + 2, 4, "fffd");
        }
    }
    return json;
}

std::string form_as_json(std::string_view form, std::string_view content_type) {
    std::string json = "{";
    const auto append = [&](std::string_view encoded) {
        std::string text(encoded);
        std::ranges::replace(text, '+', ' ');
        wire::append_json_string(
            json, as_utf8(transport::percent_decode(text).value_or(text), content_type));
    };
    while (!form.empty()) {
        const std::string_view field = form.substr(0, form.find('&'));
        form.remove_prefix(std::min(field.size() + 1, form.size()));
        const std::string_view name = field.substr(0, field.find('='));
        json += json.size() == 1 ? "" : ",";
        append(name);
        json += ':';
        append(field.substr(std::min(name.size() + 1, field.size())));
    }
    return json + '}';
}

} // namespace

std::optional<std::string> json_in(std::string_view body, std::string_view content_type) {
    auto json = valid_json(body);
    if (!json) {
        json = valid_json(without_half_pairs(as_utf8(std::string(body), content_type)));
    }
    return json;
}

std::string text_in(std::string_view body, std::string_view content_type) {
    return std::string(wire::trimmed(as_utf8(std::string(body), content_type)));
}

std::string_view content_type_of(const transport::Response& response) {
    return response.headers.find("Content-Type").value_or(response.content_type);
}

bool is_media_type_of_hooks(std::string_view media_type) {
    const std::string type = wire::in_lower_case(media_type);
    return type == "application/json" || type.ends_with("+json") || type == form_type;
}

std::optional<std::string> json_of_hook(std::string_view body, std::string_view content_type) {
    auto json = json_in(body, content_type); // curl calls JSON a form, unless it is told the type
    if (!json && wire::in_lower_case(content_type).starts_with(form_type)) {
        json = form_as_json(body, content_type);
    }
    return json;
}

bool is_html_page(const transport::Response& response) {
    const std::string_view body = response.body;
    const std::string start = wire::in_lower_case(
        body.substr(std::min(body.find_first_not_of(white_space), body.size()), 16));
    if (start.starts_with("<html") || start.starts_with("<!doctype html")) {
        return true;
    }
    const std::string type = wire::in_lower_case(content_type_of(response));
    return type.contains("html") &&
           (has_unreadable_body(response) || (body.contains('<') && !json_in(body)));
}

} // namespace concordat::calls::plain
