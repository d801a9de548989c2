#include "participant-sdk/base/wire/doubts.hpp"
#include "participant-sdk/src/service/registration.hpp"

#include <concordat/service.hpp>

#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <thread>

namespace concordat::service {
namespace {

class ServiceRegistration : public ::testing::Test {
protected:
    struct Nodes final : participant::Outbound {
        explicit Nodes(ServiceRegistration& owner) : test(owner) {}
        std::vector<participant::OutboundResult>
        exchange(const std::vector<participant::OutboundCall>& calls,
                 std::chrono::milliseconds /*timeout*/) override {
            test.last_call = calls.front().method + " " + calls.front().target;
            test.last_headers = calls.front().headers;
            test.last_body = calls.front().body;
            const int status = test.statuses.at(0);
            test.statuses.pop_front();
            if (status == 0) {
                return {std::unexpected("connection refused")};
            }
            return {participant::OutboundReply{status, test.body}};
        }
        ServiceRegistration& test;
    };
    /// One attempt in which the nodes answer so; 0: not at all.
    bool is_ready_after(std::deque<int> answers) {
        statuses = std::move(answers);
        registration.attempt();
        EXPECT_TRUE(statuses.empty());
        return registration.problem().empty();
    }

    std::deque<int> statuses;
    std::string body;
    std::string last_call;
    std::string last_body;
    decltype(participant::OutboundCall::headers) last_headers;
    std::expected<std::vector<std::string>, std::string> ids;
    Registration registration{"orders",
                              "http://orders",
                              {.coordinators = {"http://a", "http://b"}},
                              std::make_unique<Nodes>(*this),
                              [this] { return ids; }};
};

TEST_F(ServiceRegistration, a_refusal_of_the_first_registration_takes_readiness_away) {
    EXPECT_NE(registration.problem(), "");
    EXPECT_FALSE(is_ready_after({401, 0}));
    EXPECT_FALSE(is_ready_after({503, 404}));
    EXPECT_TRUE(is_ready_after({0, 503}));
    EXPECT_FALSE(is_ready_after({403, 404, 403, 403}));
    EXPECT_TRUE(is_ready_after({403, 200, 403})) << "an operator has registered it";
    EXPECT_TRUE(is_ready_after({404, 200}));
    EXPECT_EQ(last_call, "PUT /v1/participants/orders");
    EXPECT_TRUE(is_ready_after({401, 404}));
    EXPECT_TRUE(is_ready_after({400, 400})) << "nodes before 0.5.0";
    EXPECT_EQ(last_call, "PUT /v1/participants/orders?renew=true");
}

TEST_F(ServiceRegistration, a_lost_name_takes_readiness_away_until_it_is_regained) {
    EXPECT_TRUE(is_ready_after({200}));
    body = R"({"code":"database-mismatch","effect":"none"})";
    EXPECT_FALSE(is_ready_after({409}));
    EXPECT_TRUE(is_ready_after({200}));
}

TEST_F(ServiceRegistration, keeps_the_most_telling_status_of_a_failed_attempt) {
    const auto status_after = [this](std::deque<int> answers) {
        EXPECT_TRUE(is_ready_after(std::move(answers)));
        const auto failure = registration.last_failure();
        return failure ? failure->status : -1;
    };
    EXPECT_EQ(status_after({0, 0}), 0);
    EXPECT_EQ(status_after({503, 0}), 503);
    EXPECT_EQ(status_after({0, 200}), -1);
    EXPECT_EQ(status_after({401, 503}), 401);
}

TEST_F(ServiceRegistration, a_removed_service_stays_ready_and_only_renews) {
    EXPECT_TRUE(is_ready_after({200}));
    body = R"({"code":"participant-not-found","effect":"none"})";
    EXPECT_TRUE(is_ready_after({404}));
    EXPECT_TRUE(is_ready_after({404}));
    EXPECT_EQ(last_call, "PUT /v1/participants/orders?renew=true");
}

TEST_F(ServiceRegistration, waits_for_the_ids_of_its_database_and_sends_them) {
    ids = std::unexpected("connection refused");
    EXPECT_FALSE(is_ready_after({}));
    ids = std::vector<std::string>{"000000000000000a", "000000000000000b"};
    body = R"({"code":"database-mismatch","effect":"none"})";
    EXPECT_FALSE(is_ready_after({409}));
    EXPECT_TRUE(is_ready_after({200}));
    ASSERT_EQ(last_headers.size(), 1U);
    EXPECT_EQ(last_headers[0].first, "Concordat-Database");
    EXPECT_EQ(last_headers[0].second, "000000000000000a,000000000000000b");
}

TEST_F(ServiceRegistration, with_keys_of_metadata_is_ready_only_without_nodes_or_after_a_success) {
    Registration declaring{"orders",
                           "http://orders",
                           {.coordinators = {"http://a"}},
                           std::make_unique<Nodes>(*this),
                           [this] { return ids; },
                           {},
                           {"tenant"}};
    const auto problem_after = [&](int status) {
        statuses = {status};
        declaring.attempt();
        return declaring.problem();
    };
    EXPECT_EQ(problem_after(0), "");
    EXPECT_TRUE(problem_after(503).contains("upgrade all nodes"));
    body = R"({"detail":"/metadata_keys is not known","effect":"none"})";
    EXPECT_TRUE(problem_after(400).contains("upgrade all nodes"));
    EXPECT_EQ(problem_after(200), "");
    EXPECT_EQ(problem_after(503), "");
    EXPECT_EQ(last_body, R"({"base_url":"http://orders","metadata_keys":["tenant"]})");
}

TEST_F(ServiceRegistration, asks_for_no_secret_unless_it_needs_one) {
    EXPECT_TRUE(is_ready_after({200}));
    EXPECT_EQ(last_body, R"({"base_url":"http://orders"})");
}

class DrawnSecrets : public ServiceRegistration {
protected:
    using Secrets = std::vector<std::string>;
    std::string problem_after(int status, std::string answer = "{}") {
        statuses = {status};
        body = std::move(answer);
        asking.attempt();
        return asking.problem();
    }

    Secrets secrets;
    Registration asking{"orders",
                        "http://orders",
                        {.coordinators = {"http://a"}},
                        std::make_unique<Nodes>(*this),
                        [this] { return ids; },
                        [this](const Secrets& all) { secrets = all; }};
};

TEST_F(DrawnSecrets, a_success_replaces_them_and_a_failure_adds_to_them) {
    EXPECT_EQ(problem_after(200, R"({"name":"orders","secrets":["a","","b"]})"), "");
    EXPECT_EQ(problem_after(200), "");
    EXPECT_EQ(last_body, R"({"base_url":"http://orders","wants_secret":true})");
    EXPECT_EQ(secrets, (Secrets{"a", "b"}));
    EXPECT_EQ(problem_after(503, R"({"secrets":["b","c"]})"), "");
    EXPECT_EQ(secrets, (Secrets{"a", "b", "c"}));
    for (int number = 0; number < 1000; ++number) {
        problem_after(503, R"({"secrets":[")" + std::to_string(number) + R"("]})");
    }
    EXPECT_EQ(secrets.size(), 256U);
    EXPECT_EQ(problem_after(200, R"({"secrets":["d"]})"), "");
    EXPECT_EQ(secrets, Secrets{"d"});
    EXPECT_EQ(problem_after(400), "") << "a renewal that fails leaves the service ready";
}

TEST_F(DrawnSecrets, a_service_is_unready_while_nodes_answer_without_one) {
    const std::string no_secret = "orders has no secret from its cluster yet";
    for (const int status : {0, 503, 408, 429}) {
        EXPECT_EQ(problem_after(status), "") << "peers must still reach it";
    }
    EXPECT_TRUE(problem_after(403).contains("it needs secret_file"));
    EXPECT_TRUE(problem_after(200).starts_with(no_secret));
    const std::string refused = problem_after(
        400, R"({"code":"invalid-request","effect":"none","detail":"/wants_secret"})");
    EXPECT_TRUE(refused.starts_with(no_secret) && refused.contains("answers 400: /wants_secret"))
        << refused;
    EXPECT_TRUE(problem_after(400).starts_with("the service is not registered"))
        << "an upgrade would not help";
    EXPECT_EQ(problem_after(200, R"({"secrets":["a"]})"), "");
}

TEST(StrictSetting, reserves_xids_unless_the_program_has_such_a_setting) {
    const auto becomes_strict = [](const char* flag, std::string* own = nullptr) {
        Service service({.name = "orders",
                         .postgres = {.url = "postgresql:///orders"},
                         .client = {.coordinators = {"http://localhost:1"}}});
        if (own != nullptr) {
            service.setting("strict", *own, "");
        }
        const std::array arguments{"orders", flag};
        EXPECT_FALSE(service.configure(2, arguments.data()));
        return wire::all_clients_reserve_xids.exchange(false);
    };
    EXPECT_TRUE(becomes_strict("--strict=True"));
    std::string own;
    EXPECT_FALSE(becomes_strict("--strict=true", &own));
    EXPECT_EQ(own, "true");
}

// configure() calls no coordinator.
TEST(ServiceAddress, an_unspecified_address_needs_coordinators_on_this_machine) {
    const auto is_refused = [](const ServiceOptions& given, const std::string& coordinator) {
        ServiceOptions options = given;
        options.name = "orders";
        options.postgres.url = "postgresql:///orders";
        options.client.coordinators = {"http://localhost:1", coordinator};
        return Service(options).configure().has_value();
    };
    const std::string far = "http://203.0.113.7:1";
    EXPECT_TRUE(is_refused({.server = {.address = "0.0.0.0"}}, far));
    EXPECT_TRUE(is_refused({.server = {.address = "::"}}, far));
    EXPECT_TRUE(is_refused({.advertise = "https://0.0.0.0:8080"}, far));
    EXPECT_FALSE(is_refused({.server = {.address = "0.0.0.0"}}, "http://127.0.0.1:1"));
    EXPECT_FALSE(is_refused({.advertise = "http://orders", .server = {.address = "::"}}, far));
    EXPECT_FALSE(is_refused({.server = {.address = "0.0.0.0"}, .registers = false}, far));
}

} // namespace
} // namespace concordat::service
