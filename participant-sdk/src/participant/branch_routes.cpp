#include "participant-sdk/src/participant/branch_routes.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

namespace concordat::participant {

namespace {

std::optional<std::uint16_t> branch_number(std::string_view text) {
    std::uint16_t number = 0;
    const char* const end = text.data() + text.size();
    const auto parsed = std::from_chars(text.data(), end, number);
    const bool plain = !text.empty() && (text.size() == 1 || text.front() != '0');
    if (!plain || parsed.ec != std::errc{} || parsed.ptr != end) {
        return std::nullopt;
    }
    return number;
}

/// Removes the first segment of a path that begins with a slash, and returns it without that.
std::string_view take_segment(std::string_view& path) {
    const std::size_t end = std::min(path.find('/', 1), path.size());
    return std::exchange(path, path.substr(end)).substr(1, end - 1);
}

std::optional<BranchRoute> match(const RoutePattern& pattern, std::string_view path) {
    BranchRoute route{.kind = pattern.kind,
                      .key = {},
                      .method = pattern.method,
                      .is_for_peers = pattern.is_for_peers};
    std::string_view rest = pattern.path;
    std::optional<Xid> xid;
    while (!rest.empty() && path.starts_with('/')) {
        const std::string_view wanted = take_segment(rest);
        const std::string_view given = take_segment(path);
        if (wanted == "{xid}") {
            xid = Xid::parse(given);
        } else if (wanted == "{branch}") {
            const auto number = branch_number(given);
            if (!xid || !number) {
                return std::nullopt;
            }
            route.key = BranchKey{*xid, *number};
        } else if (wanted == "{operation}") {
            const auto operation = vocabulary::word_from<wire::Operation>(given);
            if (!operation) {
                return std::nullopt;
            }
            route.operation = *operation;
        } else if (wanted != given) {
            return std::nullopt;
        }
    }
    return rest.empty() && path.empty() ? std::optional(std::move(route)) : std::nullopt;
}

} // namespace

std::optional<BranchRoute> branch_route(std::string_view path) {
    for (const RoutePattern& pattern : route_patterns) {
        if (auto route = match(pattern, path)) {
            return route;
        }
    }
    return std::nullopt;
}

} // namespace concordat::participant
