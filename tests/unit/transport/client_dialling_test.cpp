// What the client does when a look-up or a dial fails.

#include "tests/unit/transport/client_fixture.hpp"
#include "tests/unit/transport/scripted_names.hpp"

#include <gtest/gtest.h>
#include <netdb.h>

namespace concordat::transport {
namespace {

using namespace std::chrono_literals;
using test::get;
using test::look_ups;
using test::RawSocket;
using test::scripted_name;
using test::ScriptedServer;

class ClientDialling : public testing::Test {
protected:
    ClientDialling() { thread_.start(); }

    Client::Result ask(Client& client) {
        client.send({false, scripted_name, server_.port()}, get("/"), calls_.callback());
        return calls_.take();
    }

    ScriptedServer server_{[](RawSocket& socket, std::size_t) {
        if (socket.receive_until("\r\n\r\n").starts_with("GET / ")) {
            socket.send(test::ok_answer);
        }
        socket.receive_to_end();
    }};
    IoThreads thread_{1, "test"}; // all requests share one pool
    test::Calls calls_;
};

TEST_F(ClientDialling, uses_the_last_addresses_until_the_name_is_deleted) {
    Client client(thread_, {.connect_timeout = 1h, .keeps_connections = false});
    for (const int code : {0, EAI_AGAIN, EAI_FAIL}) {
        look_ups().put(code);
        EXPECT_TRUE(ask(client).has_value()) << code;
    }
    for (const int code : {EAI_NONAME, EAI_AGAIN}) {
        look_ups().put(code);
        EXPECT_FALSE(ask(client).has_value()) << code;
    }
}

TEST_F(ClientDialling, uses_a_late_answer_while_the_next_look_up_hangs) {
    Client client(thread_, {.connect_timeout = 200ms, .keeps_connections = false});
    EXPECT_FALSE(ask(client).has_value());
    look_ups().put(0);
    for (int request = 0; request < 2; ++request) { // the first may get that answer directly
        EXPECT_TRUE(test::eventually([&] { return ask(client).has_value(); }));
    }
    look_ups().put(EAI_AGAIN);
    EXPECT_TRUE(test::eventually([] { return look_ups().size() == 0; }));
}

TEST_F(ClientDialling, dials_again_while_the_other_connections_are_busy) {
    Client client(thread_, {.connect_timeout = 1h, .request_timeout = 1h});
    for (const int code : {0, EAI_NONAME, EAI_NONAME, 0}) {
        look_ups().put(code);
    }
    client.send({false, scripted_name, server_.port()}, get("/held"), calls_.callback());
    ASSERT_TRUE(test::eventually([&] { return client.statistics().connections_opened == 1; }));
    EXPECT_TRUE(ask(client).has_value());
}

} // namespace
} // namespace concordat::transport
