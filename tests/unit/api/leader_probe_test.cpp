// /healthz, and requests at a follower that cannot reach the API of its leader.

#include "tests/unit/api/api_fixture.hpp"

#include <thread>

namespace concordat::api {
namespace {

class LeaderProbeTest : public ApiTest {
protected:
    ApiOptions probing() {
        ApiOptions options;
        options.probe = {.interval = 10ms,
                         .timeout = 300ms,
                         .patience = 0ms,
                         .changed = [this](const std::string& cause) {
                             ++(cause.empty() ? recoveries_ : failures_);
                         }};
        return options;
    }
    static void lead(ClusterView& view) {
        view.self = core::NodeId{2};
        view.leader = view.self;
        view.leader_is_serving = view.replayed = true;
        view.nodes = {{core::NodeId{2}, "", "", true, true, std::nullopt}};
    }
    /// The leader's API is a server that answers only while `is_open_`, and then lacks /healthz.
    void follow_through_a_firewall() {
        wall_ = std::make_unique<transport::Server>(
            threads_, transport::ServerOptions{},
            [this](transport::Request&& request, transport::Responder responder) {
                changes_ += request.method == "GET" ? 0 : 1;
                if (is_open_ && request.method == "GET") {
                    responder(render({.code = ProblemCode::route_not_found}));
                } else {
                    const std::lock_guard lock(mutex_);
                    dropped_.push_back(std::move(responder));
                }
            },
            problem_for);
        ASSERT_TRUE(wall_->start());
        follow("http://127.0.0.1:" + std::to_string(wall_->port()));
        node_->api->start();
    }
    void TearDown() override {
        node_.reset();
        if (wall_) {
            wall_->stop(0ms);
        }
        dropped_.clear();
        wall_.reset();
        ApiTest::TearDown();
    }
    template <class Condition>
    static bool comes_true(Condition condition) {
        const auto limit = std::chrono::steady_clock::now() + 20s;
        while (!condition()) {
            if (std::chrono::steady_clock::now() > limit) {
                return false;
            }
            std::this_thread::yield();
        }
        return true;
    }
    bool health_becomes(const std::string& wanted) {
        return comes_true([&] { return outcome("GET", "/healthz") == wanted; });
    }

    std::atomic<bool> is_open_{true};
    std::atomic<int> changes_{0};
    std::atomic<int> failures_{0};
    std::atomic<int> recoveries_{0};
    std::mutex mutex_;
    std::vector<transport::Responder> dropped_;
    std::unique_ptr<transport::Server> wall_;
};

TEST_F(LeaderProbeTest, needs_a_serving_leader_with_a_majority) {
    ClusterView& view = make_node().view;
    EXPECT_EQ(outcome("GET", "/healthz"), "503 no-leader");
    lead(view);
    EXPECT_EQ(outcome("GET", "/healthz"), "200 ");
    view.leader_is_serving = false;
    EXPECT_EQ(outcome("GET", "/healthz"), "503 no-leader");
    view.leader_is_serving = true;
    view.nodes.push_back({core::NodeId{3}, "", "", false, false, std::nullopt});
    EXPECT_EQ(outcome("GET", "/healthz"), "503 no-quorum");
    view.nodes.back().connected = true;
    EXPECT_EQ(outcome("GET", "/healthz"), "200 ");
    view.nodes.back().trouble = "takes no entries";
    view.nodes.back().lag = 1;
    EXPECT_EQ(outcome("GET", "/healthz"), "503 no-quorum");
    view.draining = true;
    EXPECT_EQ(outcome("GET", "/healthz"), "503 not-ready");
}

TEST_F(LeaderProbeTest, stays_healthy_as_long_as_requests_wait_for_a_leader) {
    for (const auto wait : {3'600'000ms, 20ms}) {
        ApiOptions options = probing();
        options.leader_wait = wait;
        FakeGateway& gateway = make_node(options);
        lead(gateway.view);
        node_->api->start();
        gateway.is_leaderless = true;
        EXPECT_TRUE(health_becomes(wait > 1s ? "200 " : "503 no-leader"));
    }
}

TEST_F(LeaderProbeTest, believes_a_leader_that_lacks_its_majority) {
    leader_ = std::make_unique<Node>(threads_, ApiOptions{});
    lead(leader_->gateway.view);
    leader_->gateway.view.nodes.push_back({core::NodeId{3}, "", "", false, false, std::nullopt});
    make_node(probing());
    follow(leader_->url());
    node_->api->start();
    EXPECT_TRUE(health_becomes("503 no-quorum"));
}

TEST_F(LeaderProbeTest, believes_a_leader_that_does_not_serve) {
    leader_ = std::make_unique<Node>(threads_, ApiOptions{});
    lead(leader_->gateway.view);
    leader_->gateway.view.leader_is_serving = false;
    make_node(probing());
    follow(leader_->url());
    node_->api->start();
    EXPECT_TRUE(health_becomes("503 no-quorum"));
}

// The request that was sent may have arrived. The one that waited for a connection has not.
TEST_F(LeaderProbeTest, ends_forwarded_requests_with_their_true_effects) {
    ApiOptions options = probing();
    options.max_forwards = 1;
    make_node(options);
    follow_through_a_firewall();
    ASSERT_TRUE(health_becomes("200 "));
    auto sent = start_exchange("POST", "/v1/transactions", submission);
    ASSERT_TRUE(comes_true([this] { return changes_ == 1; }));
    auto queued = start_exchange("POST", "/v1/transactions", submission);
    ASSERT_TRUE(comes_true([this] { return node_->api->forwarded_requests() == 2; }));
    is_open_ = false;
    EXPECT_EQ(sent.get().value().status, 504);
    EXPECT_EQ(queued.get().value().status, 503);
    EXPECT_EQ(outcome("POST", "/v1/transactions", submission), "503 no-leader");
    EXPECT_EQ(outcome("GET", "/healthz"), "503 no-leader");
    EXPECT_EQ(outcome("GET", "/readyz"), "200 ");
    EXPECT_TRUE(exchange("GET", "/v1/cluster")
                    .value()
                    .body.contains(R"("trouble":"this node cannot reach the API)"));
    is_open_ = true;
    EXPECT_TRUE(health_becomes("200 "));
    EXPECT_EQ(changes_, 1);
    EXPECT_EQ(failures_, 1);
    EXPECT_EQ(recoveries_, 1);
}

} // namespace
} // namespace concordat::api
