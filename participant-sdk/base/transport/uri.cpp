#include "participant-sdk/base/transport/uri.hpp"

#include "participant-sdk/base/transport/character_class.hpp"
#include "participant-sdk/base/transport/message.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/hex.hpp"

#include <algorithm>
#include <charconv>

namespace concordat::transport {

namespace {

constexpr std::size_t max_host_bytes = 253; // RFC 1035 §2.3.4, in presentation form

std::expected<std::uint16_t, std::string> parse_port(std::string_view text) {
    unsigned port = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
    if (error != std::errc{} || end != text.data() + text.size() || port == 0 || port > 65535) {
        return std::unexpected("the port is not a number from 1 to 65535");
    }
    return static_cast<std::uint16_t>(port);
}

std::expected<Origin, std::string> parse_authority(std::string_view authority, bool tls) {
    Origin origin{.tls = tls, .host = {}, .port = tls ? std::uint16_t{443} : std::uint16_t{80}};
    std::string_view rest;
    if (authority.starts_with('[')) {
        const std::size_t bracket = authority.find(']');
        if (bracket == std::string_view::npos) {
            return std::unexpected("the IPv6 address has no closing bracket");
        }
        origin.host = authority.substr(1, bracket - 1);
        rest = authority.substr(bracket + 1);
        if (origin.host.size() < 2 ||
            origin.host.find_first_not_of("0123456789abcdefABCDEF:.") != std::string::npos) {
            return std::unexpected("the text in brackets is not an IPv6 address");
        }
    } else {
        const std::size_t colon = authority.find(':');
        origin.host = authority.substr(0, colon);
        rest = colon == std::string_view::npos ? std::string_view{} : authority.substr(colon);
        if (origin.host.empty() || origin.host.size() > max_host_bytes ||
            !std::all_of(origin.host.begin(), origin.host.end(), [](char character) {
                return detail::is(detail::unreserved_class, character);
            })) {
            return std::unexpected("the host is empty, too long, or has characters beyond "
                                   "letters, digits and \"-._~\"");
        }
    }
    origin.host = wire::in_lower_case(origin.host);
    if (!rest.empty()) {
        const auto port = rest.starts_with(':')
                              ? parse_port(rest.substr(1))
                              : std::unexpected(std::string{"text follows the host"});
        if (!port) {
            return std::unexpected(port.error());
        }
        origin.port = *port;
    }
    return origin;
}

// What is wrong with the path, or nullptr.
const char* problem_of_base_path(std::string_view path) {
    if (!detail::all(detail::target_class, path) || path.find('?') != std::string_view::npos) {
        return "the base path has a query, a fragment or illegal characters";
    }
    if (!percent_decode(path)) {
        return "the base path has a broken percent escape";
    }
    for (std::size_t begin = 1; begin < path.size();) {
        const std::size_t end = std::min(path.find('/', begin), path.size());
        const std::string_view segment = path.substr(begin, end - begin);
        if (segment.empty() || segment == "." || segment == "..") {
            return "the base path has an empty or a dot segment";
        }
        begin = end + 1;
    }
    return nullptr;
}

std::optional<std::string> decode_query_part(std::string_view text) {
    std::string spaced{text};
    std::replace(spaced.begin(), spaced.end(), '+', ' ');
    return percent_decode(spaced);
}

} // namespace

std::string Origin::host_header() const {
    const bool ipv6 = host.find(':') != std::string::npos;
    const std::string name = ipv6 ? "[" + host + "]" : host;
    return port == (tls ? 443 : 80) ? name : name + ":" + std::to_string(port);
}

namespace {

// "host:PORT", or no port at all. Otherwise a password goes on behind an unencoded '/'.
bool has_sound_port(std::string_view authority) {
    const std::size_t colon = authority.rfind(':');
    return colon == std::string_view::npos || authority.ends_with(']') ||
           authority.find_first_not_of("0123456789", colon + 1) == std::string_view::npos;
}

} // namespace

std::string without_user(std::string_view url) {
    const std::size_t scheme_end = url.find("://");
    const std::size_t begin = scheme_end == std::string_view::npos ? 0 : scheme_end + 3;
    const std::string_view authority = url.substr(begin, url.find_first_of("/?#", begin) - begin);
    const std::size_t user = (has_sound_port(authority) ? authority : url.substr(begin)).rfind('@');
    return std::string(url.substr(0, begin))
        .append(url.substr(user == std::string_view::npos ? begin : begin + user + 1));
}

std::expected<BaseUrl, std::string> parse_base_url(std::string_view text) {
    if (text.size() > max_url_bytes) {
        return std::unexpected("the URL is longer than 2048 bytes");
    }
    const std::size_t scheme_end = text.find("://");
    const std::string_view scheme =
        scheme_end == std::string_view::npos ? std::string_view{} : text.substr(0, scheme_end);
    const bool tls = equals_ignoring_case(scheme, "https");
    if (!tls && !equals_ignoring_case(scheme, "http")) {
        return std::unexpected("the URL does not start with http:// or https://");
    }
    text.remove_prefix(scheme_end + 3);
    const std::size_t slash = std::min(text.find('/'), text.size());
    auto origin = parse_authority(text.substr(0, slash), tls);
    if (!origin) {
        return std::unexpected(std::move(origin.error()));
    }
    BaseUrl url{.origin = std::move(*origin), .base_path = std::string{text.substr(slash)}};
    while (url.base_path.ends_with('/')) {
        url.base_path.pop_back();
    }
    if (const char* const problem = problem_of_base_path(url.base_path)) {
        return std::unexpected(problem);
    }
    return url;
}

std::optional<std::string> percent_decode(std::string_view text) {
    std::string decoded;
    decoded.reserve(text.size());
    for (std::size_t index = 0; index < text.size(); ++index) {
        if (text[index] != '%') {
            decoded.push_back(text[index]);
            continue;
        }
        const auto byte = wire::from_hex(text.substr(index + 1, 2));
        if (!byte || byte->empty() || byte->front() == '\0') {
            return std::nullopt;
        }
        decoded += *byte;
        index += 2;
    }
    return decoded;
}

std::string percent_encode(std::string_view text) {
    constexpr std::string_view digits = "0123456789ABCDEF";
    std::string encoded;
    encoded.reserve(text.size());
    for (const char character : text) {
        if (detail::is(detail::unreserved_class, character)) {
            encoded.push_back(character);
        } else {
            const auto code = static_cast<unsigned char>(character);
            encoded.push_back('%');
            encoded.push_back(digits[code >> 4U]);
            encoded.push_back(digits[code & 15U]);
        }
    }
    return encoded;
}

std::expected<QueryParameters, std::string> parse_query(std::string_view query) {
    QueryParameters parameters;
    while (!query.empty()) {
        const std::size_t end = std::min(query.find('&'), query.size());
        const std::string_view part = query.substr(0, end);
        query.remove_prefix(std::min(end + 1, query.size()));
        if (part.empty()) {
            continue;
        }
        if (parameters.size() == max_query_parameters) {
            return std::unexpected("the query has more than 64 parameters");
        }
        const std::size_t equals = std::min(part.find('='), part.size());
        auto key = decode_query_part(part.substr(0, equals));
        auto value = decode_query_part(part.substr(std::min(equals + 1, part.size())));
        if (!key || !value) {
            return std::unexpected("the query has a broken percent escape");
        }
        parameters.emplace_back(std::move(*key), std::move(*value));
    }
    return parameters;
}

} // namespace concordat::transport
