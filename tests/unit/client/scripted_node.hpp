#pragma once

// A stand-in for a coordinator, for the tests of the client.

#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/server.hpp"

#include <concordat/client.hpp>

#include <gtest/gtest.h>

#include <condition_variable>
#include <deque>
#include <mutex>

namespace concordat::scripted {

using namespace std::chrono_literals;

inline constexpr int silence = -1; // as a status: the request gets no answer

// A node that gives scripted answers in order, the last one for ever, and keeps what it was asked.
class Node {
public:
    struct Scripted {
        int status = 200;
        std::string body;
        std::chrono::steady_clock::time_point until{}; // it is given again before
    };

    explicit Node(std::deque<Scripted> script) : script_(std::move(script)) {
        threads_.start();
        EXPECT_TRUE(server_.start());
    }
    ~Node() {
        {
            const std::lock_guard lock(mutex_);
            script_ = {{}};
            unanswered_.clear();
        }
        server_.stop();
        threads_.stop();
    }
    [[nodiscard]] std::string url() const {
        return "http://127.0.0.1:" + std::to_string(server_.port());
    }
    [[nodiscard]] std::vector<std::string> requests() {
        const std::lock_guard lock(mutex_);
        return requests_;
    }

    [[nodiscard]] std::uint64_t connections() const {
        return server_.statistics().connections_accepted;
    }
    [[nodiscard]] std::string last_traceparent() {
        const std::lock_guard lock(mutex_);
        return traceparent_;
    }
    void wait_for_requests(std::size_t count) {
        std::unique_lock lock(mutex_);
        asked_.wait(lock, [&] { return requests_.size() >= count; });
    }

private:
    void answer(transport::Request&& request, transport::Responder responder) {
        const std::lock_guard lock(mutex_);
        requests_.push_back(request.method + " " + request.target);
        traceparent_ = request.headers.find("traceparent").value_or("");
        asked_.notify_all();
        const Scripted next = script_.front();
        if (script_.size() > 1 && std::chrono::steady_clock::now() >= next.until) {
            script_.pop_front();
        }
        if (next.status == silence) {
            unanswered_.push_back(std::move(responder));
            return;
        }
        transport::Response response;
        response.status = next.status;
        response.body = next.body;
        response.close = next.status == 0;
        if (next.status == 0) {
            response.status = 500; // an answer without a problem document: effect unknown
        }
        responder(std::move(response));
    }

    std::mutex mutex_;
    std::condition_variable asked_;
    std::deque<Scripted> script_;
    std::vector<transport::Responder> unanswered_;
    std::string traceparent_;
    std::vector<std::string> requests_;
    transport::IoThreads threads_{1, "node"};
    transport::Server server_{
        threads_, {}, [this](transport::Request&& request, transport::Responder responder) {
            answer(std::move(request), std::move(responder));
        }};
};

inline constexpr const char* committed =
    R"({"xid":"x","state":"committing","outcome":"committed","log_index":5})";
inline constexpr const char* active = R"({"xid":"x","state":"active","log_index":3})";
inline constexpr const char* no_leader = R"({"code":"no-leader","effect":"none","retryable":true})";
inline constexpr const char* unknown =
    R"({"code":"outcome-unknown","effect":"unknown","retryable":true})";

inline ClientOptions options_for(std::vector<std::string> urls,
                                 std::chrono::milliseconds deadline = 5s) {
    ClientOptions options;
    options.coordinators = std::move(urls);
    options.deadline = deadline;
    options.backoff_initial = 1ms;
    options.backoff_cap = 5ms;
    return options;
}

inline Submission submission() {
    Submission one;
    one.xid = Xid::parse("x");
    one.branches = {{"p", "{}", {}}};
    return one;
}

/// With these options only an answer or a stop ends a call.
inline ClientOptions patient_options_for(const Node& node) {
    ClientOptions options = options_for({node.url()}, 1h);
    options.attempt_timeout = options.connect_timeout = 1h;
    return options;
}

} // namespace concordat::scripted
