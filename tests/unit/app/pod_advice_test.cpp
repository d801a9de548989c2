#include "coordinator/app/pod_advice.hpp"

#include <gtest/gtest.h>

namespace concordat::app {
namespace {

/// Node 1 without a leader. The nodes 1 to `voters` vote, and it reaches those up to `reached`.
log::Status leaderless(std::uint64_t voters, std::uint64_t reached) {
    log::Status status;
    for (std::uint64_t node = 1; node <= voters; ++node) {
        status.voters.emplace_back(node);
        if (node > 1) {
            log::MemberHealth& member = status.members.emplace_back();
            member.id = core::NodeId{node};
            member.connected = node <= reached;
        }
    }
    return status;
}

KnownPods wanting(std::uint64_t replicas) {
    return {"shop", kubernetes::StatefulSet{1, replicas, false}};
}

TEST(PodAdvice, names_the_number_of_pods_that_brings_the_group_back) {
    // Purpose: also if the wanted pods would be a majority, but one of them is down.
    EXPECT_EQ(advice_for(leaderless(3, 1), wanting(1)),
              "This cluster has members 1, 2, 3; Kubernetes wants 1 pod: scale to 3");
    EXPECT_EQ(advice_for(leaderless(2, 1), wanting(1)),
              "This cluster has members 1, 2; Kubernetes wants 1 pod: scale to 2");
    EXPECT_EQ(advice_for(leaderless(5, 2), wanting(3)),
              "This cluster has members 1, 2, 3, 4, 5; Kubernetes wants 3 pods: scale to 5");
}

TEST(PodAdvice, names_the_claims_of_another_group) {
    log::Status status = leaderless(1, 1);
    status.strangers = {core::NodeId{2}, core::NodeId{3}};
    EXPECT_EQ(advice_for(status, wanting(3)), "") << "they have no majority";
    status.rivals = status.strangers;
    EXPECT_TRUE(advice_for(status, wanting(3)).contains("volumes data-shop-2, data-shop-3."));
}

TEST(PodAdvice, is_silent_if_more_pods_would_not_help) {
    // Purpose: advice makes a pod unready, so elections, starts and pauses get none.
    EXPECT_EQ(advice_for(leaderless(3, 2), wanting(1)), "");
    EXPECT_EQ(advice_for(leaderless(3, 1), wanting(3)), "");
    EXPECT_EQ(advice_for(leaderless(3, 1), wanting(0)), "");
    EXPECT_EQ(advice_for(leaderless(0, 0), wanting(1)), "");
    EXPECT_EQ(advice_for(leaderless(3, 1), {"shop", std::nullopt}), "");
    log::Status removed = leaderless(3, 1);
    removed.has_left = true;
    EXPECT_EQ(advice_for(removed, wanting(1)), "");
}

} // namespace
} // namespace concordat::app
