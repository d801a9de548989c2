#include "coordinator/cli/documents.hpp"
#include "coordinator/cli/group_findings.hpp"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace concordat::cli {
namespace {

/// Node `id` of a group with the members 1, 2, …, whose disks are the letters of `disks`; '?' is a
/// disk that the node has not met.
NodeAnswer member(std::uint64_t id, std::uint64_t leader, const std::string& disks,
                  const std::string& site = "a") {
    GroupView view;
    view.cluster = "shop";
    view.id = id;
    view.leader = leader;
    view.term = 2;
    view.last_index = 9;
    for (const char disk : disks) {
        const std::uint64_t other = view.nodes.size() + 1;
        const std::string host = site + std::to_string(other);
        view.nodes.push_back({other, "http://" + host, host + ":8701",
                              disk == '?' ? "" : std::string(1, disk), "",
                              leader != 0 || other == id});
        view.voters.push_back(other);
    }
    return {.url = "http://" + site + std::to_string(id),
            .is_server = true,
            .id = id,
            .status = 200,
            .view = view};
}

template <class Change>
NodeAnswer with(NodeAnswer answer, Change change) {
    if (answer.view) {
        change(*answer.view);
    }
    return answer;
}

NodeAnswer silent(std::uint64_t id, const std::string& error) {
    return {.url = "http://a" + std::to_string(id), .id = id, .error = error};
}

std::string troubles(std::vector<NodeAnswer> answers) {
    std::string all;
    for (const std::string& sentence : findings_of({std::move(answers)}).troubles) {
        all += (all.empty() ? "" : "\n") + sentence;
    }
    return all;
}

bool is_split(std::vector<NodeAnswer> answers) {
    return !describe_split({std::move(answers)}).empty();
}

TEST(GroupFindings, tell_groups_apart_by_their_disks) {
    EXPECT_EQ(troubles({member(1, 1, "abc"), member(2, 1, "abc"), member(1, 1, "x", "b")}),
              "2 clusters have the name \"shop\": [node 1 at http://a1, node 2 at http://a2] and "
              "[node 1 at http://b1]. Keep one, and stop the nodes of the others");
    EXPECT_TRUE(is_split({member(1, 1, "x??"), member(2, 0, "abc")})) << "one stands still";
    EXPECT_FALSE(is_split({member(1, 1, "abc"), member(1, 1, "abc")})) << "through a balancer";
    EXPECT_FALSE(is_split({member(2, 0, "ab?"), member(3, 0, "a?c")})) << "they have never met";
    EXPECT_FALSE(is_split({member(1, 1, "abz"), member(3, 0, "abc")})) << "a replaced disk";
}

TEST(GroupFindings, take_no_outsider_for_a_group) {
    const NodeAnswer alone = member(3, 0, "??x");
    EXPECT_TRUE(is_split({member(1, 1, "abc"), alone}));
    EXPECT_FALSE(
        is_split({member(1, 1, "abc"), with(alone, [](auto& view) { view.is_new = true; })}));
    EXPECT_FALSE(
        is_split({member(1, 1, "abc"), with(alone, [](auto& view) { view.has_left = true; })}));
    EXPECT_FALSE(
        is_split({member(1, 1, "abc"), with(alone, [](auto& view) { view.cluster = "bank"; })}));
}

TEST(GroupFindings, tell_a_node_that_is_cut_off_from_a_group_that_stands_still) {
    const Survey cut_off{{member(3, 0, "abc"), member(1, 1, "abc"), member(2, 1, "abc")}};
    EXPECT_TRUE(findings_of(cut_off).decides);
    EXPECT_EQ(troubles(cut_off.answers),
              "node 3 sees no leader, but the cluster decides: node 1 leads");

    const NodeAnswer last =
        with(member(3, 0, "abc"), [](auto& view) { view.nodes[0].trouble = "Connection refused"; });
    const Survey standing{{last, silent(1, "Connection refused"), silent(2, "no answer")}};
    EXPECT_FALSE(findings_of(standing).decides);
    EXPECT_EQ(
        troubles(standing.answers),
        "the cluster cannot decide: it has no leader; 1 of 3 voters found, and a majority needs 2. "
        "To bring it back, start or reconnect 1 of the nodes 1 and 2");
    EXPECT_TRUE(troubles({last, silent(1, "no answer"), silent(2, "no answer")})
                    .contains("The others may decide"));
}

TEST(GroupFindings, blame_another_group_before_the_network) {
    const NodeAnswer aside =
        with(member(1, 0, "a"), [](auto& view) { view.knows_strangers = true; });
    EXPECT_TRUE(troubles({aside}).contains("another cluster of its name"));
    EXPECT_TRUE(troubles({member(1, 0, "a")}).contains("peer port"));
}

TEST(GroupFindings, count_no_empty_disk_as_a_vote) {
    const auto empty = [](std::uint64_t id) {
        return with(member(id, 0, "xyz"), [](auto& view) { view.is_new = true; });
    };
    EXPECT_TRUE(troubles({member(3, 0, "abc"), empty(1)}).ends_with("start or reconnect node 2"));
    EXPECT_TRUE(
        troubles({member(3, 0, "abc"), empty(1), empty(2)}).ends_with("from a remaining disk"));
    const NodeAnswer alone = with(member(3, 0, "abc"), [](auto& view) { view.newcomers = {1, 2}; });
    EXPECT_TRUE(troubles({alone}).contains("recover.sh"));
}

TEST(GroupFindings, name_every_member_that_is_out) {
    const NodeAnswer leader = member(1, 1, "abc");
    EXPECT_EQ(troubles({leader, silent(2, "no answer")}), "") << "its URL may not work from here";
    EXPECT_EQ(
        troubles({with(leader, [](auto& view) { view.nodes[1].trouble = "takes no entries"; })}),
        "node 2: takes no entries");
    EXPECT_EQ(
        troubles({leader, with(member(3, 1, "abc"), [](auto& view) { view.trouble = "no way"; })}),
        "node 3: reports: no way");
    EXPECT_FALSE(findings_of({{with(leader, [](auto& view) { view.trouble = "alone"; })}}).decides);
}

TEST(GroupFindings, show_the_advice_of_any_member) {
    NodeAnswer shown = member(1, 0, "abc");
    NodeAnswer other = member(2, 0, "abc");
    shown.body = R"({"node_id":1})";
    other.body = R"({"node_id":2,"advice":"scale to 3"})";
    const Survey survey{{shown, other}};
    testing::internal::CaptureStdout();
    print_cluster(combined_view(survey, survey.answers.front()), false);
    EXPECT_TRUE(testing::internal::GetCapturedStdout().contains("advice       scale to 3\n"));
}

} // namespace
} // namespace concordat::cli
