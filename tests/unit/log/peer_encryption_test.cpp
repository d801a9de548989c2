#include "tests/unit/log/peer_fixture.hpp"
#include "tests/unit/transport/tls_fixture.hpp"

namespace concordat::log::test {
namespace {

/// Two nodes on 127.0.0.1, each with TLS as the test wants it.
class EncryptedPeers : public testing::Test {
protected:
    using Context = std::shared_ptr<transport::TlsContext>;

    std::unique_ptr<PeerTransport> start(Peer self, Inbox& inbox, Context tls,
                                         bool accepts_plain = false) {
        PeerTransportOptions options = options_of(self, members_);
        options.tls = std::move(tls);
        options.accepts_plain = accepts_plain;
        auto node = make_peer_transport(std::move(options), inbox.callbacks());
        EXPECT_TRUE(node->start());
        return node;
    }
    Context issue(const std::string& host) {
        return transport::test::Certificates::load(certificates_.issue("node-" + host, {host}));
    }
    static bool trouble_of_2_holds(const PeerTransport& first, const std::string& cause) {
        const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{20};
        while (std::chrono::steady_clock::now() < deadline) {
            if (first.health(2).trouble.find(cause) != std::string::npos) {
                return true;
            }
            std::this_thread::yield();
        }
        ADD_FAILURE() << "\"" << first.health(2).trouble << "\" lacks: " << cause;
        return false;
    }

    const std::vector<VotingMember> members_ = two_members();
    transport::test::Certificates certificates_;
    Inbox inbox1_;
    Inbox inbox2_;
};

TEST_F(EncryptedPeers, talk_when_their_certificates_name_their_hosts) {
    const Context tls = issue("127.0.0.1");
    const auto first = start(1, inbox1_, tls);
    const auto second = start(2, inbox2_, tls);
    EXPECT_TRUE(send_until_received(*first, inbox2_, {1, 2, AppendEntriesResult{4, 0, 9}}));
    InstallSnapshot snapshot;
    snapshot.data = std::make_shared<const std::string>(3UL << 20, 's');
    EXPECT_TRUE(send_until_received(*second, inbox1_, {2, 1, snapshot}));
    EXPECT_TRUE(inbox1_.wait([&] { // This holds the lock, because a second copy may still arrive.
        return *std::get<InstallSnapshot>(inbox1_.messages.at(0).body).data == *snapshot.data;
    }));
}

TEST_F(EncryptedPeers, refuse_certificates_for_other_hosts) {
    const auto first = start(1, inbox1_, issue("127.0.0.1"));
    const auto second = start(2, inbox2_, issue("127.0.0.2"));
    trouble_of_2_holds(*first, "certificate of 127.0.0.1 is refused: IP address mismatch");
    EXPECT_TRUE(inbox1_.wait([&] { return !inbox1_.refusals.empty(); }));
    EXPECT_EQ(inbox1_.refusals.front(), "is refused: its certificate is not for 127.0.0.1");
    EXPECT_TRUE(inbox1_.messages.empty());
}

TEST_F(EncryptedPeers, refuse_strangers) {
    const transport::test::Certificates strangers;
    const auto foreign = strangers.issue("stranger", {"127.0.0.1"});
    const auto first = start(1, inbox1_, issue("127.0.0.1"));
    const auto second =
        start(2, inbox2_,
              transport::test::Certificates::load(
                  {foreign.certificate_file, foreign.key_file, certificates_.path("ca.pem")}));
    trouble_of_2_holds(*first, "certificate of 127.0.0.1 is refused: unable to get");
    EXPECT_TRUE(inbox2_.wait([&] { return !inbox2_.refusals.empty(); }));
    EXPECT_NE(inbox2_.refusals.front().find("unknown ca"), std::string::npos)
        << inbox2_.refusals.front();
}

TEST_F(EncryptedPeers, tell_a_plain_node_what_it_lacks) {
    const auto first = start(1, inbox1_, issue("127.0.0.1"));
    const auto second = start(2, inbox2_, nullptr);
    trouble_of_2_holds(*first, "no TLS with it");
    EXPECT_TRUE(inbox2_.wait([&] { return !inbox2_.refusals.empty(); }));
    EXPECT_EQ(inbox2_.refusals.front(),
              "refuses this node: the cluster speaks TLS, and this node does not");
}

TEST_F(EncryptedPeers, change_over_one_by_one) {
    const Context tls = issue("127.0.0.1");
    const auto talk = [this](PeerTransport& first, PeerTransport& second) {
        inbox1_.messages.clear();
        inbox2_.messages.clear();
        EXPECT_TRUE(send_until_received(first, inbox2_, {1, 2, AppendEntriesResult{4, 0, 9}}));
        EXPECT_TRUE(send_until_received(second, inbox1_, {2, 1, AppendEntriesResult{4, 0, 9}}));
    };
    auto first = start(1, inbox1_, tls, true);
    auto second = start(2, inbox2_, nullptr);
    talk(*first, *second);
    second->stop();
    second = start(2, inbox2_, tls, true);
    talk(*first, *second);
    first->stop();
    first = start(1, inbox1_, tls);
    talk(*first, *second);
}

} // namespace
} // namespace concordat::log::test
