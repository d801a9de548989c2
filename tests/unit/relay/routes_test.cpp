// Calls every route of the relay's table, so a new route is tested without a change here.

#include "participant-sdk/relay/status_server.hpp"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <set>

namespace concordat::relay {
namespace {

class RelayRoutes : public testing::Test {
protected:
    using Paths = std::set<std::string_view>;

    RelayRoutes() {
        std::ofstream(token_file) << token << '\n';
        for (const StatusServer::Route& route : StatusServer::routes()) {
            all.insert(route.path);
        }
    }
    ~RelayRoutes() override { std::filesystem::remove(token_file); }

    /// Returns the routes that serve this caller. The others must refuse with `status`.
    static Paths served(const Options::Http& options, const char* host, const std::string& bearer,
                        int status) {
        Paths paths;
        for (const StatusServer::Route& route : StatusServer::routes()) {
            transport::Request request;
            request.method = route.method;
            request.target = std::string(route.path) + (route.path.ends_with('/') ? "7" : "");
            request.headers.add("Host", host);
            if (!bearer.empty()) {
                request.headers.add("Authorization", "Bearer " + bearer);
            }
            if (const auto admitted = StatusServer::admit(options, request)) {
                EXPECT_EQ(*admitted, &route) << route.path;
                paths.insert(route.path);
            } else {
                EXPECT_EQ(admitted.error().status, status) << route.path;
            }
        }
        return paths;
    }

    static Options::Http listening(const char* address, bool admin, const std::string& file = {}) {
        Options::Http options;
        options.address = address;
        options.admin = admin;
        options.token_file = file;
        return options;
    }

    const std::string token = std::string(32, 'a');
    const std::string token_file = testing::TempDir() + "relay-token-" + std::to_string(::getpid());
    Paths all;
    // Kubernetes, balancers and Prometheus call these without credentials, under any name.
    const Paths probes{"/livez", "/readyz", "/metrics"};
    // `outbox status` is a health check too. It shows what the probes show, and no row.
    const Paths open{"/livez", "/readyz", "/metrics", "/v1/outbox", "/v1/outbox/leases"};
};

TEST_F(RelayRoutes, need_the_token_wherever_there_is_one) {
    for (const char* address : {"127.0.0.1", "0.0.0.0"}) {
        const Options::Http options = listening(address, true, token_file);
        EXPECT_EQ(served(options, "localhost", "", 401), open);
        EXPECT_EQ(served(options, "localhost", std::string(32, 'b'), 401), open);
        EXPECT_EQ(served(options, "relay-1:9464", token, 0), all);
    }
}

TEST_F(RelayRoutes, show_no_keys_off_loopback_without_a_token_file) {
    for (const char* host : {"localhost", "relay-1:9464"}) {
        EXPECT_EQ(served(listening("0.0.0.0", false), host, token, 403), open);
    }
}

TEST_F(RelayRoutes, need_a_local_name_on_loopback_without_a_token_file) {
    EXPECT_EQ(served(listening("127.0.0.1", true), "127.0.0.1:9464", "", 0), all);
    EXPECT_EQ(served(listening("127.0.0.1", true), "shop.example:9464", "", 403), probes);
}

TEST_F(RelayRoutes, only_list_without_admin) {
    Paths shown = open;
    shown.insert({"/v1/outbox/parked", "/v1/outbox/dead"});
    EXPECT_EQ(served(listening("0.0.0.0", false, token_file), "relay-1", token, 403), shown);
}

} // namespace
} // namespace concordat::relay
