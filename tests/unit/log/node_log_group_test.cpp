#include "tests/unit/log/memory_file_system.hpp"
#include "tests/unit/log/node_harness.hpp"

#include <fmt/core.h>

#include <algorithm>

namespace concordat::log::test {
namespace {

/// Every node that is up has applied the same `count` xids.
bool all_have(Group& group, std::size_t count) {
    for (std::size_t i = 0; i < group.size(); ++i) {
        if (group.is_up(i) && group.node(i).machine().xids().size() != count) {
            return false;
        }
    }
    return true;
}

TEST(NodeLogGroup, replicates_to_all_nodes) {
    // The plain way of three nodes over real connections.
    Group group{3};
    group.start_all();
    const std::size_t leader = group.leader();
    std::vector<std::string> expected;
    for (int i = 0; i < 200; ++i) {
        expected.push_back(fmt::format("x{}", i));
        ASSERT_TRUE(group.node(leader).append({expected.back()}));
    }
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 200); }));
    for (std::size_t i = 0; i < 3; ++i) {
        EXPECT_EQ(group.node(i).machine().xids(), expected);
    }
}

TEST(NodeLogGroup, elects_another_leader_after_a_kill_and_takes_the_old_one_back) {
    // An abrupt end of the leader loses nothing that was applied, and the node catches up later.
    Group group{3};
    group.start_all();
    const std::size_t first = group.leader();
    ASSERT_TRUE(group.node(first).append({"a"}));
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 1); }));
    group.kill(first);
    const std::size_t second = group.leader();
    ASSERT_NE(first, second);
    ASSERT_TRUE(group.run_until([&] { return group.node(second).append({"b"}); }));
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 2); }));
    group.start(first);
    ASSERT_TRUE(group.node(first).opened()) << group.node(first).error();
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 2); }));
    EXPECT_EQ(group.node(first).machine().xids(), (std::vector<std::string>{"a", "b"}));
}

TEST(NodeLogGroup, brings_a_node_back_that_missed_more_than_the_log_holds) {
    // It gets a snapshot through the wire, installs it on its disk, and restarts from it (C17).
    Group group{3, [](Options& options) {
                    options.segment_bytes = 16 << 10;
                    options.snapshot_after_bytes = 20'000;
                    options.trailing_entries = 10;
                }};
    group.start_all();
    std::size_t leader = group.leader();
    const std::size_t behind = (leader + 1) % 3;
    group.kill(behind);
    leader = group.leader();
    for (int i = 0; i < 1500; ++i) {
        ASSERT_TRUE(group.run_until([&] {
            leader = group.leader();
            return group.node(leader).append({fmt::format("x{}", i)});
        }));
    }
    ASSERT_TRUE(group.run_until([&] {
        return all_have(group, 1500) &&
               group.node(group.leader()).log().status().snapshot_index.value() > 500;
    }));
    group.start(behind);
    ASSERT_TRUE(group.node(behind).opened()) << group.node(behind).error();
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 1500); }));
    EXPECT_GE(group.node(behind).machine().restores(), 1);
    EXPECT_EQ(group.node(behind).machine().xids(), group.node(group.leader()).machine().xids());
    group.kill(behind);
    group.start(behind);
    ASSERT_TRUE(group.node(behind).opened()) << group.node(behind).error();
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 1500); }));
}

TEST(NodeLogGroup, hands_leadership_over_on_request) {
    // The planned hand-over is quick because the successor does not wait for a time-out.
    Group group{3};
    group.start_all();
    const std::size_t first = group.leader();
    ASSERT_TRUE(group.node(first).append({"a"}));
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 1); }));
    const std::size_t wanted = (first + 1) % 3;
    group.node(first).log().transfer_leadership(core::NodeId{wanted + 1});
    ASSERT_TRUE(group.run_until([&] { return group.node(wanted).leads(); }));
    EXPECT_FALSE(group.node(first).leads());
}

TEST(NodeLogGroup, hands_leadership_over_as_soon_as_the_heir_is_back) {
    Group group{3};
    group.start_all();
    const std::size_t first = group.leader();
    ASSERT_TRUE(group.run_until([&] { return group.node(first).append({"a"}); }));
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 1); }));
    const std::size_t heir = (first + 1) % 3;
    group.kill(heir);
    ASSERT_TRUE(group.run_until([&] {
        const auto members = group.node(first).log().status().members;
        return std::ranges::any_of(members, [&](const MemberHealth& member) {
            return member.id.value() == heir + 1 && !member.connected;
        });
    }));
    group.node(first).log().transfer_leadership(core::NodeId{heir + 1});
    EXPECT_TRUE(group.node(first).append({"b"})) << "it goes on working";
    group.start(heir);
    ASSERT_TRUE(group.run_until([&] { return group.node(heir).leads(); }));
}

TEST(NodeLogGroup, says_what_a_restarted_node_waits_for) {
    // Whoever upgrades a group looks here before going on with the next node.
    Group group{3};
    group.start_all();
    ASSERT_TRUE(group.run_until([&] { return group.node(group.leader()).append({"a"}); }));
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 1); }));
    for (std::size_t i = 0; i < 3; ++i) {
        group.kill(i);
    }
    group.start(0);
    const auto status = [&group] { return group.node(0).log().status(); };
    EXPECT_TRUE(group.run_until([&] {
        return status().waits_for.starts_with("this node reaches too few members") &&
               status().waits_for.contains("node 2: cannot connect");
    })) << status().waits_for;
    EXPECT_FALSE(status().replayed);
    group.start(1);
    EXPECT_TRUE(group.run_until([&] { return status().waits_for.empty(); })) << status().waits_for;
    EXPECT_TRUE(status().replayed);
}

/// The files of a node that does not run, and what they were some time ago.
void exchange(const std::filesystem::path& now, const std::filesystem::path& before) {
    std::filesystem::remove_all(now);
    std::filesystem::copy(before, now);
}

TEST(NodeLogGroup, catches_a_node_up_whose_disk_went_back) {
    // Backup software, or a machine that returns to an earlier state. The leader believes to know
    // what the node has, and nothing else makes it ask again.
    Group group{3};
    group.start_all();
    const std::size_t victim = (group.leader() + 1) % 3;
    const std::size_t third = (group.leader() + 2) % 3;
    const TemporaryDirectory copy;
    const auto append = [&](const std::string& name) {
        ASSERT_TRUE(group.run_until([&] { return group.node(group.leader()).append({name}); }));
    };
    append("before");
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 1); }));
    group.stop(victim);
    exchange(copy.path(), group.directory_of(victim));
    group.start(victim);
    for (int i = 0; i < 20; ++i) {
        append(fmt::format("x{}", i));
    }
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 21); }));
    group.stop(victim);
    exchange(group.directory_of(victim), copy.path());
    group.kill(third); // so that nobody can do without it
    group.start(victim);
    ASSERT_TRUE(group.node(victim).opened()) << group.node(victim).error();
    append("after");
    EXPECT_TRUE(group.run_until([&] { return all_have(group, 22); }));
}

TEST(NodeLogGroup, says_so_when_an_old_disk_has_cost_decisions) {
    // Only the node that is away has the last ones. The other two cannot know it, and go on.
    Group group{3};
    group.start_all();
    const std::size_t keeper = group.leader();
    const std::size_t victim = (keeper + 1) % 3;
    const std::size_t away = (keeper + 2) % 3;
    const TemporaryDirectory copy;
    group.stop(away);
    group.stop(victim);
    exchange(copy.path(), group.directory_of(victim));
    group.start(victim);
    std::size_t leader = keeper;
    ASSERT_TRUE(group.run_until([&] {
        leader = group.leader();
        return group.node(leader).append({"lost"});
    }));
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 1); }));
    group.stop(keeper);
    group.stop(victim);
    exchange(group.directory_of(victim), copy.path());
    group.start(victim);
    group.start(away);
    ASSERT_TRUE(group.run_until([&] {
        leader = group.leader();
        return group.node(leader).append({"new"});
    }));
    group.start(keeper);
    EXPECT_TRUE(group.run_until([&] {
        return group.node(keeper).log().status().waits_for.contains("knows to be committed");
    })) << group.node(keeper).log().status().waits_for;
    const auto& members = group.node(leader).log().status().members;
    EXPECT_TRUE(std::ranges::any_of(members, [&](const MemberHealth& member) {
        return member.id.value() == keeper + 1 && member.trouble.contains("has lost");
    }));
}

TEST(NodeLogGroup, refuses_a_member_that_lost_its_disk) {
    // Under its old name it could vote twice in one term; the others remember its incarnation
    // (C16).
    Group group{3};
    group.start_all();
    const std::size_t leader = group.leader();
    ASSERT_TRUE(group.node(leader).append({"a"}));
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 1); }));
    const std::size_t lost = (leader + 1) % 3;
    group.kill(lost);
    std::filesystem::remove_all(group.directory_of(lost));
    group.start(lost);
    ASSERT_TRUE(group.node(lost).opened()) << group.node(lost).error();
    ASSERT_TRUE(group.run_until([&] { return group.node(group.leader()).append({"b"}); }));
    ASSERT_TRUE(
        group.run_until([&] { return group.node(group.leader()).machine().xids().size() == 2; }));
    EXPECT_FALSE(group.run_until([&] { return !group.node(lost).machine().xids().empty(); },
                                 std::chrono::seconds{1}));
}

/// What a node tells about another one.
MemberHealth told(Group& group, std::size_t by, std::size_t about) {
    for (const MemberHealth& member : group.node(by).log().status().members) {
        if (member.id == core::NodeId{about + 1}) {
            return member;
        }
    }
    return {};
}

TEST(NodeLogGroup, tells_how_the_others_are) {
    // A member that is gone, what it lacks, and its return.
    Group group{3};
    group.start_all();
    const std::size_t leader = group.leader();
    const std::size_t gone = (leader + 1) % 3;
    const std::size_t other = (leader + 2) % 3;
    const auto is_well = [&] {
        const MemberHealth health = told(group, leader, gone);
        return health.connected && health.trouble.empty() && health.silence && health.lag == 0U;
    };
    ASSERT_TRUE(group.run_until(is_well));
    ASSERT_TRUE(group.run_until(
        [&] { return told(group, other, leader).silence && told(group, other, gone).connected; }));
    EXPECT_FALSE(told(group, other, gone).silence) << "followers have nothing to say to each other";
    group.kill(gone);
    ASSERT_TRUE(group.node(leader).append({"a"}));
    ASSERT_TRUE(group.run_until([&] {
        const MemberHealth health = told(group, leader, gone);
        return !health.connected && health.lag == 1U &&
               health.trouble.ends_with(": Connection refused") &&
               health.silence > std::chrono::milliseconds{100};
    })) << told(group, leader, gone).trouble;
    group.start(gone);
    EXPECT_TRUE(group.run_until(is_well)) << told(group, leader, gone).trouble;
}

TEST(NodeLogGroup, tells_of_a_member_whose_disk_takes_nothing) {
    // It hears the leader and answers, so that it looks well.
    Group group{3, [](Options& options) { options.segment_bytes = 4096; }};
    const auto files = std::make_shared<MemoryFileSystem>();
    group.start(0);
    group.start(1);
    group.start(2, {.files = files, .fatal = {}});
    std::size_t leader = group.leader();
    if (leader == 2) {
        group.node(2).log().transfer_leadership(std::nullopt);
        ASSERT_TRUE(group.run_until([&] { return (leader = group.leader()) != 2; }));
    }
    files->capacity = 0;
    ASSERT_TRUE(group.run_until([&] {
        const MemberHealth health = told(group, leader, 2);
        if (health.lag == 0U) { // the reserved space comes first
            static_cast<void>(group.node(leader).append({"x"}));
        }
        return health.trouble.contains("disk"); // by its own word, or by what it does not confirm
    }));
    EXPECT_TRUE(told(group, leader, 2).connected);
    files->capacity = UINT64_MAX;
    EXPECT_TRUE(group.run_until([&] { return told(group, leader, 2).trouble.empty(); }));
}

TEST(NodeLogGroup, a_member_with_the_disk_of_another_group_says_that_it_is_refused) {
    // It has a log and a number of its own, but nobody will ever talk to it. One of the others that
    // is wrong itself says nothing about this node.
    Group group{3};
    Group another{3};
    group.start_all();
    another.start_all();
    static_cast<void>(another.leader());
    const std::size_t leader = group.leader();
    const std::size_t wrong = (leader + 1) % 3;
    group.stop(wrong);
    another.stop(wrong);
    std::filesystem::remove_all(group.directory_of(wrong));
    std::filesystem::copy(another.directory_of(wrong), group.directory_of(wrong),
                          std::filesystem::copy_options::recursive);
    group.start(wrong);
    ASSERT_TRUE(group.node(wrong).opened()) << group.node(wrong).error();
    const auto waits_for = [&](std::size_t i) { return group.node(i).log().status().waits_for; };
    // The node may recognise the other group before its members refuse it. Both name the cause.
    EXPECT_TRUE(group.run_until([&] {
        const std::string cause = waits_for(wrong);
        return cause.starts_with("the other members refuse this node: ") ||
               cause.starts_with("another cluster of the same name runs on nodes ");
    })) << waits_for(wrong);
    ASSERT_TRUE(group.run_until([&] {
        return told(group, leader, wrong).trouble.starts_with("is refused: ");
    })) << told(group, leader, wrong).trouble;
    EXPECT_EQ(waits_for(leader), "");
}

TEST(NodeLogGroup, is_not_founded_again_while_one_disk_holds_its_log) {
    // A majority with empty disks would give other answers than the group whose place it takes,
    // whether the third node is there when they start or not.
    for (const bool survivor_runs : {true, false}) {
        Group group{3};
        group.start_all();
        const std::size_t survivor = group.leader();
        ASSERT_TRUE(group.node(survivor).append({"a"}));
        ASSERT_TRUE(group.run_until([&] { return all_have(group, 1); }));
        for (const std::size_t lost : {(survivor + 1) % 3, (survivor + 2) % 3}) {
            group.kill(lost);
            std::filesystem::remove_all(group.directory_of(lost));
        }
        if (!survivor_runs) {
            group.kill(survivor);
        }
        group.start((survivor + 1) % 3);
        group.start((survivor + 2) % 3);
        const auto one_leads = [&] {
            return group.node((survivor + 1) % 3).leads() || group.node((survivor + 2) % 3).leads();
        };
        EXPECT_FALSE(group.run_until(one_leads, std::chrono::milliseconds{1'500}));
        if (survivor_runs) {
            EXPECT_EQ(group.node(survivor).machine().xids(), std::vector<std::string>{"a"});
        } else {
            group.start(survivor);
        }
        const auto is_told = [&] {
            return group.node((survivor + 1) % 3)
                .log()
                .status()
                .waits_for.starts_with(fmt::format("node {} belongs to a cluster", survivor + 1));
        };
        EXPECT_TRUE(group.run_until(is_told));
        EXPECT_FALSE(one_leads());
    }
}

TEST(NodeLogGroup, begins_only_when_all_members_are_there) {
    // Two of three could be what is left of an older group.
    Group group{3};
    group.start(0);
    group.start(1);
    const auto somebody_leads = [&] { return group.node(0).leads() || group.node(1).leads(); };
    EXPECT_FALSE(group.run_until(somebody_leads, std::chrono::milliseconds{1'000}));
    EXPECT_TRUE(group.node(0).log().status().waits_for.ends_with("from node 3"))
        << group.node(0).log().status().waits_for;
    group.kill(1); // it comes back with its disk, and is the same
    group.start(1);
    group.start(2);
    const std::size_t leader = group.leader();
    ASSERT_TRUE(group.node(leader).append({"a"}));
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 1); }));
    EXPECT_EQ(group.node(leader).log().status().waits_for, "");
}

TEST(NodeLogGroup, does_not_grow_by_a_longer_list_in_the_settings) {
    // A single node that is restarted with three members beside two empty ones stays the group.
    bool alone = true;
    Group group{3, [&](Options& options) {
                    options.grows = true;
                    if (alone) {
                        options.members.resize(1);
                        options.peer_listen_address.clear();
                    }
                }};
    group.start(0);
    ASSERT_TRUE(group.run_until([&] { return group.node(0).append({"a"}); }));
    group.stop(0);
    alone = false;
    group.start_all();
    ASSERT_TRUE(group.run_until([&] { return group.node(0).append({"b"}); }));
    ASSERT_TRUE(group.run_until([&] { return group.node(0).machine().xids().size() == 2; }));
    for (const std::size_t empty : {1U, 2U}) {
        EXPECT_TRUE(group.run_until([&] {
            return group.node(empty).log().status().waits_for.starts_with("node 1 belongs to");
        })) << group.node(empty).log().status().waits_for;
        EXPECT_FALSE(group.node(empty).leads());
    }
    EXPECT_TRUE(group.node(0).leads());
}

TEST(NodeLogGroup, commits_nothing_without_a_quorum_and_goes_on_with_it) {
    // One of three is not enough; what it appended is decided when the others are back (C12).
    Group group{3};
    group.start_all();
    const std::size_t leader = group.leader();
    ASSERT_TRUE(group.node(leader).append({"a"}));
    ASSERT_TRUE(group.run_until([&] { return all_have(group, 1); }));
    group.kill((leader + 1) % 3);
    group.kill((leader + 2) % 3);
    group.node(leader).append({"b"});
    EXPECT_FALSE(group.run_until([&] { return group.node(leader).machine().xids().size() == 2; },
                                 std::chrono::milliseconds{600}));
    EXPECT_TRUE(group.run_until([&] { return !group.node(leader).leads(); }));
    group.start((leader + 1) % 3);
    ASSERT_TRUE(group.run_until([&] { return group.node(group.leader()).append({"c"}); }));
    ASSERT_TRUE(
        group.run_until([&] { return group.node(group.leader()).machine().xids().back() == "c"; }));
}

} // namespace
} // namespace concordat::log::test
