#include "coordinator/log/consensus/founding.hpp"
#include "coordinator/log/storage/storage.hpp"
#include "tests/unit/log/memory_file_system.hpp"
#include "tests/unit/sample_size.hpp"

#include <fmt/core.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>

namespace concordat::log::test {
namespace {

std::vector<VotingMember> places(std::size_t count) {
    std::vector<VotingMember> list;
    for (Peer id = 1; id <= count; ++id) {
        list.push_back({id, fmt::format("node{}:1", id)});
    }
    return list;
}

/// Nodes on files in memory that meet, die, and lose their disks in any order.
class Newcomers {
public:
    Newcomers(std::size_t count, std::uint64_t seed) : list_(places(count)), random_(seed) {
        for (const VotingMember& place : list_) {
            nodes_.push_back({place.id, std::make_unique<MemoryFileSystem>(), nullptr, {}});
        }
        spared_ = random_() % count;
    }

    void take_steps(int count, unsigned losses) {
        for (int i = 0; i < count; ++i) {
            Node& node = any();
            const std::uint64_t what = random_() % 100;
            if (what < losses && &node != &nodes_[spared_]) {
                die(node);
                node.files = std::make_unique<MemoryFileSystem>();
            } else if (what < 10) {
                die(node);
                node.files->cut_power(random_);
            } else if (node.storage) {
                hear_somebody(node);
            } else {
                start(node);
            }
        }
    }
    void let_all_meet() {
        for (int round = 0; round < 10; ++round) {
            for (Node& node : nodes_) {
                if (!node.storage) {
                    start(node);
                }
                for (const Node& other : nodes_) {
                    hear(node, said_[other.id]);
                }
            }
        }
    }

    [[nodiscard]] bool all_began() const {
        return std::ranges::all_of(
            nodes_, [](const Node& node) { return node.storage && !node.storage->founding(); });
    }
    [[nodiscard]] const std::set<std::string>& first_entries() const { return first_entries_; }

private:
    struct Node {
        Peer id = 0;
        std::unique_ptr<MemoryFileSystem> files;
        std::unique_ptr<Storage> storage;
        std::optional<Founding> founding;
    };

    Node& any() { return nodes_[random_() % nodes_.size()]; }

    void start(Node& node) {
        auto opened = Storage::open(
            *node.files, {"/data", node.id, "test", 4096, random_() | 1U, true}, {{1, 0}, {}});
        ASSERT_TRUE(opened) << opened.error();
        node.storage = std::move(opened->storage);
        if (const auto& record = node.storage->founding()) {
            node.founding.emplace(list_, *record);
        }
        speak(node);
    }
    void die(Node& node) {
        node.storage.reset();
        node.founding.reset();
    }
    /// What was said stays on its way for any time.
    void speak(const Node& node) {
        said_[node.id] = node.founding ? node.founding->introduction()
                                       : introduction_of_member(node.storage->identity(),
                                                                node.storage->known_peers());
        letters_.push_back(said_[node.id]);
    }
    void hear_somebody(Node& node) {
        if (!letters_.empty()) {
            const std::size_t recent = std::min<std::size_t>(letters_.size(), 12);
            hear(node, letters_[letters_.size() - 1 - random_() % recent]);
        }
    }
    void hear(Node& node, const Introduction& letter) {
        if (!node.founding) {
            speak(node);
            return;
        }
        node.founding->hear(letter);
        if (auto proposal = node.founding->proposal()) {
            ASSERT_TRUE(node.storage->agree(*proposal));
            node.founding->agree(std::move(*proposal));
        }
        if (node.founding->may_begin()) {
            std::string group;
            for (const Founder& founder : node.founding->founders()) {
                group += fmt::format("{}={} ", founder.id, founder.incarnation);
            }
            const auto begun = node.storage->begin(
                {{1, 0},
                 {{1, 1, EntryType::configuration, std::make_shared<const std::string>(group)}}});
            ASSERT_TRUE(begun) << begun.error();
            EXPECT_EQ(*begun->entries.front().bytes, group);
            node.founding.reset();
            first_entries_.insert(group);
        }
        speak(node);
    }

    std::vector<VotingMember> list_;
    std::mt19937_64 random_;
    std::vector<Node> nodes_;
    std::size_t spared_ = 0; ///< never loses its disk
    std::map<Peer, Introduction> said_;
    std::vector<Introduction> letters_;
    std::set<std::string> first_entries_;
};

TEST(Founding, begins_one_group_whatever_dies_meanwhile) {
    // Letters are late, processes die, machines lose their power; the disks stay.
    for (std::uint64_t seed = 1; seed <= sample_of(300); ++seed) {
        Newcomers nodes{seed % 2 == 0 ? 3U : 5U, seed};
        nodes.take_steps(200, 0);
        nodes.let_all_meet();
        ASSERT_TRUE(nodes.all_began()) << "seed " << seed;
        ASSERT_EQ(nodes.first_entries().size(), 1U) << "seed " << seed;
    }
}

TEST(Founding, begins_no_second_group_while_a_disk_of_the_first_is_left) {
    // All but one are lost again and again, at any moment.
    std::size_t begun = 0;
    for (std::uint64_t seed = 1; seed <= sample_of(1'000); ++seed) {
        Newcomers nodes{seed % 2 == 0 ? 3U : 5U, seed};
        nodes.take_steps(300, 2);
        nodes.let_all_meet();
        begun += nodes.first_entries().size();
        ASSERT_LE(nodes.first_entries().size(), 1U) << "seed " << seed;
    }
    EXPECT_GT(begun, sample_of(300));
}

TEST(Founding, says_what_is_in_the_way) {
    const auto newcomer = [](Peer id, std::size_t count) {
        return Founding{places(count), {{"test", id, id * 10}, {}}};
    };
    Founding first = newcomer(1, 3);
    EXPECT_TRUE(first.waits_for().ends_with("no word yet from node 2, 3")) << first.waits_for();
    first.hear(newcomer(2, 3).introduction());
    EXPECT_TRUE(first.waits_for().ends_with("no word yet from node 3")) << first.waits_for();
    first.hear(newcomer(3, 5).introduction());
    EXPECT_EQ(first.waits_for(), "node 3 lists the members 1, 2, 3, 4, 5, this node 1, 2, 3");
    EXPECT_FALSE(first.proposal());
    first.hear(introduction_of_member({"test", 3, 30}, {{1, 11}}));
    EXPECT_TRUE(first.waits_for().starts_with("node 3 belongs to a cluster")) << first.waits_for();
    EXPECT_FALSE(first.proposal());
}

TEST(Founding, is_done_by_the_nodes_that_are_chosen) {
    // Five have an address. Until somebody says who founds the group, nobody does.
    const auto newcomer = [](Peer id) { return Founding{places(5), {{"test", id, id * 10}, {}}}; };
    Founding first = newcomer(1);
    first.choose({});
    EXPECT_FALSE(first.proposal());
    EXPECT_EQ(first.waits_for(), "it is not known yet which nodes bootstrap the cluster");
    ASSERT_EQ(first.introduction().founders.size(), 1U) << "others learn where it is";
    Founding fourth = newcomer(4);
    fourth.choose({1, 2, 3, 4, 5});
    first.hear(fourth.introduction());
    first.choose({1});
    const auto proposal = first.proposal();
    ASSERT_TRUE(proposal) << first.waits_for();
    EXPECT_EQ(proposal->size(), 1U);
    first.agree(*proposal);
    EXPECT_TRUE(first.may_begin());
}

TEST(Founding, leaves_it_to_a_group_that_is_there) {
    // The only founder has lost its disk, and members that are to go still hold the log.
    Founding first{places(5), {{"test", 1, 10}, {}}};
    first.choose({1});
    first.hear(introduction_of_member({"test", 3, 30}, {{1, 11}, {2, 20}}));
    EXPECT_FALSE(first.proposal());
    EXPECT_TRUE(first.waits_for().starts_with("node 3 belongs to a cluster")) << first.waits_for();
}

} // namespace
} // namespace concordat::log::test
