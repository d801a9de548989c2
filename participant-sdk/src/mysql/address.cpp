#include "participant-sdk/src/mysql/address.hpp"

#include "participant-sdk/base/transport/addresses.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <algorithm>
#include <optional>
#include <utility>

namespace concordat::mysql {
namespace {

std::unexpected<std::string> bad_url(std::string_view why) {
    return std::unexpected("the URL of the database " + std::string(why) +
                           "; its form is mysql://user@host:3306/database");
}

/// Cuts `text` at the first `mark` and returns what followed.
std::string_view cut_off(std::string_view& text, char mark) {
    const std::size_t at = text.find(mark);
    const std::string_view rest = at == std::string_view::npos ? "" : text.substr(at + 1);
    text = text.substr(0, at);
    return rest;
}

/// The 40 digits of a SHA-1 digest, or nothing. Connector/C 3.3 knows no other digest.
std::optional<std::string> fingerprint_in(std::string text) {
    constexpr std::size_t digits = 40;
    std::erase(text, ':');
    const bool is_hex = text.find_first_not_of("0123456789abcdefABCDEF") == std::string::npos;
    return is_hex && text.size() == digits ? std::optional(std::move(text)) : std::nullopt;
}

/// Address::time_zone for the parameter, or nothing.
std::optional<std::string> time_zone_in(std::string text) {
    if (text.starts_with(' ')) {
        text[0] = '+'; // a query reads + as a space
    }
    const bool is_plain = std::ranges::all_of(text, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               std::string_view("+-:/_").contains(c);
    });
    if (text.empty() || !is_plain) {
        return std::nullopt;
    }
    return text == "server" ? std::string() : text;
}

std::expected<Address, std::string> with_tls(Address address, std::optional<bool> wants_tls) {
    const bool names_several = address.tls.ca_file.empty() ? !address.fingerprint.empty() &&
                                                                 !address.fingerprint_file.empty()
                                                           : address.has_fingerprint();
    if (names_several || (address.has_fingerprint() && !wants_tls.value_or(true))) {
        return bad_url("must not combine a fingerprint with ca, tls=off or a fingerprint_file");
    }
    const bool asks_for_tls = !address.tls.ca_file.empty() || !address.tls.key_file.empty() ||
                              !address.tls.certificate_file.empty() || address.has_fingerprint();
    const bool is_local = !address.socket.empty() || transport::is_loopback(address.host);
    address.uses_tls = wants_tls.value_or(asks_for_tls || !is_local);
    return address;
}

std::expected<Address, std::string> with_parameters(Address address, std::string_view query) {
    const auto parameters = transport::parse_query(query);
    if (!parameters) {
        return bad_url("has parameters that cannot be read");
    }
    std::optional<bool> wants_tls;
    for (const auto& [name, value] : *parameters) {
        if (name == "tls" && (value == "verify" || value == "off")) {
            wants_tls = value == "verify";
        } else if (name == "ca") {
            address.tls.ca_file = value;
        } else if (name == "certificate") {
            address.tls.certificate_file = value;
        } else if (name == "key") {
            address.tls.key_file = value;
        } else if (name == "fingerprint") {
            auto digits = fingerprint_in(value);
            if (!digits) {
                return bad_url("needs a SHA-1 fingerprint, as `openssl x509 -noout -fingerprint "
                               "-sha1` prints it after the =");
            }
            address.fingerprint = std::move(*digits);
        } else if (name == "fingerprint_file") {
            if (value.empty()) {
                return bad_url("has an empty fingerprint_file");
            }
            address.fingerprint_file = value;
        } else if (name == "time_zone") {
            auto zone = time_zone_in(value);
            if (!zone) {
                return bad_url("needs a time_zone such as server, +08:00 or Asia/Shanghai");
            }
            address.time_zone = std::move(*zone);
        } else if (name == "socket") {
            address.socket = value;
        } else {
            return bad_url("may have only the parameters tls=verify, tls=off, ca, fingerprint, "
                           "fingerprint_file, certificate, key, socket and time_zone");
        }
    }
    return with_tls(std::move(address), wants_tls);
}

} // namespace

std::expected<Address, std::string> parse_address(std::string_view url) {
    if (!url.starts_with("mysql://") && !url.starts_with("mariadb://")) {
        return bad_url("must begin with mysql:// or mariadb://");
    }
    url.remove_prefix(url.find("//") + 2);
    const std::string_view query = cut_off(url, '?');
    const std::string_view path = cut_off(url, '/');
    const std::size_t at = url.rfind('@');
    if (at == std::string_view::npos || url.starts_with('@') || url.starts_with(':')) {
        return bad_url("names no user, or its password has a / or ? that is not percent-encoded");
    }
    const std::string_view place = url.substr(at + 1);
    std::string_view login = url.substr(0, at);
    auto password = transport::percent_decode(cut_off(login, ':'));
    auto user = transport::percent_decode(login);
    auto database = transport::percent_decode(path);
    if (!password || !user || !database) {
        return bad_url("has a % that is not followed by two hexadecimal digits");
    }
    const auto server = transport::parse_base_url("http://" + std::string(place));
    if (!server) {
        return bad_url("has no valid host and port");
    }
    if (database->empty()) {
        return bad_url("names no database");
    }
    Address address;
    address.host = server->origin.host;
    if (place.contains(':') && !place.ends_with(']')) {
        address.port = server->origin.port;
    }
    address.user = std::move(*user);
    address.password = std::move(*password);
    address.database = std::move(*database);
    return with_parameters(std::move(address), query);
}

std::expected<std::vector<Address>, std::string> parse_addresses(std::string_view url) {
    const std::size_t end = std::min(url.find_first_of("/?", url.find("//") + 2), url.size());
    const std::size_t at = url.rfind('@', end);
    const std::size_t begin = at == std::string_view::npos ? end : at + 1;
    std::vector<Address> addresses;
    for (std::size_t from = begin; from <= end;) {
        const std::size_t to = std::min(url.find(',', from), end);
        auto address = parse_address(
            std::string(url).replace(begin, end - begin, url.substr(from, to - from)));
        if (!address) {
            return std::unexpected(std::move(address.error()));
        }
        addresses.push_back(std::move(*address));
        from = to + 1;
    }
    return addresses;
}

} // namespace concordat::mysql
