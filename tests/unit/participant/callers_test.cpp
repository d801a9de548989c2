// Calls each route of the participant's own table as a client that is no coordinator.

#include "participant-sdk/src/participant/branch_routes.hpp"
#include "participant-sdk/src/participant/outbound.hpp"
#include "tests/unit/participant/called_participant.hpp"
#include "tests/unit/participant/memory_resource.hpp"

#include <concordat/service.hpp>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <list>
#include <regex>
#include <set>

namespace concordat {
namespace {

class RouteCallers : public ::testing::Test {
protected:
    using Json = nlohmann::json;
    using Headers = decltype(HttpRequest::headers);
    using Send = std::function<HttpResponse(const HttpRequest&)>;

    /// Peers have no secret. They show the transaction's capability, so that they can finish it
    /// without the coordinators. Outside the table, the server answers only /livez and /readyz, and
    /// a Service also /metrics. These change nothing, and probes and scrapers have no credentials.
    const std::set<std::string_view> for_peers{"/v1/branches/{xid}/{branch}",
                                               "/v1/branches/{xid}/{branch}/ballots/promise",
                                               "/v1/branches/{xid}/{branch}/ballots/accept"};

    /// A valid request about the branch x/0, but for its credentials.
    static HttpRequest request_of(const participant::RoutePattern& route,
                                  std::string_view operation, Headers headers,
                                  const std::string& capability = "") {
        std::string target(route.path);
        target = std::regex_replace(target, std::regex(R"(\{xid\}/\{branch\})"), "x/0");
        target = std::regex_replace(target, std::regex(R"(\{operation\})"), std::string(operation));
        Json body{{"operation", operation}, {"epoch", 1}, {"attempt", 1}};
        if (target.ends_with(":batch")) {
            body.update({{"xid", "x"}, {"branch", 0}});
            body = {{"operations", Json::array({body})}};
        } else if (target.contains("/ballots/")) {
            body = {{"ballot", {{"round", 1}, {"proposer", 1}}}, {"capability", capability}};
            if (target.ends_with("accept")) {
                body["value"] = "aborted";
            }
        }
        headers.emplace_back("Concordat-Capability", capability);
        return {std::string(route.method), target, std::move(headers),
                route.method == "GET" ? "" : body.dump()};
    }

    /// Expects `status` from each route that is not for peers, and no effect from any.
    void expect_closed(const Send& send, int status) {
        const BranchKey key{Xid::of("x"), 0};
        AcceptorState prepared{.state = BranchState::prepared, .capability = "of x"};
        ASSERT_TRUE(store->change_acceptor(key, [&](const AcceptorState&) { return prepared; }));
        for (const participant::RoutePattern& route : participant::route_patterns) {
            const int expected = for_peers.contains(route.path) ? 403 : status;
            for (const std::string_view operation : vocabulary::spellings<wire::Operation>) {
                for (const std::string secret :
                     {"", "a secret that is wrong", "of another service"}) {
                    const Headers both{{"Authorization", "Bearer " + secret},
                                       {"Concordat-Secret", secret}};
                    const HttpRequest request =
                        request_of(route, operation, secret.empty() ? Headers() : both, secret);
                    EXPECT_EQ(send(request).status, expected) << request.target << " " << secret;
                }
            }
        }
        const std::lock_guard lock(store->mutex);
        EXPECT_EQ(store->branches.size(), 1U);
        EXPECT_TRUE(store->branches[key].acceptor == prepared);
    }

    static HttpRequest order(Headers headers) {
        return {"POST", "/v1/branches/y/0/abort", std::move(headers),
                R"({"operation":"abort","epoch":1,"attempt":1})"};
    }

    /// Starts a service that is in one shard for each of `groups`, and returns a function that
    /// calls it.
    Send start(const std::string& name, std::vector<Group> groups, bool registers = true) {
        Service& service = services.emplace_back(
            ServiceOptions{.name = name,
                           .postgres = {.url = "memory://"},
                           .participant = {.recovery = {.interval = std::chrono::hours(1)}},
                           .registers = registers,
                           .drain_patience = {},
                           .groups = std::move(groups)});
        service.database("memory", [this](const ServiceOptions&) { return store; });
        const std::string url = "http://127.0.0.1:" + std::to_string(service.start().value());
        return [url](const HttpRequest& request) {
            const auto reply = participant::make_http_outbound()->exchange(
                {{url, request.method, request.target, request.headers, request.body}},
                std::chrono::minutes(1))[0];
            return reply ? HttpResponse{.status = reply->status, .body = reply->body}
                         : HttpResponse{.status = 0};
        };
    }

    /// A shard whose node hands out `secret` to the participant "orders".
    Group shard(const std::string& name, const std::string& secret) {
        ParticipantServerOptions options;
        options.service = [secret](const HttpRequest& request) {
            EXPECT_EQ(Json::parse(request.body).value("wants_secret", false), true);
            const bool is_orders = request.target.starts_with("/v1/participants/orders");
            const Json secrets = Json::array({is_orders ? secret : "of another service"});
            return HttpResponse{.body = Json{{"secrets", secrets}}.dump()};
        };
        ParticipantServer& node = nodes.emplace_back(unused, options);
        EXPECT_TRUE(node.start());
        return {.name = name, .coordinators = {"http://127.0.0.1:" + std::to_string(node.port())}};
    }

    static void wait_until_ready(const Send& send) {
        const auto end = std::chrono::steady_clock::now() + std::chrono::minutes(1);
        while (send({"GET", "/readyz", {}, ""}).status != 200) {
            ASSERT_LT(std::chrono::steady_clock::now(), end);
        }
    }

    std::shared_ptr<testing::MemoryResource> store = std::make_shared<testing::MemoryResource>();
    testing::CalledParticipant unused{std::make_shared<testing::MemoryResource>(), {}};
    std::list<ParticipantServer> nodes;
    std::list<Service> services;
};

TEST_F(RouteCallers, a_participant_without_a_secret_serves_only_peers_and_says_why) {
    Participant participant(store, {});
    expect_closed([&](const HttpRequest& request) { return participant.handle(request); }, 503);
    EXPECT_TRUE(participant.problem().contains("needs secret_file"));
    const auto refusal = participant.refusal_of(order({}));
    ASSERT_TRUE(refusal);
    EXPECT_TRUE(refusal->body.contains("needs secret_file"));
}

TEST_F(RouteCallers, a_participant_with_a_file_requires_its_secret) {
    Participant participant(store, {.secret_file = testing::secret_file()});
    expect_closed([&](const HttpRequest& request) { return participant.handle(request); }, 401);
    EXPECT_EQ(participant.handle(order({testing::as_coordinator()})).status, 200);
}

TEST_F(RouteCallers, a_service_requires_a_secret_that_its_shards_have_drawn) {
    const std::vector shards{shard("a", "drawn by a"), shard("b", "drawn by b")};
    const Send orders = start("orders", shards);
    const Send other = start("other", shards);
    wait_until_ready(orders);
    wait_until_ready(other);
    expect_closed(orders, 401);
    EXPECT_EQ(other(order({{"Concordat-Secret", "of another service"}})).status, 200);
    for (const char* secret : {"drawn by a", "drawn by b"}) {
        EXPECT_EQ(orders(order({{"concordat-secret", secret}})).status, 200);
        for (const char* target : {"/v1/branches/facts", "/metrics", "/readyz"}) {
            const HttpResponse answer = orders({"GET", target, {{"Concordat-Secret", secret}}, ""});
            EXPECT_EQ(answer.status, 200);
            EXPECT_FALSE(answer.body.contains("drawn by")) << target;
        }
    }
}

TEST_F(RouteCallers, a_service_that_does_not_register_is_unready_without_a_file) {
    const Send orders = start("orders", {shard("a", "drawn by a")}, false);
    const HttpResponse readiness = orders({"GET", "/readyz", {}, ""});
    EXPECT_EQ(readiness.status, 503);
    EXPECT_TRUE(readiness.body.contains("does not register itself, so it needs secret_file"));
    expect_closed(orders, 503);
}

} // namespace
} // namespace concordat
