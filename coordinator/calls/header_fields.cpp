#include "coordinator/calls/header_fields.hpp"

#include "participant-sdk/base/transport/uri.hpp"

#include <algorithm>
#include <array>

namespace concordat::calls {

std::string objection_to_header(std::string_view name, HeaderSource source) {
    constexpr std::size_t longest_name = 64;
    constexpr std::array<std::string_view, 14> of_the_coordinators{"Host",
                                                                   "Content-Length",
                                                                   "Content-Type",
                                                                   "Content-Encoding",
                                                                   "Transfer-Encoding",
                                                                   "Accept-Encoding",
                                                                   "Connection",
                                                                   "Upgrade",
                                                                   "Keep-Alive",
                                                                   "TE",
                                                                   "Trailer",
                                                                   "Expect",
                                                                   "traceparent",
                                                                   "tracestate"};
    const auto is = [name](std::string_view other) {
        return transport::equals_ignoring_case(name, other);
    };
    const auto begins = [name](std::string_view other) {
        return transport::equals_ignoring_case(name.substr(0, other.size()), other);
    };
    const auto is_allowed = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '-' || c == '_';
    };
    if (name.empty() || name.size() > longest_name || !std::ranges::all_of(name, is_allowed)) {
        return "is not the name of a header: write 1 to 64 letters, digits, '-' and '_'";
    }
    if (std::ranges::any_of(of_the_coordinators, is) || begins("Concordat-") || begins("Proxy-")) {
        return "is a header that the coordinators set themselves: leave it out";
    }
    if (source == HeaderSource::registration && (is("Authorization") || is("Cookie"))) {
        return "is a header for secrets, and clients can read a registration: write it into the "
               "participant's file in participants.headers_directory";
    }
    return {};
}

std::string objection_to_media_type(std::string_view text) {
    constexpr std::size_t longest = 256;
    const auto is_name = [](std::string_view name) { // RFC 6838 §4.2
        return !name.empty() && std::ranges::all_of(name, [](char c) {
            return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                   std::string_view("!#$&-^_.+").contains(c);
        });
    };
    std::string_view type = text.substr(0, text.find(';'));
    type = type.substr(0, type.find_last_not_of(' ') + 1);
    const std::size_t slash = type.find('/');
    if (slash == std::string_view::npos || !is_name(type.substr(0, slash)) ||
        !is_name(type.substr(slash + 1)) || text.size() > longest || header_value(text) != text) {
        return R"(must be a media type of up to 256 characters, such as "application/vnd.api+json")";
    }
    return {};
}

std::string header_value(std::string_view text) {
    std::string value;
    for (const char c : text) {
        if (c >= ' ' && c <= '~') {
            value += c;
        } else {
            value += transport::percent_encode({&c, 1});
        }
    }
    return value;
}

bool has_metadata_headers(const core::ParticipantCall& call) {
    return std::ranges::any_of(call.target->metadata_headers, [&call](const auto& wanted) {
        return call.metadata.contains(wanted.first);
    });
}

void add_metadata_headers(const core::ParticipantCall& call, transport::Headers& headers) {
    for (const auto& [key, header] : call.target->metadata_headers) {
        if (const auto found = call.metadata.find(key); found != call.metadata.end()) {
            headers.set(header, header_value(found->second));
        }
    }
}

} // namespace concordat::calls
