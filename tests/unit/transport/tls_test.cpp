// Server and client over TLS, with each other and with peers that do not speak it.
#include "tests/unit/transport/client_fixture.hpp"
#include "tests/unit/transport/server_fixture.hpp"
#include "tests/unit/transport/tls_fixture.hpp"
#include "tests/unit/transport/tls_pair.hpp"

#include <atomic>
#include <thread>
#include <vector>

namespace concordat::transport::test {

namespace {

using namespace std::chrono_literals;

class TlsTest : public ServerTest {
protected:
    void serve_tls(ServerOptions options = {}, Handler handler = {}) {
        options.tls = Certificates::load(certificates_.issue("server", {"localhost", "127.0.0.1"}));
        serve(std::move(options), std::move(handler));
    }
    Client::Result ask(OutboundRequest request, ClientOptions options = {},
                       std::string certificate_name = {}) {
        if (!options.tls) {
            options.tls = Certificates::load({"", "", certificates_.path("ca.pem")});
        }
        Client client(threads_, std::move(options));
        Calls calls;
        client.send({true, "127.0.0.1", server_->port(), std::move(certificate_name)},
                    std::move(request), calls.callback());
        return calls.take();
    }
    static void expect_refusal(const Client::Result& result, const std::string& cause) {
        ASSERT_FALSE(result.has_value());
        EXPECT_EQ(result.error().kind, Kind::connect_failed);
        EXPECT_EQ(result.error().effect, Effect::none);
        EXPECT_NE(result.error().detail.find(cause), std::string::npos) << result.error().detail;
    }

    Certificates certificates_;
};

TEST_F(TlsTest, carries_requests_and_answers_of_every_size) {
    ServerOptions options;
    options.body_limit_bytes = 8UL << 20;
    serve_tls(options);
    ClientOptions client;
    client.response_body_limit_bytes = 8UL << 20;
    for (const std::size_t size : {0UL, 1UL, 16384UL, 100'000UL, 4UL << 20}) {
        std::string body(size, 'x');
        for (std::size_t i = 0; i < size; i += 251) {
            body[i] = static_cast<char>('a' + i % 26);
        }
        const auto answer = ask(post("/size", body), client);
        ASSERT_TRUE(answer.has_value()) << size << ": " << answer.error().detail;
        EXPECT_TRUE(answer->body == "POST /size " + body) << size;
    }
}

TEST_F(TlsTest, checks_the_name_in_the_certificate) {
    serve_tls();
    EXPECT_TRUE(ask(get("/"), {}, "localhost").has_value());
    expect_refusal(ask(get("/"), {}, "orders.example"), "ostname mismatch");
}

TEST_F(TlsTest, refuses_authorities_that_it_does_not_trust) {
    serve_tls();
    ClientOptions options;
    options.tls = TlsContext::of_system();
    expect_refusal(ask(get("/"), options), "certificate of 127.0.0.1 is refused");
}

TEST_F(TlsTest, knows_clients_by_their_certificate) {
    serve_tls({}, [](Request&& received, Responder respond) {
        respond(text("you are " + received.peer_identity));
    });
    ClientOptions options;
    options.tls = Certificates::load(certificates_.issue("client", {"ops.example"}));
    EXPECT_EQ(ask(get("/"), options).value().body, "you are ops.example");
    EXPECT_EQ(ask(get("/")).value().body, "you are ");

    const Certificates strangers;
    const TlsFiles foreign = strangers.issue("stranger", {"ops.example"});
    options.tls = Certificates::load(
        {foreign.certificate_file, foreign.key_file, certificates_.path("ca.pem")});
    const auto refused = ask(get("/"), options);
    ASSERT_FALSE(refused.has_value());
    EXPECT_NE(refused.error().detail.find("unknown ca"), std::string::npos)
        << refused.error().detail;
    EXPECT_EQ(refused.error().effect, Effect::none);
}

// Nodes and services show the certificate that they serve with, and public authorities sign those
// for nothing else.
TEST_F(TlsTest, takes_certificates_for_servers_from_clients) {
    serve_tls({}, [](Request&& received, Responder respond) {
        const bool is_first = received.peer_certificate->is_for("node1.example");
        respond(text(received.peer_identity + (is_first ? " is node1" : " is another")));
    });
    ClientOptions options;
    options.tls = Certificates::load(
        certificates_.issue("node", {"node2.example", "node1.example"}, "serverAuth"));
    EXPECT_EQ(ask(get("/"), options).value().body, "node2.example is node1");
    options.tls = Certificates::load(certificates_.issue("mail", {"a.example"}, "emailProtection"));
    EXPECT_FALSE(ask(get("/"), options).has_value());
}

// A name with a last dot is the same host.
TEST_F(TlsTest, ignores_the_last_dot_of_a_name) {
    serve_tls();
    EXPECT_TRUE(ask(get("/"), {}, "localhost.").has_value());
}

TEST_F(TlsTest, tells_plain_clients_to_use_tls) {
    serve_tls();
    auto socket = connect();
    ASSERT_TRUE(socket.send(request("/")));
    const std::string answer = socket.receive_to_end();
    EXPECT_TRUE(answer.starts_with("HTTP/1.1 400 ")) << answer;
    EXPECT_NE(answer.find("use https://"), std::string::npos) << answer;
}

TEST_F(TlsTest, serves_plain_clients_beside_others_when_told) {
    ServerOptions options;
    options.accepts_plain = true;
    serve_tls(options);
    auto socket = connect();
    ASSERT_TRUE(socket.send(request("/plain")));
    EXPECT_EQ(body_of(socket.receive_response()), "GET /plain ");
    EXPECT_EQ(ask(get("/tls")).value().body, "GET /tls ");
}

// A new socket can inherit an event of one that has just closed, before its client has said
// anything.
TEST_F(TlsTest, waits_for_the_first_byte_while_other_connections_close) {
    ServerOptions options;
    options.accepts_plain = true;
    serve_tls(options);
    std::atomic<int> lost = 0;
    const auto visit = [&] {
        for (int round = 0; round < 1000; ++round) {
            auto socket = connect();
            const std::uint64_t accepted = server_->statistics().connections_accepted;
            for (int turn = 0; turn < 20 && server_->statistics().connections_accepted == accepted;
                 ++turn) {
                std::this_thread::yield();
            }
            lost += socket.send(request("/")) && !socket.receive_response().empty() ? 0 : 1;
        }
    };
    {
        std::vector<std::jthread> clients(6);
        std::ranges::generate(clients, [&] { return std::jthread(visit); });
    }
    EXPECT_EQ(lost, 0);
}

TEST_F(TlsTest, tells_tls_clients_that_a_port_is_plain) {
    serve();
    certificates_.issue("any", {"localhost"});
    expect_refusal(ask(get("/")), "speaks no TLS");
}

TEST_F(TlsTest, tells_when_a_plain_request_met_a_tls_server) {
    const ScriptedServer server([](RawSocket& socket, std::size_t) {
        socket.receive();
        socket.send(std::string("\x15\x03\x01\x00\x02\x02\x46", 7)); // alert: protocol version
    });
    threads_.start();
    Client client(threads_, {});
    Calls calls;
    client.send(server.origin(), get("/"), calls.callback());
    const auto result = calls.take();
    ASSERT_FALSE(result.has_value());
    EXPECT_NE(result.error().detail.find("use https://"), std::string::npos)
        << result.error().detail;
}

TEST_F(TlsTest, ends_handshakes_that_stop) {
    ServerOptions options;
    options.header_timeout = 50ms;
    serve_tls(options);
    auto silent = connect();
    auto stopped = connect();
    ASSERT_TRUE(stopped.send(std::string("\x16\x03\x01\x02\x00\x01", 6)));
    EXPECT_EQ(silent.receive_to_end(), "");
    EXPECT_EQ(stopped.receive_to_end(), "");
    EXPECT_TRUE(eventually([&] { return server_->statistics().connections_open == 0; }));
    EXPECT_EQ(server_->statistics().timeouts, 2U);
}

// They cost so much that hundreds at once would all come too late.
TEST_F(TlsTest, begins_few_handshakes_at_once) {
    constexpr std::size_t requests = 100;
    ScriptedServer silent([&silent](RawSocket&, std::size_t) { silent.hang(); });
    threads_.start();
    Client client(threads_, {.max_connections_per_origin = requests, .connect_timeout = 1h});
    Calls calls;
    for (std::size_t request = 0; request < requests; ++request) {
        client.send({true, "127.0.0.1", silent.port()}, get("/"), calls.callback());
    }
    ASSERT_TRUE(eventually([&] { return client.statistics().queued == requests; }));
    EXPECT_LT(client.statistics().connections_open, requests / 2);
    client.stop();
}

// The others follow: each of these requests needs a connection of its own.
TEST_F(TlsTest, opens_as_many_connections_as_are_wanted) {
    constexpr std::size_t requests = 100;
    Inbox<Responder> held;
    ServerOptions options;
    options.header_timeout = 1h; // Under an emulator, the handshakes outlast the default limits.
    serve_tls(options, [&held](Request&&, Responder respond) { held.put(std::move(respond)); });
    Client client(threads_, {.max_connections_per_origin = requests,
                             .connect_timeout = 1h,
                             .request_timeout = 1h,
                             .tls = Certificates::load({"", "", certificates_.path("ca.pem")})});
    Calls calls;
    for (std::size_t request = 0; request < requests; ++request) {
        client.send({true, "127.0.0.1", server_->port()}, get("/"), calls.callback());
    }
    std::size_t arrived = 0;
    while (arrived < requests && eventually([&] { return held.size() > arrived; })) {
        ++arrived;
    }
    EXPECT_EQ(held.size(), requests);
    client.stop();
    server_->stop();
}

TEST_F(TlsTest, stops_while_handshakes_are_under_way) {
    serve_tls();
    auto socket = connect();
    ASSERT_TRUE(eventually([&] { return server_->statistics().connections_open == 1; }));
    server_->stop(10s);
    EXPECT_EQ(socket.receive_to_end(), "");
}

TEST_F(TlsTest, streams_events) {
    Inbox<StreamWriter> streams;
    serve_tls({}, [&](Request&&, Responder respond) { streams.put(respond.stream(text(""))); });
    std::atomic<bool> done = false;
    std::thread writer([&] {
        StreamWriter stream = std::move(streams.take().value());
        for (int i = 0; i < 1000; ++i) {
            while (stream.write("event\n") == StreamWriter::Result::full) {
                std::this_thread::yield();
            }
        }
        done = true;
    });
    const auto answer = ask(get("/"));
    writer.join();
    ASSERT_TRUE(answer.has_value()) << answer.error().detail;
    EXPECT_EQ(answer->body.size(), 6000U);
}

TEST_F(TlsTest, takes_renewed_certificates_for_new_connections) {
    ServerOptions options;
    options.tls = Certificates::load(certificates_.issue("server", {"old.example"}));
    const auto context = options.tls;
    serve(options);
    EXPECT_TRUE(ask(get("/"), {}, "old.example").has_value());
    context->replace_by(*Certificates::load(certificates_.issue("server", {"new.example"})));
    EXPECT_TRUE(ask(get("/"), {}, "new.example").has_value());
    expect_refusal(ask(get("/"), {}, "old.example"), "ostname mismatch");
}

TEST(TlsSession, goes_on_where_the_last_connection_was) {
    const Certificates certificates;
    const auto context = Certificates::load(certificates.issue("server", {"localhost"}));
    const auto memory = std::make_shared<detail::TlsMemory>();
    EXPECT_FALSE(TlsPair(context, context, memory).client->is_resumed());
    EXPECT_TRUE(TlsPair(context, context, memory).client->is_resumed());
    // Not where other authorities may be trusted by now.
    context->replace_by(*Certificates::load(certificates.issue("server", {"localhost"})));
    EXPECT_FALSE(TlsPair(context, context, memory).client->is_resumed());
}

TEST(TlsSession, knows_whom_the_peers_certificate_is_for) {
    const Certificates certificates;
    const auto context =
        Certificates::load(certificates.issue("server", {"localhost", "127.0.0.1", "::1"}));
    const TlsPair pair(context, context, nullptr);
    ASSERT_TRUE(pair.is_open) << pair.client->failure() << pair.server->failure();
    for (const detail::TlsSession* end : {pair.client.get(), pair.server.get()}) {
        EXPECT_TRUE(end->peer_is("localhost"));
        EXPECT_TRUE(end->peer_is("127.0.0.1"));
        EXPECT_TRUE(end->peer_is("::1"));
        EXPECT_FALSE(end->peer_is("127.0.0.2"));
        EXPECT_FALSE(end->peer_is("other"));
        EXPECT_EQ(end->peer_name(), "localhost");
    }
}

} // namespace

} // namespace concordat::transport::test
