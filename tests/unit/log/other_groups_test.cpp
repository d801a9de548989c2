// Which nodes belong to another group, when they can decide, and how the engine stands aside.

#include "coordinator/log/consensus/other_groups.hpp"
#include "coordinator/log/peers/peer_codec.hpp"
#include "tests/unit/log/consensus_rig.hpp"

#include <gtest/gtest.h>

namespace concordat::log::test {
namespace {

using Nodes = std::vector<NodeName>;

/// `met`: the disks that it knows beside its own.
Introduction member(Peer id, std::uint64_t disk, const KnownPeers& met,
                    const std::vector<Peer>& members, Index configuration = 1) {
    KnownMembers known{configuration, {}};
    for (const Peer one : members) {
        known.members.push_back({one, ""});
    }
    return introduction_of_member({"shop", id, disk}, met, {}, known);
}

Introduction founder(NodeName node, Index configuration = 1) {
    KnownPeers met{{1, 11}, {2, 12}, {3, 13}};
    met.erase(node);
    return member(node, 10 + node, met, {1, 2, 3}, configuration);
}

void expect_one_group(bool expected, const Introduction& one, const Introduction& other) {
    EXPECT_EQ(are_of_one_group(one, other), expected);
    EXPECT_EQ(are_of_one_group(other, one), expected);
}

TEST(OneGroup, is_not_made_by_founders_with_the_same_names) {
    expect_one_group(true, founder(1), founder(2));
    expect_one_group(false, member(1, 21, {}, {1}), founder(2));
    expect_one_group(false, member(1, 21, {{2, 22}, {3, 23}}, {1, 2, 3}), founder(2));
}

TEST(OneGroup, is_not_made_by_a_restore) {
    const Peer first = admitted_id(1, 21);
    const Peer second = admitted_id(2, 22);
    expect_one_group(false, member(first, 21, {}, {first}), member(second, 22, {}, {second}));
    expect_one_group(false, member(first, 21, {}, {first}), founder(2));
}

TEST(OneGroup, outlives_all_its_disks) {
    const Peer later = admitted_id(1, 21);
    expect_one_group(true, member(later, 21, {{2, 12}}, {later}, 9), founder(3));
    const Peer newest = admitted_id(4, 24);
    expect_one_group(true, member(later, 21, {}, {later, newest}, 9), member(newest, 24, {}, {}));
    expect_one_group(true, member(later, 21, {}, {later, 3}, 9), founder(3));
}

TEST(OneGroup, can_be_told_after_any_number_of_members) {
    KnownPeers met;
    for (std::uint64_t disk = 1; disk <= 1'000; ++disk) {
        met[admitted_id(2, disk)] = disk;
    }
    const Introduction own = member(1, 11, met, {1, admitted_id(2, 1'000)});
    std::string bytes;
    encode_frame(Meeting{meeting_version, "shop", 2, own}, bytes);
    EXPECT_LT(bytes.size(), max_handshake_bytes / 2);
    expect_one_group(true, own, member(admitted_id(3, 7), 7, {{admitted_id(2, 1'000), 1'000}}, {}));
}

TEST(OtherGroups, are_rivals_only_with_a_majority_of_one_configuration) {
    OtherGroups groups;
    groups.hear(founder(2), 1, 0);
    EXPECT_EQ(groups.strangers(), Nodes{2});
    EXPECT_EQ(groups.rivals(), Nodes{});
    groups.hear(founder(3, 7), 1, 0);
    EXPECT_EQ(groups.rivals(), Nodes{}) << "they have left their group at different times";
    groups.hear(founder(3), 1, 0);
    EXPECT_EQ(groups.rivals(), (Nodes{2, 3}));
    groups.forget(2);
    EXPECT_EQ(groups.rivals(), Nodes{});
}

TEST(OtherGroups, need_no_majority_if_they_were_restored_later) {
    const Index restored = 2 * beyond_the_past;
    OtherGroups groups;
    groups.hear(founder(2, restored), 0, 0);
    EXPECT_EQ(groups.rivals(), Nodes{}) << "an empty log does not tell which group is later";
    groups.hear(founder(2, restored), restored + 1'000, 0);
    EXPECT_EQ(groups.rivals(), Nodes{}) << "this node's group is the later one";
    groups.hear(founder(2, 9'000), 50, 0);
    EXPECT_EQ(groups.rivals(), Nodes{}) << "it only has a longer log";
    groups.hear(founder(2, restored), 50, 0);
    EXPECT_EQ(groups.rivals(), Nodes{2});
}

TEST(OtherGroups, of_one_voter_stop_a_larger_group_only_after_a_restore) {
    OtherGroups groups;
    groups.hear(member(3, 23, {}, {3}), 50, 0);
    EXPECT_EQ(groups.strangers(), Nodes{3});
    EXPECT_EQ(groups.rivals(), Nodes{});
    groups.hear(member(3, 23, {}, {3}), 50, 0, true);
    EXPECT_EQ(groups.rivals(), Nodes{3}) << "this node is alone too";
    groups.hear(member(3, 23, {}, {3}, 2 * beyond_the_past), 50, 0);
    EXPECT_EQ(groups.rivals(), Nodes{3});
}

TEST(OtherGroups, stay_rivals_when_they_fall_silent) {
    OtherGroups groups;
    groups.hear(founder(2), 1, 0);
    groups.hear(founder(3), 1, 60'000);
    EXPECT_EQ(groups.strangers(), Nodes{3}) << "they were never there together";
    groups.hear(founder(2), 1, 61'000);
    groups.expire(1'000'000);
    EXPECT_EQ(groups.rivals(), (Nodes{2, 3}));
}

TEST(StandingAside, ends_an_office_and_every_candidacy) {
    Rig rig;
    rig.persist(rig.win());
    static_cast<void>(rig.engine().stand_aside(rig.time(), true));
    EXPECT_EQ(rig.engine().role(), Role::follower);
    rig.win();
    EXPECT_TRUE(sent<RequestVote>(rig.pre_vote).empty());
    EXPECT_NE(rig.engine().role(), Role::leader);
    static_cast<void>(rig.engine().stand_aside(rig.time(), false));
    rig.win();
    EXPECT_EQ(rig.engine().role(), Role::leader);
}

TEST(StandingAside, holds_back_an_only_voter_from_its_start_on) {
    PersistedState state = bootstrap_state({{1, "a:1"}});
    EXPECT_EQ(Rig(state, 1'000).engine().role(), Role::leader) << "it lists no other nodes";
    state.may_have_rivals = true;
    Rig rig{state, 1'000};
    const auto role_after = [&rig](Milliseconds time) {
        rig.advance(time);
        static_cast<void>(rig.engine().timeout(rig.time()));
        return rig.engine().role();
    };
    EXPECT_EQ(role_after(900), Role::follower);
    static_cast<void>(rig.engine().stand_aside(rig.time(), true));
    EXPECT_EQ(role_after(10'000), Role::follower);
    static_cast<void>(rig.engine().stand_aside(rig.time(), false));
    EXPECT_EQ(role_after(1), Role::leader);
    EXPECT_GT(rig.engine().hard_state().term, state.hard_state.term);
}

} // namespace
} // namespace concordat::log::test
