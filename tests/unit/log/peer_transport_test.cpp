#include "coordinator/log/peers/peer_codec.hpp"
#include "tests/unit/log/deaf_peer.hpp"
#include "tests/unit/log/peer_fixture.hpp"

#include <arpa/inet.h>
#include <sys/socket.h>
#include <sys/time.h>

#include <algorithm>
#include <atomic>
#include <random>

namespace concordat::log::test {
namespace {

TEST(PeerTransport, carries_messages_and_dials_again_when_the_peer_restarts) {
    // The plain way, and the way after a lost connection.
    const auto members = two_members();
    Inbox inbox1;
    Inbox inbox2;
    auto first = make_peer_transport(options_of(1, members), inbox1.callbacks());
    ASSERT_TRUE(first->start());
    for (int life = 0; life < 2; ++life) {
        inbox2.messages.clear();
        auto second = make_peer_transport(options_of(2, members), inbox2.callbacks());
        ASSERT_TRUE(second->start());
        ASSERT_TRUE(send_until_received(*first, inbox2, {1, 2, AppendEntriesResult{4, 0, 9}}));
        EXPECT_EQ(inbox2.messages.at(0).from, 1U);
        EXPECT_EQ(std::get<AppendEntriesResult>(inbox2.messages.at(0).body).last_log_index, 9U);
        second->stop();
        const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{20};
        while (first->is_connected(2) && std::chrono::steady_clock::now() < deadline) {
            std::this_thread::yield();
        }
        EXPECT_FALSE(first->is_connected(2));
    }
}

TEST(PeerTransport, calls_a_peer_at_once_that_is_back) {
    // A leader with two ways, one of which waits for its next try, has no majority.
    const auto members = two_members();
    Inbox inbox1;
    Inbox inbox2;
    PeerTransportOptions patient = options_of(1, members);
    patient.reconnect_initial = patient.reconnect_cap = std::chrono::hours{1};
    auto first = make_peer_transport(std::move(patient), inbox1.callbacks());
    ASSERT_TRUE(first->start());
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{20};
    while (first->health(2).trouble.empty() && std::chrono::steady_clock::now() < deadline) {
        std::this_thread::yield();
    }
    ASSERT_FALSE(first->health(2).trouble.empty()) << "nobody is there yet";
    auto second = make_peer_transport(options_of(2, members), inbox2.callbacks());
    ASSERT_TRUE(second->start());
    EXPECT_TRUE(send_until_received(*first, inbox2, {1, 2, TimeoutNow{4, 1, 1}}));
}

TEST(PeerTransport, calls_back_a_peer_whose_name_leads_nowhere) {
    // Name servers tell the address of a replaced machine for a while, or that there is none yet.
    const auto members = two_members();
    auto stale = members;
    std::string& address = stale.at(1).address;
    address.replace(0, address.find(':'), "127.0.0.2"); // nobody listens there
    Inbox inbox1;
    Inbox inbox2;
    auto first = make_peer_transport(options_of(1, stale), inbox1.callbacks());
    auto second = make_peer_transport(options_of(2, members), inbox2.callbacks());
    ASSERT_TRUE(first->start());
    ASSERT_TRUE(second->start());
    EXPECT_TRUE(send_until_received(*first, inbox2, {1, 2, TimeoutNow{4, 1, 1}}));
}

TEST(PeerTransport, trap_12_streams_a_large_snapshot_in_pieces_between_other_messages) {
    // The engine wants it whole; the wire gets it in checked pieces that delay nobody else.
    const auto members = two_members();
    Inbox inbox1;
    Inbox inbox2;
    auto first = make_peer_transport(options_of(1, members), inbox1.callbacks());
    auto second = make_peer_transport(options_of(2, members), inbox2.callbacks());
    ASSERT_TRUE(first->start());
    ASSERT_TRUE(second->start());
    std::string data(48UL << 20, '\0');
    std::mt19937_64 random{1};
    for (std::size_t i = 0; i < data.size(); i += 4096) {
        data[i] = static_cast<char>(random());
    }
    const auto shared = std::make_shared<const std::string>(std::move(data));
    InstallSnapshot install{4, {100, 3, 1, "configuration"}, shared};
    ASSERT_TRUE(send_until_received(*first, inbox2, {1, 2, TimeoutNow{4, 1, 1}}));
    first->send({1, 2, install});
    first->send({1, 2, TimeoutNow{4, 2, 2}});
    // Under an emulator, this transfer can take longer than the usual limit.
    ASSERT_TRUE(inbox2.wait([&] { return inbox2.messages.size() == 3; }, std::chrono::minutes{3}));
    EXPECT_TRUE(std::holds_alternative<TimeoutNow>(inbox2.messages[1].body)) << "not held up";
    const auto& received = std::get<InstallSnapshot>(inbox2.messages[2].body);
    EXPECT_EQ(received.metadata, install.metadata);
    EXPECT_TRUE(*received.data == *shared);
}

TEST(PeerTransport, refuses_strangers_and_says_why) {
    // Another cluster, and an incarnation that the node objects to.
    const auto members = two_members();
    for (const bool other_cluster : {true, false}) {
        Inbox inbox1;
        Inbox inbox2;
        auto options = options_of(1, members);
        if (other_cluster) {
            options.cluster_name = "another";
        } else {
            inbox2.unwelcome = options.incarnation;
        }
        auto first = make_peer_transport(options, inbox1.callbacks());
        auto second = make_peer_transport(options_of(2, members), inbox2.callbacks());
        ASSERT_TRUE(first->start());
        ASSERT_TRUE(second->start());
        ASSERT_TRUE(inbox1.wait([&] {
            return std::ranges::any_of(inbox1.refusals, [](const std::string& reason) {
                return reason.starts_with("refuses this node: ");
            });
        }));
        ASSERT_TRUE(inbox2.wait([&] { return !inbox2.refusals.empty(); }));
        EXPECT_FALSE(first->is_connected(2));
    }
}

/// The port of a member's address.
std::uint16_t port_of(const VotingMember& member) {
    return static_cast<std::uint16_t>(
        std::stoi(member.address.substr(member.address.rfind(':') + 1)));
}

bool is_connected_in_time(const PeerTransport& transport, std::uint64_t times) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{20};
    while (transport.health(2).connections < times && std::chrono::steady_clock::now() < deadline) {
        std::this_thread::yield();
    }
    return transport.health(2).connections == times;
}

TEST(PeerTransport, dials_anew_when_nothing_can_be_delivered) {
    // The connection stands, but what is sent on it arrives nowhere.
    const auto members = two_members();
    auto options = options_of(1, members);
    options.silence_limit = std::chrono::milliseconds{1000};
    DeafPeer peer{port_of(members[1])};
    Inbox inbox;
    auto first = make_peer_transport(options, inbox.callbacks());
    ASSERT_TRUE(first->start());
    const Hello hello{peer_protocol_version, "test", 2, 1, 200};
    peer.greet_next(hello);
    ASSERT_TRUE(is_connected_in_time(*first, 1));
    const Entry entry{1, 1, EntryType::command,
                      std::make_shared<const std::string>(std::string(8UL << 20, 'x'))};
    first->send({1, 2, AppendEntries{1, 0, 0, 0, {entry}}});
    peer.greet_next(hello); // waits for it
    EXPECT_TRUE(is_connected_in_time(*first, 2));
}

TEST(PeerTransport, entries_that_are_sent_again_do_not_pile_up) {
    // Until it is answered, the engine repeats them with every heartbeat, however slow the way is.
    const auto members = two_members();
    auto options = options_of(1, members);
    options.silence_limit = std::chrono::minutes{1};
    DeafPeer peer{port_of(members[1])};
    Inbox inbox;
    auto first = make_peer_transport(options, inbox.callbacks());
    ASSERT_TRUE(first->start());
    peer.greet_next({peer_protocol_version, "test", 2, 1, 200});
    ASSERT_TRUE(is_connected_in_time(*first, 1));
    std::vector<Entry> entries;
    for (Index index = 1; index <= 100; ++index) {
        entries.push_back({index, 1, EntryType::command,
                           std::make_shared<const std::string>(std::string(80'000, 'x'))});
        first->send({1, 2, AppendEntries{1, 0, 0, 0, entries}});
    }
    const Entry next{101, 1, EntryType::command, entries.back().bytes};
    first->send({1, 2, AppendEntries{1, 100, 1, 0, {next}}});
    first->send({1, 2, TimeoutNow{1, 1, 1}});
    const std::vector<Message> messages = peer.read_through<TimeoutNow>();
    ASSERT_GE(messages.size(), 3U);
    EXPECT_LT(messages.size(), 50U) << "a few left before the connection was full";
    EXPECT_EQ(std::get<AppendEntries>(messages[messages.size() - 3].body).entries.size(), 100U);
    EXPECT_EQ(std::get<AppendEntries>(messages[messages.size() - 2].body).previous_index, 100U);
}

TEST(PeerTransport, completes_a_message_of_which_the_socket_took_a_part) {
    // The sender's own thread writes small messages until the socket is full, in the middle of one.
    const auto members = two_members();
    auto options = options_of(1, members);
    options.silence_limit = std::chrono::minutes{1};
    DeafPeer peer{port_of(members[1])};
    Inbox inbox;
    auto first = make_peer_transport(options, inbox.callbacks());
    ASSERT_TRUE(first->start());
    peer.greet_next({peer_protocol_version, "test", 2, 1, 200});
    ASSERT_TRUE(is_connected_in_time(*first, 1));
    Index last = 0;
    for (int round = 0; round < 5; ++round) {
        std::vector<Entry> sent;
        for (char letter = 'a'; letter <= 'z'; ++letter) {
            sent.push_back({last + 1, 1, EntryType::command,
                            std::make_shared<const std::string>(30'001, letter)});
            first->send({1, 2, AppendEntries{1, last++, 1, 0, {sent.back()}}});
        }
        first->send({1, 2, TimeoutNow{1, 1, 1}});
        std::vector<Entry> received;
        for (const Message& message : peer.read_through<TimeoutNow>()) {
            if (const auto* append = std::get_if<AppendEntries>(&message.body)) {
                received.push_back(append->entries.at(0));
            }
        }
        ASSERT_TRUE(received == sent) << received.size() << " have arrived";
    }
}

TEST(PeerTransport, tells_what_is_in_the_way) {
    // What an operator reads about a node that is down, and about one that is refused.
    const auto members = two_members();
    Inbox inbox1;
    Inbox inbox2;
    inbox2.unwelcome = 100;
    auto first = make_peer_transport(options_of(1, members), inbox1.callbacks());
    auto second = make_peer_transport(options_of(2, members), inbox2.callbacks());
    const auto says = [&](const PeerTransport& transport, Peer peer, std::string_view trouble) {
        const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{20};
        while (transport.health(peer).trouble != trouble &&
               std::chrono::steady_clock::now() < deadline) {
            std::this_thread::yield();
        }
        EXPECT_EQ(transport.health(peer).trouble, trouble);
    };
    ASSERT_TRUE(first->start());
    says(*first, 2, "cannot connect to " + members[1].address + ": Connection refused");
    EXPECT_FALSE(first->health(2).is_refused);
    ASSERT_TRUE(second->start());
    says(*first, 2, "refuses this node: unwelcome");
    says(*second, 1, "is refused: unwelcome");
    EXPECT_EQ(first->health(2).refusal, "unwelcome");
    EXPECT_TRUE(first->health(2).is_refused);
    EXPECT_TRUE(second->health(1).is_refused);
    EXPECT_EQ(second->health(1).refusal, "");
}

TEST(PeerTransport, refuses_a_node_of_an_old_protocol_and_names_the_way_out) {
    const auto members = two_members();
    DeafPeer peer{port_of(members[1])};
    Inbox inbox;
    auto first = make_peer_transport(options_of(1, members), inbox.callbacks());
    ASSERT_TRUE(first->start());
    peer.greet_next({oldest_peer_protocol - 1, "test", 2, 1, 200});
    ASSERT_TRUE(inbox.wait([&] { return !inbox.refusals.empty(); }));
    first->stop();
    EXPECT_TRUE(inbox.refusals.front().contains("upgrade to 0.9.0 first"))
        << inbox.refusals.front();
    EXPECT_EQ(first->health(2).connections, 0U);
}

TEST(PeerTransport, sends_the_flags_of_a_message_and_says_that_it_leaves) {
    const auto members = two_members();
    DeafPeer peer{port_of(members[1])};
    Inbox inbox;
    auto first = make_peer_transport(options_of(1, members), inbox.callbacks());
    ASSERT_TRUE(first->start());
    peer.greet_next({peer_protocol_version, "test", 2, 1, 200});
    ASSERT_TRUE(is_connected_in_time(*first, 1));
    first->tell_leaving();
    first->send({1, 2, AppendEntries{.term = 1, .entries = {}, .may_wait = true}, true});
    const auto messages = peer.read_through<AppendEntries>();
    ASSERT_EQ(messages.size(), 1U);
    EXPECT_TRUE(std::get<AppendEntries>(messages[0].body).may_wait);
    EXPECT_TRUE(messages[0].vouches);
    EXPECT_TRUE(peer.says_leaving);
}

TEST(PeerTransport, knows_who_leaves_until_it_comes_again) {
    const auto members = two_members();
    Inbox inboxes[2];
    auto first = make_peer_transport(options_of(1, members), inboxes[0].callbacks());
    auto second = make_peer_transport(options_of(2, members), inboxes[1].callbacks());
    ASSERT_TRUE(first->start());
    ASSERT_TRUE(second->start());
    const auto leaves = [&first](bool expected) {
        const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{20};
        while (first->health(2).leaves != expected && std::chrono::steady_clock::now() < deadline) {
            std::this_thread::yield();
        }
        return first->health(2).leaves == expected;
    };
    second->tell_leaving();
    EXPECT_TRUE(leaves(true));
    second->stop();
    second = make_peer_transport(options_of(2, members), inboxes[1].callbacks());
    ASSERT_TRUE(second->start());
    EXPECT_TRUE(leaves(false));
}

TEST(PeerTransport, tells_what_the_other_one_says_of_its_log) {
    // Who calls says what is on its disk; who is called does not, for it may confirm more
    // meanwhile.
    const auto members = two_members();
    Inbox inboxes[2];
    std::vector<LogStanding> heard[2];
    std::unique_ptr<PeerTransport> transports[2];
    for (const Peer peer : {Peer{1}, Peer{2}}) {
        Inbox& inbox = inboxes[peer - 1];
        auto callbacks = inbox.callbacks();
        callbacks.standing = [peer] { return LogStanding{peer, {peer, 5}, 7}; };
        callbacks.greeted = [&, peer, say = callbacks.refused](Peer other,
                                                               const LogStanding& standing,
                                                               const KnownMembers& known_members) {
            heard[peer - 1].push_back(standing);
            EXPECT_EQ(known_members.members, members);
            say(other, "greeted");
        };
        PeerTransportOptions options = options_of(peer, members);
        options.introduction.known_members = {3, members};
        transports[peer - 1] = make_peer_transport(std::move(options), callbacks);
        ASSERT_TRUE(transports[peer - 1]->start());
    }
    for (const Peer peer : {Peer{1}, Peer{2}}) { // one connection each way
        Inbox& inbox = inboxes[peer - 1];
        ASSERT_TRUE(inbox.wait([&] { return inbox.refusals.size() >= 2; }));
    }
    for (const Peer peer : {Peer{1}, Peer{2}}) {
        transports[peer - 1]->stop();
        const Peer other = 3 - peer;
        const LogStanding called{other, {other, 5}, 7};
        const LogStanding answered{other, {other, 5}, {}};
        const auto& all = heard[peer - 1];
        EXPECT_NE(std::ranges::find(all, called), all.end());
        EXPECT_NE(std::ranges::find(all, answered), all.end());
    }
}

/// A plain connection that sends bytes and waits for the other side to close it.
bool is_closed_after(std::uint16_t port, const std::string& bytes) {
    const int descriptor = ::socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(port);
    if (::connect(descriptor, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
        ::close(descriptor);
        return false;
    }
    static_cast<void>(::send(descriptor, bytes.data(), bytes.size(), MSG_NOSIGNAL));
    char answer[4096];
    ssize_t count = 0;
    do {
        count = ::recv(descriptor, answer, sizeof answer, 0);
    } while (count > 0);
    ::close(descriptor);
    return true;
}

TEST(PeerTransport, takes_a_node_without_a_group_for_no_released_one) {
    // It has nothing to greet with yet. Greeted as a released node afterwards, it would count as
    // one for as long as the connection lasts, and the group would refuse whatever is newer.
    for (int round = 0; round < 10; ++round) {
        const auto members = two_members();
        Inbox inbox1;
        Inbox inbox2;
        auto options = options_of(1, members);
        options.introduction = {Standing::member, 1, 100, {}};
        auto newcomer = options_of(2, members);
        newcomer.introduction = {Standing::newcomer, 2, 200, {}};
        auto answering = inbox2.callbacks();
        std::atomic<int> meetings = 0;
        answering.introduced = [&](const Introduction&) { ++meetings; };
        auto callbacks = inbox1.callbacks();
        callbacks.introduced = answering.introduced;
        auto first = make_peer_transport(options, callbacks);
        auto second = make_peer_transport(newcomer, answering);
        ASSERT_TRUE(first->start());
        ASSERT_TRUE(second->start());
        while (meetings < 2) {
            std::this_thread::yield();
        }
        second->introduce({Standing::member, 2, 200, {}});
        ASSERT_TRUE(is_connected_in_time(*first, 1));
        EXPECT_EQ(first->health(2).level, core::known_level());
        second->stop();
        first->stop();
    }
}

TEST(PeerTransport, asks_the_nodes_of_the_settings_about_a_stranger) {
    // All members that node 1 knows were replaced while it was away.
    const auto members = two_members();
    const auto old = two_members();
    Inbox inbox;
    std::vector<Introduction> heard;
    auto callbacks = inbox.callbacks();
    callbacks.introduced = [&](Introduction other) {
        if (other.known_members == KnownMembers{}) {
            return; // it asks about itself, too, for it was refused
        }
        heard.push_back(other);
        callbacks.refused(other.id, "introduced");
    };
    auto options = options_of(1, {members[0], {2, old[1].address}});
    options.others = {{3, old[0].address}};
    options.listed = members;
    options.introduction = {Standing::member, 1, 100, {}};
    auto first = make_peer_transport(options, callbacks);

    const Peer joined = admitted_id(2, 77);
    Inbox unused;
    auto other = options_of(2, members);
    other.self = joined;
    const KnownMembers known_members{50, {{1, members[0].address}, {joined, members[1].address}}};
    other.introduction = {Standing::member, joined, 77, {}, known_members};
    auto answering = unused.callbacks();
    answering.introduced = [](const Introduction&) {};
    auto second = make_peer_transport(other, answering);
    ASSERT_TRUE(first->start());
    ASSERT_TRUE(second->start());
    EXPECT_TRUE(inbox.wait(
        [&] { return std::ranges::find(inbox.refusals, "introduced") != inbox.refusals.end(); }));
    second->stop();
    first->stop();
    ASSERT_FALSE(heard.empty());
    EXPECT_EQ(heard.front().id, joined);
    EXPECT_EQ(heard.front().known_members, known_members);
}

TEST(PeerTransport, stays_refused_while_it_asks_about_a_stranger) {
    // A node that was let go, and another one such that calls it: the members answer its questions,
    // and refuse it all the same.
    const auto members = two_members();
    Inbox inbox1;
    Inbox inbox2;
    inbox2.unwelcome = 100;
    auto options = options_of(1, members);
    options.introduction = {Standing::member, 1, 100, {}};
    auto callbacks = inbox1.callbacks();
    callbacks.introduced = [say = callbacks.refused](const Introduction& other) {
        say(other.id, "introduced");
    };
    auto member = options_of(2, members);
    member.introduction = {Standing::member, 2, 200, {}};
    auto first = make_peer_transport(options, callbacks);
    auto answering = inbox2.callbacks();
    answering.introduced = [](const Introduction&) {};
    auto second = make_peer_transport(member, answering);
    ASSERT_TRUE(first->start());
    ASSERT_TRUE(second->start());
    ASSERT_TRUE(inbox1.wait([&] { return !inbox1.refusals.empty(); }));
    std::string stranger;
    encode_frame(Hello{peer_protocol_version, "test", 3, 1, 300}, stranger);
    EXPECT_TRUE(is_closed_after(first->port(), stranger));
    ASSERT_TRUE(inbox1.wait(
        [&] { return std::ranges::find(inbox1.refusals, "introduced") != inbox1.refusals.end(); }));
    EXPECT_EQ(first->health(2).refusal, "unwelcome");
}

TEST(PeerTransport, tells_the_others_why_a_node_is_not_ready) {
    // From the first moment of a connection, and whenever it changes.
    const auto members = two_members();
    Inbox inbox1;
    Inbox inbox2;
    auto first = make_peer_transport(options_of(1, members), inbox1.callbacks());
    auto second = make_peer_transport(options_of(2, members), inbox2.callbacks());
    second->tell_condition("it replays");
    ASSERT_TRUE(first->start());
    ASSERT_TRUE(second->start());
    for (const std::string condition : {"it replays", "its disk is full", ""}) {
        second->tell_condition(condition);
        const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{20};
        while ((!first->is_connected(2) || first->health(2).condition != condition) &&
               std::chrono::steady_clock::now() < deadline) {
            std::this_thread::yield();
        }
        EXPECT_EQ(first->health(2).condition, condition);
    }
}

TEST(PeerTransport, lets_no_stranger_say_who_the_members_are) {
    // Whoever is believed there is listened to. Only members that were asked are.
    const auto members = two_members();
    Inbox inbox;
    std::vector<Introduction> heard;
    auto callbacks = inbox.callbacks();
    callbacks.introduced = [&heard](Introduction other) { heard.push_back(std::move(other)); };
    auto options = options_of(1, members);
    options.introduction = {Standing::member, 1, 100, {}};
    auto first = make_peer_transport(options, callbacks);
    ASSERT_TRUE(first->start());
    const KnownMembers known_members{50, {{1, "127.0.0.1:1"}, {9, "127.0.0.1:9"}}};
    std::string meeting;
    encode_frame(
        Meeting{peer_protocol_version, "test", 1, {Standing::member, 9, 900, {}, known_members}},
        meeting);
    EXPECT_TRUE(is_closed_after(first->port(), meeting));
    first->stop();
    ASSERT_EQ(heard.size(), 1U);
    EXPECT_EQ(heard.front().id, 9U);
    EXPECT_EQ(heard.front().known_members, KnownMembers{});
}

TEST(PeerTransport, closes_connections_that_talk_nonsense) {
    // Nobody can crash a node, or make it reserve memory, by connecting to its peer port.
    const auto members = two_members();
    Inbox inbox1;
    auto options = options_of(1, members);
    options.handshake_timeout = std::chrono::milliseconds{200};
    auto first = make_peer_transport(options, inbox1.callbacks());
    ASSERT_TRUE(first->start());
    std::string hello;
    encode_frame(Hello{peer_protocol_version, "test", 2, 1, 200}, hello);
    std::string message;
    encode_frame(Message{2, 1, TimeoutNow{1, 1, 1}}, message);
    std::string damaged = message;
    damaged.back() = static_cast<char>(damaged.back() + 1);
    std::string piece;
    encode_frame(SnapshotPiece{0, "not announced"}, piece);
    std::string huge;
    encode_frame(SnapshotStart{1, {1, 1, 1, "c"}, ~std::uint64_t{0}, 0}, huge);
    for (const std::string& bytes :
         {std::string{"GET / HTTP/1.1\r\n\r\n"}, std::string(100, '\xff'), message, hello + damaged,
          hello + piece, hello + huge, std::string{}}) {
        EXPECT_TRUE(is_closed_after(first->port(), bytes));
    }
    EXPECT_TRUE(inbox1.messages.empty());
}

} // namespace
} // namespace concordat::log::test
