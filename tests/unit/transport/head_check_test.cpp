// What the server refuses before it has read a body, and how much of all bodies it keeps.
#include "tests/unit/transport/server_fixture.hpp"

#include <gtest/gtest.h>

#include <atomic>

namespace concordat::transport {

namespace {

using test::body_of;
using test::RawSocket;
using test::request;
using test::text;

class HeadCheckTest : public test::ServerTest {
protected:
    // Lets in who has the field "Key"; the server's handler echoes.
    void serve_with_key() {
        serve({}, {}, [this](Request& head) -> std::optional<Response> {
            ++checked_;
            if (head.headers.contains("Key")) {
                return std::nullopt;
            }
            Response refusal = text("no key");
            refusal.status = 401;
            return refusal;
        });
    }
    std::atomic<int> checked_{0};
};

// Neither "100 Continue" nor a byte of the body is needed for the refusal.
TEST_F(HeadCheckTest, refuses_before_the_body_is_sent) {
    serve_with_key();
    for (const char* const fields : {"Content-Length: 262144\r\n", "Transfer-Encoding: chunked\r\n",
                                     "Expect: 100-continue\r\nContent-Length: 4\r\n"}) {
        RawSocket socket = connect();
        socket.send("POST / HTTP/1.1\r\nHost: a\r\n" + std::string(fields) + "\r\n");
        const std::string answer = socket.receive_to_end();
        EXPECT_TRUE(answer.starts_with("HTTP/1.1 401 ")) << fields << answer;
        EXPECT_EQ(body_of(answer), "no key");
    }
    EXPECT_EQ(server_->statistics().requests, 0U);
}

// Whoever is let in gets "100 Continue"; what comes in one piece is the handler's alone.
TEST_F(HeadCheckTest, looks_once_at_what_comes_in_pieces) {
    serve_with_key();
    RawSocket socket = connect();
    socket.send("POST /x HTTP/1.1\r\nHost: a\r\nKey: 1\r\nExpect: 100-continue\r\n"
                "Content-Length: 4\r\n\r\n");
    EXPECT_EQ(socket.receive_until("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
    socket.send("body");
    EXPECT_EQ(body_of(socket.receive_response()), "POST /x body");
    EXPECT_EQ(checked_, 1);
    socket.send(request("/y", "", "whole"));
    EXPECT_EQ(body_of(socket.receive_response()), "POST /y whole");
    EXPECT_EQ(checked_, 1);
}

// Large bodies share one budget until they are answered; small ones are never in its way.
TEST_F(HeadCheckTest, refuses_large_bodies_beyond_the_budget) {
    test::Inbox<std::shared_ptr<Responder>> kept;
    serve({.buffered_bytes = 100'000}, [&](Request&& received, Responder respond) {
        if (received.target == "/keep") {
            kept.put(std::make_shared<Responder>(std::move(respond)));
        } else {
            respond(text("taken"));
        }
    });
    const std::string large(60'000, 'b');
    RawSocket first = connect();
    first.send(request("/keep", "", large));
    const auto answer = kept.take();
    ASSERT_TRUE(answer.has_value());

    const std::string refused = [&] {
        RawSocket socket = connect();
        socket.send(request("/", "", large));
        return socket.receive_to_end();
    }();
    EXPECT_TRUE(refused.starts_with("HTTP/1.1 503 ")) << refused;
    EXPECT_NE(refused.find("Retry-After: 1\r\n"), std::string::npos) << refused;
    EXPECT_EQ(server_->statistics().over_budget, 1U);
    RawSocket second = connect();
    second.send(request("/", "", "small"));
    EXPECT_EQ(body_of(second.receive_response()), "taken");

    (**answer)(text("done"));
    EXPECT_EQ(body_of(first.receive_response()), "done");
    second.send(request("/", "", large));
    EXPECT_EQ(body_of(second.receive_response()), "taken");
}

// The caller that has filled the budget gets no more, and the reserve of the others has an end.
TEST_F(HeadCheckTest, keeps_a_reserve_of_the_budget_for_other_callers) {
    test::Inbox<std::shared_ptr<Responder>> kept;
    serve(
        {.buffered_bytes = 100'000},
        [&](Request&&, Responder respond) {
            kept.put(std::make_shared<Responder>(std::move(respond)));
        },
        [](Request& head) -> std::optional<Response> {
            head.caller = head.target;
            return std::nullopt;
        });
    std::vector<RawSocket> sockets;
    const auto send = [&](const char* caller, std::size_t bytes) -> RawSocket& {
        sockets.push_back(connect());
        sockets.back().send(request(caller, "", std::string(bytes, 'b')));
        return sockets.back();
    };
    send("/job", 99'000);
    const auto job = kept.take();
    ASSERT_TRUE(job.has_value());
    EXPECT_TRUE(send("/job", 5'000).receive_to_end().starts_with("HTTP/1.1 503 "));
    for (int round = 0; round < 3; ++round) {
        RawSocket& socket = send("/shop", 10'000);
        const auto shop = kept.take();
        ASSERT_TRUE(shop.has_value()) << round;
        RawSocket third = connect();
        third.send(request("/third", "", std::string(5'000, 'b')));
        EXPECT_TRUE(third.receive_to_end().starts_with("HTTP/1.1 503 "));
        (**shop)(text("done"));
        EXPECT_EQ(body_of(socket.receive_response()), "done");
    }
}

// A request that is still worked on keeps its place when its client has gone.
TEST_F(HeadCheckTest, counts_requests_whose_clients_went_away) {
    test::Inbox<std::shared_ptr<Responder>> kept;
    serve({.buffered_bytes = 100'000}, [&](Request&& received, Responder respond) {
        if (received.target == "/keep") {
            kept.put(std::make_shared<Responder>(std::move(respond)));
        } else {
            respond(text("taken"));
        }
    });
    const std::string large(60'000, 'b');
    RawSocket gone = connect();
    gone.send(request("/keep", "", large));
    auto answer = kept.take();
    ASSERT_TRUE(answer.has_value());
    gone.reset();
    ASSERT_TRUE(test::eventually([&] { return server_->statistics().connections_open == 0; }));
    RawSocket other = connect();
    other.send(request("/", "", large));
    EXPECT_TRUE(other.receive_to_end().starts_with("HTTP/1.1 503 "));

    answer->reset();
    EXPECT_TRUE(test::eventually([&] {
        RawSocket socket = connect();
        socket.send(request("/", "", large));
        return socket.receive_response().starts_with("HTTP/1.1 200 ");
    }));
}

// Who does not read a large answer keeps others from large ones, and nobody from hearing what
// became of a change.
TEST_F(HeadCheckTest, refuses_large_answers_beyond_the_budget) {
    serve({.buffered_bytes = 20UL << 20},
          [](Request&&, Responder respond) { respond(text(std::string(16UL << 20, 'a'))); });
    RawSocket silent = RawSocket::connect(server_->port(), 4096);
    silent.send(request("/"));
    silent.receive_until("\r\n\r\n"); // the rest waits in the server
    RawSocket reader = connect();
    reader.send(request("/"));
    EXPECT_TRUE(reader.receive_response().starts_with("HTTP/1.1 503 "));
    reader.send(request("/", "", "change"));
    EXPECT_TRUE(reader.receive_response().starts_with("HTTP/1.1 200 "));
    silent.close();
    EXPECT_TRUE(test::eventually([&] {
        reader.send(request("/"));
        return reader.receive_response().starts_with("HTTP/1.1 200 ");
    }));
}

} // namespace

} // namespace concordat::transport
