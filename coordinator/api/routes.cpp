#include "coordinator/api/routes.hpp"

#include "coordinator/api/problem.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <algorithm>
#include <vector>

namespace concordat::api {
namespace {

constexpr std::string_view stamp_prefix = "/v1/g/";

/// Where the route begins in a path with a stamp, however malformed that is; 0 in other paths.
std::size_t end_of_stamp(std::string_view path) {
    if (!path.starts_with(stamp_prefix)) {
        return 0;
    }
    return std::min(path.find("/v1/", stamp_prefix.size() - 1), path.size());
}

/// Splits off the first segment of a path that starts with '/'.
std::string_view next_segment(std::string_view& path) {
    path.remove_prefix(1);
    const std::string_view segment = path.substr(0, path.find('/'));
    path.remove_prefix(segment.size());
    return segment;
}

/// True when the path has the pattern's shape; `parameter` is the text in the place of "{…}".
bool matches(std::string_view pattern, std::string_view path, std::string_view& parameter) {
    while (!pattern.empty() && !path.empty()) {
        const std::string_view expected = next_segment(pattern);
        const std::string_view found = next_segment(path);
        if (expected.starts_with('{')) {
            if (found.empty()) {
                return false;
            }
            parameter = found;
        } else if (expected != found) {
            return false;
        }
    }
    return pattern.empty() && path.empty();
}

} // namespace

std::span<const Route> routes() noexcept {
    static const std::vector<Route> table = [] {
        std::vector<Route> all;
        for (const auto part : {transaction_routes(), lock_routes(), registry_routes(),
                                cluster_routes(), cut_routes(), wait_routes(),
                                restore_point_routes(), check_routes(), group_routes()}) {
            all.insert(all.end(), part.begin(), part.end());
        }
        return all;
    }();
    return table;
}

RouteMatch match_route(std::string_view method, std::string_view path) {
    RouteMatch result;
    if (!path.starts_with('/')) {
        return result;
    }
    const std::size_t start = end_of_stamp(path);
    path.remove_prefix(start);
    for (const Route& route : routes()) {
        std::string_view parameter;
        if ((start != 0 && !route.takes_stamp) || !matches(route.pattern, path, parameter)) {
            continue;
        }
        if (route.method == method) {
            if (auto decoded = transport::percent_decode(parameter)) {
                result.route = &route;
                result.parameter = std::move(*decoded);
            }
            return result;
        }
        result.allowed += result.allowed.empty() ? "" : ", ";
        result.allowed += route.method == "GET" ? "GET, HEAD" : route.method;
    }
    return result;
}

std::optional<std::string_view> stamp_in(std::string_view path) {
    const std::size_t end = end_of_stamp(path);
    if (end == 0) {
        return std::nullopt;
    }
    return path.substr(0, end).substr(std::min(end, stamp_prefix.size()));
}

transport::Response render_missing(const RouteMatch& match) {
    if (match.allowed.empty()) {
        return render({.code = ProblemCode::route_not_found});
    }
    transport::Response response = render({.code = ProblemCode::method_not_allowed});
    response.headers.add("Allow", match.allowed);
    return response;
}

} // namespace concordat::api
