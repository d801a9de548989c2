#include "participant-sdk/base/tracing/span.hpp"
#include "participant-sdk/base/transport/latch.hpp"
#include "tests/unit/client/scripted_node.hpp"

#include <concordat/log.hpp>

#include <atomic>
#include <filesystem>
#include <future>
#include <latch>
#include <stdexcept>
#include <thread>

namespace concordat {
namespace {

using namespace scripted;
using Done = ClientResult<TransactionStatus>;

std::future<Done> submit_later(Client& client, Submission order = submission(),
                               std::stop_token stop = {}) {
    std::promise<Done> promise;
    auto future = promise.get_future();
    client.submit_async(
        std::move(order),
        [promise = std::move(promise)](Done done) mutable { promise.set_value(std::move(done)); },
        std::move(stop));
    return future;
}

void expect_error(const Done& done, std::string_view code, Effect effect) {
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().code, code);
    EXPECT_EQ(done.error().effect, effect);
    EXPECT_FALSE(done.error().xid.empty());
}

std::ptrdiff_t thread_count() {
    return std::distance(std::filesystem::directory_iterator("/proc/self/task"), {});
}

// Purpose: a callback gets what submit() returns, after repetitions, polls and a conflict.
TEST(SubmitAsync, repeats_and_polls_as_submit_does) {
    const std::string conflict = R"({"xid":"x","state":"aborted","outcome":"aborted",)"
                                 R"("reason":"participant_refused","conflict":true})";
    Node node({{503, no_leader}, {504, unknown}, {202, active}, {200, conflict}, {200, committed}});
    Client client(patient_options_for(node));
    Submission order = submission();
    order.conflict_retries = 1;
    const Done done = submit_later(client, order).get();
    ASSERT_TRUE(done) << done.error().detail;
    EXPECT_EQ(done->outcome, Outcome::committed);
    const std::string put = "PUT /v1/transactions/x";
    EXPECT_EQ(node.requests(),
              (std::vector<std::string>{
                  put, put, put, "GET /v1/transactions/x?wait_index=3&wait=5000ms", put + ".2"}));
    order.branches[0].payload = "{";
    expect_error(submit_later(client, order).get(), "invalid-request", Effect::none);
}

// Purpose: the deadline holds without a thread that watches it.
TEST(SubmitAsync, ends_at_the_deadline) {
    const Node node({{silence, ""}});
    Client client(options_for({node.url()}, 50ms));
    const Done done = submit_later(client).get();
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().code, "unreachable");
}

// Purpose: submissions cost no thread each, their number is limited, and the client's end
// completes every one.
TEST(SubmitAsync, holds_many_without_threads_up_to_its_limit) {
    Node node({{silence, ""}});
    ClientOptions options = patient_options_for(node);
    options.max_in_progress = 200;
    options.max_connections = 200;
    std::vector<std::future<Done>> all;
    {
        Client client(options);
        const auto before = thread_count();
        all.reserve(options.max_in_progress);
        for (std::size_t i = 0; i < options.max_in_progress; ++i) {
            all.push_back(submit_later(client, {.branches = {{"p", "{}"}}}));
        }
        node.wait_for_requests(all.size());
        EXPECT_LE(thread_count(), before + 1);
        expect_error(submit_later(client).get(), "overloaded", Effect::none);
    }
    for (std::future<Done>& one : all) {
        ASSERT_EQ(one.wait_for(0s), std::future_status::ready);
        expect_error(one.get(), "stopped", Effect::unknown);
    }
}

// Purpose: a stop ends one call, and must not claim that a request which was sent had no effect.
TEST(SubmitAsync, a_token_stops_one_call) {
    Node node({{silence, ""}, {200, committed}});
    Client client(patient_options_for(node));
    const std::stop_source stop;
    auto waiting = submit_later(client, submission(), stop.get_token());
    node.wait_for_requests(1);
    stop.request_stop();
    expect_error(waiting.get(), "stopped", Effect::unknown);
    expect_error(submit_later(client, submission(), stop.get_token()).get(), "stopped",
                 Effect::none);
    EXPECT_TRUE(submit_later(client).get());
    EXPECT_EQ(node.requests().size(), 2U);
}

// Purpose: a pause between two attempts ends with the token, and with the client.
TEST(SubmitAsync, a_stop_ends_a_pause) {
    Node node({{504, unknown}, {504, unknown}, {504, unknown}, {200, committed}});
    ClientOptions options = patient_options_for(node);
    options.backoff_initial = options.backoff_cap = 1000h;
    options.max_connections = 1; // so get() returns after all answers have been read
    Client client(options);
    const std::stop_source stop;
    auto first = submit_later(client, submission(), stop.get_token());
    auto second = submit_later(client);
    auto third = submit_later(client);
    node.wait_for_requests(3);
    ASSERT_TRUE(client.get(Xid::random()));
    stop.request_stop();
    expect_error(first.get(), "stopped", Effect::unknown);
    client.stop();
    expect_error(second.get(), "stopped", Effect::unknown);
    expect_error(third.get(), "stopped", Effect::unknown);
    expect_error(submit_later(client).get(), "stopped", Effect::none);
}

// Purpose: a stop that meets the answer must complete the call once.
TEST(SubmitAsync, completes_once_when_stop_and_answer_meet) {
    const Node node({{200, committed}});
    std::atomic<int> calls = 0;
    constexpr int rounds = 300;
    {
        Client client(patient_options_for(node));
        for (int i = 0; i < rounds; ++i) {
            const std::stop_source stop;
            client.submit_async(submission(), [&calls](const Done&) { ++calls; }, stop.get_token());
            if (i % 3 == 0) {
                ASSERT_TRUE(client.get(Xid::random()));
            }
            stop.request_stop();
        }
    }
    EXPECT_EQ(calls, rounds);
}

// Purpose: a callback may use its client in every way, also at the limit of submissions.
TEST(SubmitAsync, a_callback_may_call_the_client) {
    const Node node({{200, committed}});
    ClientOptions options = patient_options_for(node);
    options.max_in_progress = 1;
    std::latch ended(1);
    Client client(options);
    const auto last = [&](const Done& done) {
        EXPECT_TRUE(done);
        client.stop();
        ended.count_down();
    };
    client.submit_async(submission(), [&client, last](const Done&) {
        EXPECT_TRUE(client.submit(submission()));
        client.submit_async(submission(), last);
    });
    transport::wait_for(ended);
}

// Purpose: an exception of one callback is logged, and other callbacks still run.
TEST(SubmitAsync, logs_what_a_callback_throws) {
    const Node node({{200, committed}});
    std::promise<std::string> logged;
    log_to([&logged](const LogLine& line) {
        logged.set_value(std::string(line.event) + " " + std::string(line.detail));
    });
    Client client(patient_options_for(node));
    client.submit_async(submission(), [](const Done&) { throw std::runtime_error("mine"); });
    EXPECT_EQ(logged.get_future().get(), "callback_failed mine");
    EXPECT_TRUE(submit_later(client).get());
    log_to({});
}

// Purpose: the transaction belongs to the trace of the thread that submitted it.
TEST(SubmitAsync, carries_the_trace_of_its_caller) {
    Node node({{200, committed}});
    Client client(patient_options_for(node));
    const std::string parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    const tracing::Span span("request", tracing::Kind::server, {parent, ""});
    const tracing::Scope scope(span);
    ASSERT_TRUE(submit_later(client).get());
    EXPECT_EQ(node.last_traceparent(), parent);
}

} // namespace
} // namespace concordat
