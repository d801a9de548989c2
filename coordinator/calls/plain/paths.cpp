#include "coordinator/calls/plain/paths.hpp"

#include "participant-sdk/base/wire/characters.hpp"

#include <algorithm>
#include <optional>

namespace concordat::calls::plain {
namespace {

constexpr std::size_t longest_shown_address = 200;

/// The path and query of `address`, without the path of `base`. Nothing if it leads elsewhere.
std::optional<std::string_view> part_below(std::string_view address,
                                           const transport::BaseUrl& base) {
    address = address.substr(0, address.find('#'));
    if (!address.starts_with('/')) {
        const std::size_t scheme_end = address.find("://");
        const std::size_t path =
            scheme_end == std::string_view::npos ? scheme_end : address.find('/', scheme_end + 3);
        const auto url = transport::parse_base_url(address.substr(0, path));
        if (path == std::string_view::npos || !url || url->origin.tls != base.origin.tls ||
            url->origin.host != base.origin.host || url->origin.port != base.origin.port) {
            return std::nullopt;
        }
        address.remove_prefix(path);
    }
    if (!address.starts_with(base.base_path)) {
        return std::nullopt;
    }
    address.remove_prefix(base.base_path.size());
    return address != "/" && objection_to_path(address).empty() ? std::optional{address}
                                                                : std::nullopt;
}

} // namespace

std::string objection_to_path(std::string_view path) {
    constexpr std::string_view allowed = "-._~!$&'()*+,;=:@/?%[]";
    const auto is_allowed = [allowed](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               allowed.contains(c);
    };
    if (!path.starts_with('/') || path.starts_with("//")) {
        return R"(must begin with one '/', such as "/v1/charges": the address stands in base_url)";
    }
    auto decoded = transport::percent_decode(path.substr(0, path.find('?')));
    if (!std::ranges::all_of(path, is_allowed) || !decoded || !transport::percent_decode(path)) {
        return "has a character that no path has: write it percent-encoded, and a value as "
               "{/payload/id}";
    }
    std::ranges::replace(*decoded, '\\', '/');
    *decoded += '/';
    if (decoded->contains("/../") || decoded->contains("/./") || decoded->contains("/..;")) {
        return R"(leaves base_url by "." or "..": write the path itself)";
    }
    return {};
}

Filled fill_address(std::string_view path, const Values& values, const transport::BaseUrl& base) {
    const std::size_t close = path.find('}');
    if (!begins_with_address(path) || close == std::string_view::npos) {
        return std::string(path);
    }
    const std::string pointer(path.substr(1, close - 1));
    const std::string_view rest = path.substr(close + 1);
    const auto found = find_value(values, pointer);
    const auto address = found ? text_of_value(*found) : std::nullopt;
    if (!address) {
        return std::unexpected("finds no address at " + pointer);
    }
    const auto refuse = [&](std::string_view why) {
        return std::unexpected("cannot use the address \"" + shown_address(*address) + "\" at " +
                               pointer + ": " + std::string(why));
    };
    if (address->size() > transport::max_url_bytes) {
        return refuse("it has more than 2 KiB");
    }
    auto below = part_below(*address, base);
    if (!below) {
        return refuse("it must be a URL or an absolute path below base_url");
    }
    if (!rest.empty() && below->contains('?')) {
        return refuse("it has a query, so the path cannot go on after it");
    }
    below->remove_suffix(below->ends_with('/') && rest.starts_with('/') ? 1 : 0);
    return std::string(*below) + std::string(rest);
}

std::string shown_address(std::string_view address) {
    std::string shown(address.substr(0, address.find_first_of("?#")));
    const std::size_t slashes = shown.find("//");
    if (const std::size_t at = shown.rfind('@');
        at != std::string::npos && slashes != std::string::npos && slashes < at) {
        shown.erase(slashes + 2, at - slashes - 1);
    }
    return wire::plain_text(shown, longest_shown_address);
}

} // namespace concordat::calls::plain
