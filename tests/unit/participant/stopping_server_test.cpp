#include "participant-sdk/base/transport/latch.hpp"
#include "participant-sdk/src/participant/outbound.hpp"
#include "tests/unit/participant/memory_resource.hpp"

#include <concordat/participant.hpp>

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <latch>
#include <mutex>
#include <thread>

namespace concordat {
namespace {

// Purpose: a request that still waits for a thread must not write after its caller has gone.
TEST(StoppingServer, answers_queued_requests_and_does_not_run_them) {
    Participant participant(std::make_shared<testing::MemoryResource>(), {});
    std::latch busy(2);
    std::latch released(1);
    std::atomic<int> writes = 0;
    ParticipantServerOptions options{.service_threads = 2, .max_queued_service_requests = 1};
    options.service = [&](const HttpRequest& request) {
        if (request.target == "/slow") {
            busy.count_down();
            transport::wait_for(released);
        } else {
            ++writes;
        }
        return HttpResponse{.status = 200};
    };
    options.interrupt_service = [&released] { released.count_down(); };
    ParticipantServer server(participant, options);
    ASSERT_TRUE(server.start());
    const auto status = [url = "http://127.0.0.1:" + std::to_string(server.port())](auto target) {
        const auto reply = participant::make_http_outbound()->exchange(
            {{url, "GET", target, {}, ""}}, std::chrono::minutes(1))[0];
        return reply ? reply->status : 0;
    };
    const auto occupy = [&] {
        while (status("/slow") == 503) {
        }
    };
    const std::array slow{std::jthread(occupy), std::jthread(occupy)};
    transport::wait_for(busy);
    // The queue takes one of these. When the other is rejected, the first is known to wait.
    std::promise<void> answered;
    std::once_flag first;
    const auto write = [&] {
        EXPECT_EQ(status("/write"), 503);
        std::call_once(first, [&answered] { answered.set_value(); });
    };
    const std::array writers{std::jthread(write), std::jthread(write)};
    answered.get_future().wait();
    server.stop(std::chrono::seconds(4));
    EXPECT_EQ(writes, 0);
}

} // namespace
} // namespace concordat
