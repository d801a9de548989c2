// Who is taken in, who may go, and in which steps.

#include "coordinator/log/consensus/membership.hpp"

#include <gtest/gtest.h>

namespace concordat::log::test {
namespace {

using Members = Membership::Members;

constexpr Milliseconds replace_after = 60'000;

/// Node 1 leads nodes 2 and 3; a change is in force at once.
class Leader : public ::testing::Test {
protected:
    Leader() { membership.leads_since(now); }

    void pass(Milliseconds time, const std::set<Peer>& silent = {}) {
        now += time;
        for (const VotingMember& member : members) {
            if (!silent.contains(member.id)) {
                membership.heard(member.id, now);
            }
        }
    }
    Newcomer newcomer(NodeName node, std::uint64_t incarnation) {
        const Newcomer one =
            newcomer_of({Standing::newcomer, node, incarnation, {{node, 0, "a:1"}}});
        membership.heard(one, now);
        return one;
    }
    bool change(Index everybody_has = 1000) {
        std::vector<std::pair<Peer, Index>> matches;
        for (const VotingMember& member : members) {
            matches.emplace_back(member.id, everybody_has);
        }
        auto next = membership.next(members, 900, matches, 1000, now);
        if (next) {
            members = std::move(*next);
        }
        return next.has_value();
    }
    std::string votes() const {
        std::string text;
        for (const VotingMember& member : members) {
            text += std::to_string(node_of(member.id)) +
                    (member.id == node_of(member.id) ? "" : "'") + (member.votes ? " " : "? ");
        }
        return text;
    }

    Milliseconds now = 1'000'000;
    Membership membership{1, replace_after};
    Members members{{1, "a:1"}, {2, "b:1"}, {3, "c:1"}};
};

TEST_F(Leader, hands_over_to_the_most_advanced_voter_that_answers) {
    pass(1);
    EXPECT_EQ(membership.heir_among(members, {{2, 8}, {3, 9}}, 500, now), 3U);
    pass(100, {2});
    EXPECT_EQ(membership.heir_among(members, {{2, 9}, {3, 9}}, 500, now), 3U);
    pass(500, {3});
    EXPECT_EQ(membership.heir_among(members, {{2, 8}, {3, 9}}, 500, now), 2U);
    members[1].votes = false;
    EXPECT_EQ(membership.heir_among(members, {{2, 8}, {3, 9}}, 500, now), std::nullopt);
}

TEST_F(Leader, removes_its_predecessor_as_soon_as_it_has_heard_the_others) {
    pass(1, {3});
    membership.inherits_from(2);
    ASSERT_TRUE(membership.remove(2, members, now));
    EXPECT_FALSE(change());
    pass(1);
    ASSERT_TRUE(change());
    EXPECT_EQ(votes(), "1 3 ");
}

TEST_F(Leader, gives_a_lost_members_place_to_its_successor) {
    // It learns first; the lost one goes; only then does it vote.
    pass(replace_after / 2, {3});
    newcomer(3, 77);
    EXPECT_FALSE(change()) << "it may still come back with its disk";
    pass(replace_after / 2, {3});
    newcomer(3, 77);
    ASSERT_TRUE(change());
    EXPECT_EQ(votes(), "1 2 3 3'? ");
    pass(100, {3});
    EXPECT_FALSE(change(800)) << "it lacks 200 entries";
    ASSERT_TRUE(change());
    EXPECT_EQ(votes(), "1 2 3'? ");
    ASSERT_TRUE(change());
    EXPECT_EQ(votes(), "1 2 3' ");
    EXPECT_FALSE(change());
}

TEST_F(Leader, takes_in_whom_it_is_asked_for) {
    // Strangers never come by themselves.
    newcomer(4, 9);
    EXPECT_FALSE(change());
    ASSERT_TRUE(membership.admit(4, members, now));
    ASSERT_TRUE(change());
    pass(100);
    ASSERT_TRUE(change());
    EXPECT_EQ(votes(), "1 2 3 4' ");
}

TEST_F(Leader, forgets_that_a_member_was_waiting) {
    // Asked again for one that is on its way, it has done it already.
    newcomer(4, 9);
    ASSERT_TRUE(membership.admit(4, members, now));
    ASSERT_TRUE(change(0));
    EXPECT_TRUE(membership.admit(4, members, now));
    EXPECT_FALSE(change(0));
    EXPECT_TRUE(membership.newcomers(now).empty());
}

TEST_F(Leader, does_not_offer_whom_it_has_just_let_go) {
    const Newcomer fourth = newcomer(4, 77);
    ASSERT_EQ(membership.newcomers(now).size(), 1U);
    membership.left(3);
    EXPECT_EQ(membership.newcomers(now).size(), 1U) << "another one";
    membership.left(fourth.member);
    EXPECT_TRUE(membership.newcomers(now).empty());
}

TEST_F(Leader, starts_anew_with_one_that_loses_its_disk_again) {
    // The first successor never voted; it makes room for the second.
    pass(replace_after, {3});
    newcomer(3, 77);
    ASSERT_TRUE(change());
    const Peer first = members.back().id;
    pass(replace_after, {3, first});
    newcomer(3, 78);
    ASSERT_TRUE(change(0));
    EXPECT_EQ(votes(), "1 2 3 ");
    newcomer(3, 78);
    ASSERT_TRUE(change(0));
    EXPECT_NE(members.back().id, first);
}

TEST_F(Leader, drops_a_silent_successor_once_the_member_is_back_with_its_disk) {
    pass(replace_after, {3});
    const Peer successor = newcomer(3, 77).member;
    ASSERT_TRUE(change());
    pass(5'000, {3, successor});
    EXPECT_FALSE(change(899)) << "either of them may come";
    pass(100, {successor});
    EXPECT_FALSE(change(899)) << "the message may be an old one";
    ASSERT_TRUE(change(900));
    EXPECT_EQ(votes(), "1 2 3 ");
    EXPECT_FALSE(change(0));
}

TEST_F(Leader, refuses_what_would_stop_the_group) {
    // Each refusal is a sentence and has no effect.
    pass(5'000, {3});
    const auto reachable = membership.remove(2, members, now);
    ASSERT_FALSE(reachable);
    EXPECT_NE(reachable.error().find("too few members"), std::string::npos);
    EXPECT_FALSE(membership.remove(7, members, now));
    EXPECT_FALSE(membership.admit(4, members, now)) << "nobody waits under that name";
    newcomer(2, 5);
    EXPECT_FALSE(membership.admit(2, members, now)) << "node 2 is there";
    EXPECT_FALSE(change());
    ASSERT_TRUE(membership.remove(3, members, now)) << "the silent one may go";
    pass(1, {3});
    ASSERT_TRUE(change());
    EXPECT_EQ(votes(), "1 2 ");
}

TEST_F(Leader, removes_nobody_beside_a_voter_that_has_just_died) {
    pass(1);
    pass(500, {3});
    for (int request = 0; request < 2; ++request) {
        ASSERT_TRUE(membership.remove(2, members, now));
        pass(100, {3});
        EXPECT_FALSE(change());
    }
    pass(2'000, {3});
    EXPECT_FALSE(change());
    pass(100);
    EXPECT_FALSE(change()) << "the request has lapsed";
    // A repeated request must not make the leader wait anew.
    ASSERT_TRUE(membership.remove(2, members, now));
    pass(100);
    ASSERT_TRUE(membership.remove(2, members, now));
    ASSERT_TRUE(change());
    EXPECT_EQ(votes(), "1 3 ");
}

TEST_F(Leader, relies_only_on_members_that_it_has_heard) {
    // A new leader does not know yet who is gone: without node 2 it might need one that is.
    EXPECT_FALSE(membership.remove(2, members, now));
    pass(100, {2});
    EXPECT_TRUE(membership.remove(2, members, now));
}

TEST_F(Leader, remembers_few_newcomers_and_for_a_short_time) {
    // Anybody may say that it waits; that must not fill the memory, nor keep others out for long.
    for (NodeName node = 10; node < 1'000; ++node) {
        newcomer(node, 1);
    }
    EXPECT_EQ(membership.newcomers(now).size(), 64U);
    pass(5'000);
    newcomer(4, 9);
    EXPECT_EQ(membership.newcomers(now).size(), 1U);
    EXPECT_TRUE(membership.admit(4, members, now));
}

TEST_F(Leader, blames_nobody_for_the_time_before_it_led) {
    // Followers do not hear each other.
    pass(2 * replace_after, {2, 3});
    membership.leads_since(now);
    newcomer(3, 77);
    EXPECT_FALSE(change());
}

TEST_F(Leader, takes_in_every_node_that_there_shall_be) {
    // Others wait for an operator, and a member that is there keeps its place.
    membership.expect({1, 2, 3, 4});
    newcomer(2, 8);
    newcomer(5, 9);
    EXPECT_FALSE(change());
    newcomer(4, 7);
    ASSERT_TRUE(change());
    pass(100);
    ASSERT_TRUE(change());
    EXPECT_EQ(votes(), "1 2 3 4' ");
    EXPECT_FALSE(change());
}

TEST_F(Leader, does_not_take_in_again_one_that_leaves_as_soon_as_it_votes) {
    // The leader may still expect it, and remember that it introduced itself as a newcomer.
    membership.expect({1, 2, 3, 4});
    newcomer(4, 7);
    ASSERT_TRUE(change());
    pass(100);
    ASSERT_TRUE(change());
    ASSERT_TRUE(membership.remove(4, members, now));
    pass(1);
    ASSERT_TRUE(change());
    EXPECT_FALSE(change());
    EXPECT_EQ(votes(), "1 2 3 ");
}

TEST_F(Leader, lets_silent_members_go_that_there_shall_not_be) {
    // One at a time, and only while a majority is left. Those that answer say themselves when they
    // go.
    members.push_back({4, "d:1"});
    members.push_back({5, "e:1"});
    pass(0);
    membership.expect({1, 2, 3});
    EXPECT_FALSE(change());
    pass(5'000, {3, 4, 5});
    EXPECT_FALSE(change()) << "four would be left, and two of them answer";
    pass(100, {4, 5});
    ASSERT_TRUE(change());
    ASSERT_TRUE(change());
    EXPECT_EQ(votes(), "1 2 3 ");
    pass(replace_after, {3});
    EXPECT_FALSE(change()) << "it may come back";
}

TEST_F(Leader, is_told_anew_which_nodes_there_shall_be) {
    // What it heard before it led may be out of date.
    membership.expect({1, 2});
    membership.leads_since(now);
    pass(5'000, {3});
    EXPECT_FALSE(change());
}

TEST(Contact, is_read_back) {
    // Addresses of version 0.1.0 have no URL; those of members that were taken in end with their
    // disk.
    EXPECT_EQ(contact_of("a:1").peer_address, "a:1");
    EXPECT_EQ(contact_of("a:1").api_url, "");
    EXPECT_EQ(contact_of("a:1 00c0ffee").api_url, "");
    const Contact both = contact_of(address_of({"a:1", "http://a:2"}) + " 00c0ffee");
    EXPECT_EQ(both.peer_address, "a:1");
    EXPECT_EQ(both.api_url, "http://a:2");
}

} // namespace
} // namespace concordat::log::test
