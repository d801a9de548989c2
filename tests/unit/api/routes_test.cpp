#include "coordinator/api/request_metrics.hpp"
#include "coordinator/api/routes.hpp"

#include <gtest/gtest.h>

namespace concordat::api {
namespace {

// Every route is found by a path of its own shape.
TEST(Routes, finds_every_route) {
    for (const Route& route : routes()) {
        std::string path(route.pattern);
        if (const auto open = path.find('{'); open != std::string::npos) {
            path.replace(open, path.find('}') - open + 1, "a%2Fb");
        }
        const RouteMatch match = match_route(route.method, path);
        ASSERT_NE(match.route, nullptr) << route.pattern;
        EXPECT_EQ(match.route->pattern, route.pattern);
        EXPECT_EQ(match.route->method, route.method);
        EXPECT_EQ(match.parameter, path == route.pattern ? "" : "a/b");
    }
}

// The last row of the metrics is for what has no route.
TEST(Routes, have_a_row_each_in_the_metrics) {
    EXPECT_LT(routes().size(), RequestMetrics::max_routes);
}

// A known path with another method says which ones there are.
TEST(Routes, names_allowed_methods) {
    const RouteMatch match = match_route("PATCH", "/v1/participants/orders");
    EXPECT_EQ(match.route, nullptr);
    EXPECT_EQ(match.allowed, "GET, HEAD, PUT, DELETE");
}

// Near misses are no routes.
TEST(Routes, refuses_other_paths) {
    for (const char* path : {"", "/", "/v1", "/v1/transactions/", "/v1/transactions/x/",
                             "/v1/transactions/x/commit/y", "/V1/transactions", "//v1/transactions",
                             "v1/transactions", "/v1/participants/%zz", "/livez/x"}) {
        EXPECT_EQ(match_route("GET", path).route, nullptr) << path;
    }
}

// Only the health routes, the four settings that the leader asks nodes for, and hooks with their
// tokens are open to callers without credentials. The only changes that participants may ask for
// are ballots and their own registration.
TEST(Routes, protects_all_but_health) {
    for (const Route& route : routes()) {
        const bool is_open = route.pattern == "/livez" || route.pattern == "/readyz" ||
                             route.pattern == "/healthz" || route.pattern == "/v1/hooks/{xid}" ||
                             (route.method == "GET" && route.pattern == "/v1/node/facts");
        EXPECT_EQ(route.roles == 0, is_open) << route.pattern;
        EXPECT_TRUE(is_open || holds(route.roles, Role::operations)) << route.pattern;
        if (route.method != "GET") {
            EXPECT_FALSE(holds(route.roles, Role::viewer)) << route.pattern;
            const bool is_theirs =
                route.pattern.find("/ballots/") != std::string_view::npos ||
                route.pattern == "/v1/transactions/{xid}/steps" ||
                (route.method == "PUT" && route.pattern == "/v1/participants/{name}");
            EXPECT_EQ(holds(route.roles, Role::participant), is_theirs) << route.pattern;
        }
    }
}

} // namespace
} // namespace concordat::api
