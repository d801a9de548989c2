#include "participant-sdk/relay/kafka/topic_settings.hpp"

#include <gtest/gtest.h>

namespace concordat::relay {
namespace {

TEST(TopicSettings, OneCopyIsWeakWhereThereAreSeveralBrokers) {
    EXPECT_TRUE(weakness_of({.min_insync_replicas = 1}, 3, 3).contains("min.insync.replicas=2"));
    EXPECT_EQ(weakness_of({.min_insync_replicas = 1}, 1, 1), "");
    EXPECT_EQ(weakness_of({.min_insync_replicas = 2}, 3, 3), "");
}

TEST(TopicSettings, OneReplicaIsWeakWhateverTheMinimum) {
    EXPECT_TRUE(weakness_of({.min_insync_replicas = 2}, 3, 1).contains("three replicas"));
}

TEST(TopicSettings, UnreadableSettingsProveNothing) {
    EXPECT_EQ(weakness_of({}, 3, 3), "");
}

TEST(TopicSettings, AnUncleanElectionIsWeakDespiteTwoCopies) {
    EXPECT_TRUE(weakness_of({.min_insync_replicas = 2, .elects_unclean_leaders = true}, 3, 3)
                    .contains("unclean.leader.election.enable=false"));
}

} // namespace
} // namespace concordat::relay
