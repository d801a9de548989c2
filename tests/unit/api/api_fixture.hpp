#pragma once

// An API with a fake core, behind a real server, and a client that asks it.

#include "coordinator/api/api.hpp"
#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/transport/io_threads.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace concordat::api {

using namespace std::chrono_literals;

/// A core that does what the test says.
class FakeGateway final : public Gateway {
public:
    std::optional<core::RequestToken> submit(core::ClientRequest request,
                                             ReplyHandler handler) override {
        if (full) {
            return std::nullopt;
        }
        if (std::optional<core::Reply> now = reply ? reply(request) : std::nullopt) {
            handler(std::move(*now));
        } else {
            const std::lock_guard lock(mutex_);
            unanswered_.push_back(std::move(handler));
        }
        return core::RequestToken{1};
    }
    void forget(core::RequestToken) override {}
    [[nodiscard]] ClusterView cluster() const override {
        ClusterView copy = view;
        if (is_leaderless) {
            copy.leader.reset();
        }
        return copy;
    }
    [[nodiscard]] core::History history() const override { return {}; }
    [[nodiscard]] std::string metrics() const override { return "concordat_fake 1\n"; }
    bool transfer_leadership(std::optional<core::NodeId>, std::string, std::string,
                             std::string& why_not) override {
        why_not = "because";
        return false;
    }
    void drain(std::string /*who*/, std::string /*why*/) override { drained = true; }
    void save_cut(std::string, std::string, Saved done) override {
        done(std::unexpected("no cut"));
    }
    void save_state(std::string /*who*/, Saved done) override { done(std::unexpected("because")); }
    void change_member(core::NodeId, bool, std::string, std::string,
                       std::function<void(std::string)> done) override {
        done("because");
    }
    std::uint64_t subscribe(std::function<void(const std::string&)> sink,
                            std::uint32_t /*rate*/) override {
        const std::lock_guard lock(mutex_);
        sink_ = std::move(sink);
        ++subscriptions;
        return 1;
    }
    void unsubscribe(std::uint64_t) override { --subscriptions; }
    bool tell_rest(std::uint64_t) override { return false; }
    void publish(const std::string& event) {
        const std::lock_guard lock(mutex_);
        sink_(event);
    }

    std::atomic<bool> full{false};
    std::atomic<bool> drained{false};
    std::atomic<bool> is_leaderless{false}; ///< whatever the view says
    std::atomic<int> subscriptions{0};
    std::function<std::optional<core::Reply>(const core::ClientRequest&)> reply; ///< nothing: later
    ClusterView view;

private:
    std::mutex mutex_;
    std::vector<ReplyHandler> unanswered_;
    std::function<void(const std::string&)> sink_;
};

/// One node of the API: a fake core behind a real server.
struct Node {
    Node(transport::IoThreads& threads, ApiOptions options)
        : api(std::make_shared<Api>(gateway, std::move(options), threads)),
          server(
              threads, transport::ServerOptions{},
              [this](transport::Request&& request, transport::Responder responder) {
                  api->handle(std::move(request), std::move(responder));
              },
              problem_for, [this](transport::Request& head) { return api->refusal_of(head); }) {
        EXPECT_TRUE(server.start());
    }
    ~Node() {
        server.stop();
        api->stop();
    }
    Node(const Node&) = delete;
    Node& operator=(const Node&) = delete;
    [[nodiscard]] std::string url() const {
        return "http://127.0.0.1:" + std::to_string(server.port());
    }

    FakeGateway gateway;
    std::shared_ptr<Api> api;
    transport::Server server;
};

class ApiTest : public ::testing::Test {
protected:
    void SetUp() override { threads_.start(); }
    void TearDown() override {
        client_.stop();
        node_.reset();
        leader_.reset();
        threads_.stop();
    }
    FakeGateway& make_node(ApiOptions options = {}) {
        node_ = std::make_unique<Node>(threads_, std::move(options));
        node_->gateway.view.self = core::NodeId{1};
        node_->gateway.view.role = "leader";
        node_->gateway.view.replayed = true;
        return node_->gateway;
    }
    /// The node follows a leader at that URL.
    void follow(const std::string& leader_url) {
        ClusterView& view = node_->gateway.view;
        view.role = "follower";
        view.leader = core::NodeId{2};
        view.nodes = {{core::NodeId{1}, node_->url(), "", true, false, std::nullopt},
                      {core::NodeId{2}, leader_url, "", false, true, std::nullopt}};
        node_->gateway.reply = [](const core::ClientRequest&) -> core::Reply {
            core::Rejected rejected;
            rejected.code = core::RejectCode::no_leader;
            rejected.leader = core::NodeId{2};
            return rejected;
        };
    }

    transport::Client::Result exchange(const std::string& method, const std::string& target,
                                       const std::string& body = {},
                                       const transport::Headers& headers = {}) {
        return start_exchange(method, target, body, headers).get();
    }
    std::future<transport::Client::Result> start_exchange(const std::string& method,
                                                          const std::string& target,
                                                          const std::string& body = {},
                                                          const transport::Headers& headers = {}) {
        transport::OutboundRequest request;
        request.method = method;
        request.target = target;
        request.body = body;
        request.headers = headers;
        request.idempotent = false;
        const auto promise = std::make_shared<std::promise<transport::Client::Result>>();
        auto future = promise->get_future();
        client_.send(
            {false, "127.0.0.1", node_->server.port()}, std::move(request),
            [promise](transport::Client::Result result) { promise->set_value(std::move(result)); });
        return future;
    }
    /// The status and the code of the problem in the answer.
    std::string outcome(const std::string& method, const std::string& target,
                        const std::string& body = {}, const transport::Headers& headers = {}) {
        const auto result = exchange(method, target, body, headers);
        if (!result) {
            return "no answer: " + result.error().detail;
        }
        const std::size_t begin = result->body.find("\"code\":\"");
        const std::string code =
            begin == std::string::npos
                ? ""
                : result->body.substr(begin + 8, result->body.find('"', begin + 8) - begin - 8);
        return std::to_string(result->status) + " " + code;
    }

    static constexpr const char* submission = R"({"branches":[{"participant":"a","payload":1}]})";

    transport::IoThreads threads_{2, "test"};
    transport::Client client_{threads_, {}};
    std::unique_ptr<Node> leader_;
    std::unique_ptr<Node> node_;
};

} // namespace concordat::api
