// What a node concludes from its StatefulSet.

#include "coordinator/kubernetes/stateful_set.hpp"

#include <gtest/gtest.h>

namespace concordat::kubernetes {
namespace {

TEST(StatefulSet, is_read_from_what_the_api_server_answers) {
    // Members that matter stand between others, some of them deeply nested.
    const auto set = read_stateful_set(R"({
        "kind": "StatefulSet", "apiVersion": "apps/v1",
        "metadata": {"name": "shop", "managedFields": [{"fieldsV1": {"f:spec": {"f:replicas": {}}}}]},
        "spec": {"replicas": 3, "ordinals": {"start": 1}, "template": {"spec": {"replicas": 9}}},
        "status": {"replicas": 5}})");
    ASSERT_TRUE(set) << set.error();
    EXPECT_EQ(*set, (StatefulSet{1, 3, false}));
    EXPECT_EQ(ordinals_of(*set), (std::vector<std::uint64_t>{1, 2, 3}));
}

TEST(StatefulSet, has_the_defaults_of_kubernetes) {
    EXPECT_EQ(*read_stateful_set(R"({"spec": {}})"), (StatefulSet{0, 1, false}));
    const auto deleted = read_stateful_set(
        R"({"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}, "spec": {"replicas": 0}})");
    EXPECT_EQ(*deleted, (StatefulSet{0, 0, true}));
}

TEST(StatefulSet, is_not_guessed) {
    // A wrong number would make a node leave its group.
    for (const char* text : {"", "[]", "{}", R"({"spec": {"replicas": "3"}})",
                             R"({"spec": {"replicas": -1}})", R"({"spec": {"replicas": 3)",
                             R"({"spec": {"replicas": 3, "ordinals": {"start": null}}})"}) {
        EXPECT_FALSE(read_stateful_set(text)) << text;
    }
}

TEST(ClusterRecord, is_named_by_the_stateful_set) {
    const auto set = read_stateful_set(
        R"({"metadata": {"annotations": {"a": "b", "concordat/cluster-record": "x"}}, "spec": {}})");
    EXPECT_EQ(set.value().record, "x");
}

TEST(ClusterRecord, is_empty_only_in_a_config_map) {
    // An empty record lets nodes bootstrap a cluster.
    EXPECT_EQ(read_cluster_id(R"({"metadata": {"annotations": {"concordat/cluster-id": "1f"}}})"),
              "1f");
    EXPECT_EQ(read_cluster_id(R"({"metadata": {"name": "shop-cluster"}})"), "");
    for (const char* text : {"", "{}", "<html>", R"({"metadata": {"annotations": {)"}) {
        EXPECT_FALSE(read_cluster_id(text)) << text;
    }
}

TEST(StoppingNode, leaves_only_when_its_pod_has_no_successor) {
    struct Case {
        StatefulSet set;
        std::uint64_t ordinal;
        bool leaves;
        const char* why;
    };
    for (const Case& one : {
             Case{{1, 3, false}, 3, false, "a restart"},
             Case{{1, 3, false}, 4, true, "fewer pods"},
             Case{{0, 3, false}, 3, true, "ordinals from 0"},
             Case{{4, 3, false}, 3, true, "the pods before moved to another set"},
             Case{{1, 0, false}, 1, false, "all pods stop: the group pauses"},
             Case{{1, 1, true}, 3, false, "the set goes, and its volumes stay"},
         }) {
        EXPECT_EQ(stops_for_good(one.set, one.ordinal), one.leaves) << one.why;
    }
}

} // namespace
} // namespace concordat::kubernetes
