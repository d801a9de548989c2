// Entries that nobody waits for share the sync of a later entry.

#include "tests/unit/log/node_harness.hpp"

#include <numeric>

namespace concordat::log::test {
namespace {

using core::Urgency;
using Xids = std::vector<std::string>;

void wait_for_ever(Options& options) {
    options.longest_sync_wait = std::chrono::hours{1};
}

template <class Condition>
bool run_until_all(Group& group, const Condition& condition) {
    return group.run_until([&] {
        for (std::size_t i = 0; i < group.size(); ++i) {
            if (group.is_up(i) && !condition(group.node(i))) {
                return false;
            }
        }
        return true;
    });
}

bool all_apply(Group& group, const Xids& xids) {
    return run_until_all(group, [&](TestNode& node) { return node.machine().xids() == xids; });
}

/// A leader whose entries are not synced hands its leadership over, and that syncs them too.
bool all_apply_in_this_term(Group& group, std::size_t leader, const Xids& xids) {
    const Term term = group.node(leader).log().status().term;
    return all_apply(group, xids) && group.node(leader).log().status().term == term;
}

/// Returns the leader, once all have applied the entry "first".
std::size_t start(Group& group) {
    group.start_all();
    const std::size_t leader = group.leader();
    EXPECT_TRUE(group.node(leader).append({"first"}));
    EXPECT_TRUE(all_apply(group, {"first"}));
    return leader;
}

/// Returns when all have the entry in memory.
void spread(Group& group, std::size_t leader, const std::string& xid) {
    ASSERT_TRUE(group.node(leader).append({xid}, Urgency::may_wait));
    const core::LogIndex index = group.node(leader).log().status().last_index;
    ASSERT_TRUE(run_until_all(
        group, [&](TestNode& node) { return node.log().status().last_index == index; }));
}

std::vector<std::uint64_t> syncs_of(Group& group) {
    std::vector<std::uint64_t> syncs;
    syncs.reserve(group.size());
    for (std::size_t i = 0; i < group.size(); ++i) {
        const auto counts = group.node(i).log().status().sync_times.counts;
        syncs.push_back(std::reduce(counts.begin(), counts.end()));
    }
    return syncs;
}

TEST(SharedSync, serves_all_entries_that_have_waited_on_every_member) {
    Group group{2, wait_for_ever}; // both are needed, so both have synced what is applied
    const std::size_t leader = start(group);
    const auto before = syncs_of(group);
    Xids xids{"first"};
    for (int i = 0; i < 20; ++i) {
        spread(group, leader, xids.emplace_back(std::to_string(i)));
    }
    EXPECT_EQ(group.node(leader).machine().xids(), Xids{"first"});
    ASSERT_TRUE(group.node(leader).append({xids.emplace_back("awaited")}));
    ASSERT_TRUE(all_apply(group, xids));
    EXPECT_EQ(syncs_of(group), (std::vector{before[0] + 1, before[1] + 1}));
}

TEST(SharedSync, comes_by_itself_if_no_entry_follows) {
    Group group{3};
    const std::size_t leader = start(group);
    ASSERT_TRUE(group.node(leader).append({"alone"}, Urgency::may_wait));
    EXPECT_TRUE(all_apply_in_this_term(group, leader, {"first", "alone"}));
}

TEST(SharedSync, loses_no_entry_with_the_leader) {
    // The followers miss their leader before they have synced the entry.
    Group group{3,
                [](Options& options) { options.longest_sync_wait = 3 * options.election_timeout; }};
    const std::size_t leader = start(group);
    spread(group, leader, "waits");
    group.kill(leader);
    ASSERT_TRUE(group.node(group.leader()).append({"next"}));
    EXPECT_TRUE(all_apply(group, {"first", "waits", "next"}));
}

TEST(SharedSync, loses_no_entry_when_all_members_stop) {
    Group group{3, wait_for_ever};
    spread(group, start(group), "waits");
    for (std::size_t i = 0; i < group.size(); ++i) {
        group.stop(i);
    }
    group.start_all();
    EXPECT_TRUE(all_apply(group, {"first", "waits"}));
}

TEST(SharedSync, is_not_waited_for_by_a_single_node) {
    Group group{1, wait_for_ever};
    ASSERT_TRUE(group.node(start(group)).append({"second"}, Urgency::may_wait));
    EXPECT_TRUE(all_apply(group, {"first", "second"}));
}

TEST(SharedSync, comes_before_the_entries_in_flight_reach_their_limit) {
    Group group{2, [](Options& options) {
                    wait_for_ever(options);
                    options.max_inflight_entries = 4;
                }};
    const std::size_t leader = start(group);
    for (const char* xid : {"a", "b", "c"}) {
        spread(group, leader, xid);
    }
    EXPECT_TRUE(all_apply_in_this_term(group, leader, {"first", "a", "b", "c"}));
}

} // namespace
} // namespace concordat::log::test
