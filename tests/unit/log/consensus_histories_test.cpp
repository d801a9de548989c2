// Random histories in which the members change amid faults. ConsensusCluster checks agreement, and
// that each node uses the members that its log names. The end of a history checks progress.

#include "tests/unit/log/consensus_cluster.hpp"
#include "tests/unit/sample_size.hpp"

#include <fmt/core.h>
#include <gtest/gtest.h>

#include <cstdlib>

namespace concordat::log::test {
namespace {

constexpr int turns = 120;
constexpr std::size_t most_members = 5;
constexpr std::size_t most_nodes = 12;

/// Promotes a learner, adds one, or removes any member. The leader must refuse to remove itself.
bool change_a_member(ConsensusCluster& cluster) {
    std::vector<VotingMember> members = cluster.members();
    if (members.empty()) {
        return false;
    }
    const auto one = members.begin() + static_cast<std::ptrdiff_t>(cluster.random(members.size()));
    const Peer fresh = cluster.size() + 1;
    if (!one->votes && cluster.random(8) > 0) {
        one->votes = true;
    } else if (cluster.random(most_members) >= members.size() && fresh <= most_nodes) {
        members.push_back({fresh, fmt::format("node{}", fresh), false});
    } else {
        members.erase(one);
    }
    return !members.empty() && cluster.change_members(members);
}

void split(ConsensusCluster& cluster, const std::set<Peer>& side) {
    for (Peer from = 1; from <= cluster.size(); ++from) {
        for (Peer to = 1; to <= cluster.size(); ++to) {
            cluster.cut(from, to, side.contains(from) != side.contains(to));
        }
    }
}

/// The second change follows the first one's commit at once, and reaches at most one follower.
void change_twice_and_lose_the_leader(ConsensusCluster& cluster) {
    const Peer leader = cluster.leader();
    if (!change_a_member(cluster)) {
        return;
    }
    for (int waited = 0; waited < 100 && cluster.leader() == leader; ++waited) {
        cluster.run_until(cluster.now() + 1);
        split(cluster, {leader, 1 + cluster.random(cluster.size())});
        if (change_a_member(cluster)) {
            cluster.run_until(cluster.now() + cluster.random(400));
            cluster.crash(leader);
            return;
        }
        split(cluster, {});
    }
}

void take_a_turn(ConsensusCluster& cluster, int turn) {
    const Peer leader = cluster.leader();
    const Peer node =
        leader != 0 && cluster.random(3) == 0 ? leader : 1 + cluster.random(cluster.size());
    const std::uint64_t kind = cluster.random(100);
    if (kind < 4) {
        cluster.crash(node);
    } else if (kind < 8) {
        split(cluster, {node, 1 + cluster.random(cluster.size())});
    } else if (kind < 11) {
        cluster.cut(1 + cluster.random(cluster.size()), node, true);
    } else if (kind < 20) {
        split(cluster, {});
    } else if (kind < 23) {
        cluster.transfer();
    } else if (kind < 28) {
        change_twice_and_lose_the_leader(cluster);
    } else if (kind < 50) {
        change_a_member(cluster);
    } else {
        cluster.submit(fmt::format("command {}", turn));
    }
    for (Peer down = 1; down <= cluster.size(); ++down) {
        if (!cluster.is_up(down) && cluster.random(8) == 0) {
            cluster.start(down);
        }
    }
    cluster.run_until(cluster.now() + cluster.random(cluster.random(2) == 0 ? 10 : 120));
}

/// The network heals, but nodes that no majority needs may stay down.
void demand_progress(ConsensusCluster& cluster) {
    cluster.heal();
    for (Peer node = 1; node <= cluster.size(); ++node) {
        if (cluster.random(2) == 0) {
            cluster.crash(node);
        }
        if (!cluster.has_majorities()) {
            cluster.start(node);
        }
    }
    for (int attempt = 0; attempt < 200; ++attempt) {
        const bool is_submitted = cluster.submit("last");
        cluster.run_until(cluster.now() + 200);
        if (is_submitted && cluster.members_have_caught_up()) {
            return;
        }
    }
    throw Violation("no progress after the faults" + cluster.describe());
}

ClusterFigures play_a_history(std::uint64_t seed) {
    const bool is_lossy = seed % 2 == 0;
    ConsensusCluster cluster{1 + seed % most_members,
                             seed,
                             {.loss = is_lossy ? 0.05 : 0,
                              .duplication = is_lossy ? 0.05 : 0,
                              .max_delay = is_lossy ? 30U : 3U,
                              .max_disk_delay = seed % 7 == 0 ? 40U : 3U,
                              .snapshot_every = seed % 3 == 0 ? 8U : 300U,
                              .trailing = seed % 4}};
    for (int turn = 0; turn < turns; ++turn) {
        take_a_turn(cluster, turn);
    }
    demand_progress(cluster);
    return cluster.figures();
}

std::uint64_t number_from(const char* variable, std::uint64_t otherwise) {
    const char* const text = std::getenv(variable); // NOLINT(concurrency-mt-unsafe)
    return text != nullptr ? std::stoull(text) : otherwise;
}

TEST(ConsensusHistories, agree_and_go_on_while_members_change) {
    const std::uint64_t count = number_from("CONCORDAT_SEEDS", sample_of(200));
    const std::uint64_t first = number_from("CONCORDAT_SEED", 1);
    ClusterFigures total;
    for (std::uint64_t seed = first; seed < first + count; ++seed) {
        try {
            const ClusterFigures figures = play_a_history(seed);
            total.changes += figures.changes;
            total.rollbacks += figures.rollbacks;
            total.snapshots_installed += figures.snapshots_installed;
        } catch (const Violation& violation) {
            FAIL() << violation.what()
                   << fmt::format("\nreplay: CONCORDAT_SEED={} CONCORDAT_SEEDS=1 "
                                  "log_unit_test --gtest_filter=ConsensusHistories.*",
                                  seed);
        }
    }
    if (count >= 100) { // A few histories may be quiet ones.
        EXPECT_GT(total.changes, count);
        EXPECT_GT(total.rollbacks, count / 10);
        EXPECT_GT(total.snapshots_installed, 0U);
    }
    fmt::print("{} histories, {} changes, {} rollbacks of configurations, {} snapshots installed\n",
               count, total.changes, total.rollbacks, total.snapshots_installed);
}

} // namespace
} // namespace concordat::log::test
