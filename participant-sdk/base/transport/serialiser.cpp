#include "participant-sdk/base/transport/serialiser.hpp"

#include "participant-sdk/base/transport/beast.hpp"
#include "participant-sdk/base/transport/character_class.hpp"

#include <array>
#include <charconv>

namespace concordat::transport::detail {

namespace {

namespace http = boost::beast::http;

constexpr unsigned http_version = 11;
constexpr std::size_t longest_field_bytes = 65'000; // Beast throws a little above it

// Beast checks no characters.
bool add_field(http::fields& fields, std::string_view name, std::string_view value) {
    const bool is_fit = !name.empty() && name.size() + value.size() <= longest_field_bytes &&
                        all(token_class, name) && all(value_class, value);
    if (is_fit) {
        fields.insert(name, value);
    }
    return is_fit;
}

bool add_fields(http::fields& fields, const Headers& headers, std::string_view content_type) {
    constexpr std::array framing{"host", "connection", "content-length", "transfer-encoding"};
    return (content_type.empty() || add_field(fields, "Content-Type", content_type)) &&
           std::all_of(headers.begin(), headers.end(), [&](const Header& header) {
               const auto is_named = [&](const char* name) {
                   return equals_ignoring_case(header.name, name);
               };
               return std::ranges::any_of(framing, is_named) ||
                      add_field(fields, header.name, header.value);
           });
}

} // namespace

bool render_head(std::string& out, const Response& response, const ResponseFraming& framing) {
    http::response_header<> head;
    head.insert(http::field::date, framing.date);
    if (framing.stream && framing.http11) {
        head.insert(http::field::transfer_encoding, "chunked");
    } else if (!framing.stream && !is_bodiless(response.status)) {
        head.insert(http::field::content_length, std::to_string(response.body.size()));
    }
    if (framing.close || !framing.http11) {
        head.insert(http::field::connection, framing.close ? "close" : "keep-alive");
    }
    const bool has_body = framing.stream || !response.body.empty();
    if (response.status < 200 || response.status > 999 ||
        !add_fields(head, response.headers, has_body ? response.content_type : "")) {
        return false;
    }
    const auto status = static_cast<unsigned>(response.status);
    if (http::int_to_status(status) == http::status::unknown) {
        head.reason(status == 425 ? "Too Early" : "Unknown");
    }
    out = boost::beast::buffers_to_string(http::fields::writer(head, http_version, status).get());
    return true;
}

bool render_head(std::string& out, const OutboundRequest& request, std::string_view host,
                 bool closes) {
    if (request.method.empty() || !all(token_class, request.method) ||
        !request.target.starts_with('/') || !all(target_class, request.target)) {
        return false;
    }
    http::request_header<> head;
    head.method_string(request.method);
    head.target(request.target);
    if (!add_field(head, "Host", host) ||
        !add_fields(head, request.headers, request.body.empty() ? "" : request.content_type)) {
        return false;
    }
    if (!request.body.empty() || (request.method != "GET" && request.method != "HEAD")) {
        head.insert(http::field::content_length, std::to_string(request.body.size()));
    }
    if (closes) {
        head.insert(http::field::connection, "close");
    }
    out = boost::beast::buffers_to_string(
        http::fields::writer(head, http_version, head.method()).get());
    return true;
}

std::string as_chunk(std::string_view bytes) {
    std::array<char, 16> digits{};
    char* const end = std::to_chars(digits.begin(), digits.end(), bytes.size(), 16).ptr;
    return std::string(digits.data(), end).append("\r\n").append(bytes).append("\r\n");
}

} // namespace concordat::transport::detail
