// The xids that a group makes differ from those of every other group.

#include "coordinator/core/levels.hpp"
#include "tests/unit/core/one_node.hpp"

#include <algorithm>
#include <set>

namespace concordat::core {
namespace {

constexpr std::string_view request_digits = "0123456789abcdef0123456789abcdef01234567";

class FoundedGroup final : public OneNode {
public:
    FoundedGroup(std::uint64_t seed, bool has_id) : OneNode(seeded(seed), has_id) {}

    /// Finishes a transaction, and returns its xid. Without a key the leader makes one.
    Xid run(const std::string& key = {}) {
        BeginRequest request;
        request.branches.push_back(
            {ParticipantName{"a"}, std::make_shared<const std::string>("1"), std::nullopt});
        request.digest = "body";
        request.idempotency_key = key;
        if (!key.empty()) {
            request.key_xid = make_key_xid(request_digits, "0000ffff");
        }
        replies.clear();
        core.request(next_token(), std::move(request));
        for (int round = 0; round < 3; ++round) {
            turn();
            answer_all();
            now += 1s;
            core.advance(now, {});
        }
        return std::get<TransactionReply>(replies.at(0).second).view.xid;
    }
    void elect(bool draws_group_id = false) {
        core.became_leader({.draws_group_id = draws_group_id});
        turn();
    }
    void restore(SnapshotContent saved) {
        core.lost_leadership(std::nullopt);
        index += 1'000;
        core.restore(as_restored(std::move(saved), LogIndex{index}));
        elect();
    }
    [[nodiscard]] const ReplicatedState& state() const { return core.state(); }

private:
    static CoordinatorOptions seeded(std::uint64_t seed) {
        CoordinatorOptions options = defaults();
        options.seed = seed;
        options.has_random_sequences = true;
        options.retention.finished_transactions = 1;
        return options;
    }
    void TestBody() override {}
};

TEST(GroupId, comes_only_from_the_first_epoch) {
    for (const bool has_id : {true, false}) {
        FoundedGroup group(1, has_id);
        const GroupId first = group.state().group();
        EXPECT_EQ(first != GroupId{}, has_id);
        group.elect(true);
        EXPECT_EQ(group.state().group(), first);
    }
}

TEST(GroupId, makes_the_xids_of_one_key_differ) {
    const Xid without = FoundedGroup(1, false).run("key");
    EXPECT_EQ(without, make_key_xid(request_digits, "0000ffff"));
    const std::set<Xid> xids{without, FoundedGroup(1, true).run("key"),
                             FoundedGroup(2, true).run("key")};
    EXPECT_EQ(xids.size(), 3U);
}

// Participants store these xids: later versions must compute the same.
TEST(GroupId, changes_only_the_digits_of_the_request) {
    const GroupId group{0x0f00'0000'0000'0001};
    EXPECT_EQ(to_text(group), "0f00000000000001");
    EXPECT_EQ(key_xid_in(group, make_key_xid(request_digits, "0000ffff")).value(),
              "k-0e23456789abcdee0e23456789abcdee0e234567-0000ffff");
}

TEST(GroupId, leaves_a_repeated_request_its_xid) {
    FoundedGroup group(1, true);
    SnapshotContent saved = group.state().capture();
    const Xid first = group.run("key");
    group.elect();
    EXPECT_EQ(group.run("key"), first) << "under another leader";
    group.run();
    group.run();
    ASSERT_EQ(group.state().find(first), nullptr);
    EXPECT_EQ(group.run("key"), first) << "when its record is forgotten";

    FoundedGroup restored(2, true);
    restored.restore(std::move(saved));
    EXPECT_EQ(restored.run("key"), first) << "in a restored group that has never seen it";
}

TEST(ServerXids, differ_between_groups_with_and_without_an_id) {
    std::set<Xid> xids;
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        FoundedGroup group(seed, seed % 2 == 0);
        const Xid xid = group.run();
        EXPECT_EQ(parse_server_xid(xid).value_or(ServerXid{.group = 1, .epoch = {}}).group,
                  group_number(group.state().group()));
        EXPECT_EQ(xid.value().size() - xid.value().rfind('-'), 14U) << "13 digits sort as text";
        xids.insert(xid);
    }
    EXPECT_EQ(xids.size(), 20U);
}

TEST(ServerXids, are_closed_once_they_are_forgotten) {
    FoundedGroup group(1, true);
    const std::vector<Xid> xids{group.run(), group.run(), group.run()};
    EXPECT_TRUE(std::ranges::is_sorted(xids));
    EXPECT_TRUE(group.state().transactions().is_closed(xids.front()));
    const ServerXid last = parse_server_xid(xids.back()).value_or(ServerXid{});
    const Xid next = make_server_xid(last.group, last.epoch, last.sequence + 1);
    EXPECT_FALSE(group.state().transactions().is_closed(next));
    EXPECT_EQ(group.run(), next);
}

} // namespace
} // namespace concordat::core
