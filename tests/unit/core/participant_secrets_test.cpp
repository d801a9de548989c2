// The secret that the leader draws for each participant's name.

#include "coordinator/core/levels.hpp"
#include "tests/unit/core/one_node.hpp"

#include <string>
#include <utility>

namespace concordat::core {
namespace {

class ParticipantSecrets : public OneNode {
protected:
    [[nodiscard]] PutParticipantRequest registration(std::string drawn, bool renews = false) const {
        PutParticipantRequest request{.name = name,
                                      .definition = {"http://stock", ""},
                                      .who = "stock",
                                      .is_renewal = renews,
                                      .databases = {DatabaseId{1}}};
        request.definition.secret = std::move(drawn);
        return request;
    }
    /// The secret in the reply, or "none".
    std::string ask(PutParticipantRequest request) {
        core.request(next_token(), std::move(request));
        turn();
        const auto* reply = std::get_if<ParticipantsReply>(&replies.back().second);
        return reply == nullptr || reply->items.empty() ? "none" : reply->items[0].second.secret;
    }
    [[nodiscard]] std::string stored() const { return core.state().find_participant(name)->secret; }

    const ParticipantName name{"stock"};
};

TEST_F(ParticipantSecrets, all_replicas_get_the_first_one) {
    EXPECT_EQ(ask(registration("first")), "first");
    EXPECT_EQ(ask(registration("second")), "first");
    EXPECT_EQ(ask(registration("third", true)), "first");
}

TEST_F(ParticipantSecrets, outlast_registrations_that_ask_for_none) {
    ask(registration("first"));
    ask(registration(""));
    EXPECT_EQ(ask(registration("", true)), "none");
    ask({name, {"http://gateway", ""}, "operator"});
    EXPECT_EQ(stored(), "first");
}

TEST_F(ParticipantSecrets, are_not_handed_to_another_database) {
    ask(registration("first"));
    for (const bool renews : {false, true}) {
        PutParticipantRequest other = registration("second", renews);
        other.databases = {DatabaseId{2}};
        EXPECT_EQ(ask(std::move(other)), "none");
    }
}

// The next leader would draw another one, and the service would refuse its calls.
TEST_F(ParticipantSecrets, are_not_handed_out_before_they_are_committed) {
    ask(registration(""));
    replies.clear();
    core.request(next_token(), registration("first", true));
    EXPECT_TRUE(core.take_actions().replies.empty());
    core.request(next_token(), registration("second", true));
    EXPECT_TRUE(core.take_actions().replies.empty());
}

TEST_F(ParticipantSecrets, are_void_after_a_restore) {
    ask(registration("first"));
    core.lost_leadership(std::nullopt);
    core.restore(as_restored(core.state().capture(), LogIndex{index += 1'000}));
    core.became_leader({});
    turn();
    EXPECT_EQ(stored(), "");
    EXPECT_EQ(ask(registration("second", true)), "second");
}

TEST_F(ParticipantSecrets, need_the_level_of_their_version) {
    for (const auto& [secret, level] : {std::pair("", base_level), {"first", level_of_0_10}}) {
        const PutParticipantRequest request = registration(secret);
        EXPECT_EQ(level_of(ClientRequest{request}), level);
        EXPECT_EQ(level_of(Command{PutParticipant{name, request.definition}}), level);
    }
}

} // namespace
} // namespace concordat::core
