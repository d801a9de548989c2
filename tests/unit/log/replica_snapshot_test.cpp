// A replica that leads, over a disk and ways to its peers that the test makes up.

#include "coordinator/core/levels.hpp"
#include "coordinator/log/replica/replica.hpp"
#include "tests/unit/log/consensus_rig.hpp"
#include "tests/unit/log/node_harness.hpp"

#include <gtest/gtest.h>

namespace concordat::log::test {
namespace {

/// Does at once what it is asked for, as soon as the test lets it.
class PromptDisk final : public ReplicaDisk {
public:
    const Identity& identity() const override { return self; }
    KnownPeers known_peers() override { return peers; }
    IoResult<void> agree(const std::vector<Founder>&) override { return {}; }
    std::expected<Recovered, std::string> begin(const FirstState&, std::optional<Peer>) override {
        return Recovered{};
    }
    void add(DiskThread::Job job) override {
        if (const auto* append = std::get_if<DiskThread::Append>(&job)) {
            done.emplace_back(
                DiskThread::Appended{append->generation, append->entries.back().index});
        } else if (std::holds_alternative<DiskThread::SaveHardState>(job)) {
            done.emplace_back(DiskThread::HardStateSaved{});
        }
    }
    bool no_space() const override { return false; }
    void note_committed(Index index) override { committed = index; }
    void store_own_snapshot(const SnapshotMetadata& metadata, const TermStarts&,
                            core::SnapshotContent) override {
        own = metadata;
    }
    void store_received_snapshot(const SnapshotMetadata&, core::SharedBytes) override {}

    std::vector<DiskThread::Completion> done;
    std::optional<SnapshotMetadata> own;
    Index committed = 0;
    Identity self{"test", 1, 7};
    KnownPeers peers;
};

class OpenWays final : public ReplicaPeers {
public:
    PeerHealth health(Peer) const override { return way; }
    bool has_waiting_messages() const override { return false; }
    void tell(const LogStanding&) override {}
    void send(Message message) override { sent.push_back(std::move(message)); }
    void send_snapshot(Message message) override { snapshots.push_back(std::move(message)); }
    void hang_up(Peer) override {}
    void introduce(Introduction) override {}
    void ask(const VotingMember&) override {}
    void set_others(std::vector<VotingMember>) override {}

    std::vector<Message> sent;
    std::vector<Message> snapshots;
    PeerHealth way{.connected = true, .connections = 1};
};

class LeadingReplica {
public:
    LeadingReplica()
        : replica_({.node = 1, .list = three_members()}, disk, ways, machine_,
                   {[this] { return now_; }, [](const std::string&) {}}, recovered(), {}) {
        machine_.restore({.applied_index = core::LogIndex{10}});
        for (int i = 0; i < 100 && replica_.engine().role() != Role::leader; ++i) {
            pass(50);
            const Term next = term() + 1;
            replica_.receive({2, 1, RequestVoteResult{next, true, true}});
            replica_.receive({2, 1, RequestVoteResult{next, true, false}});
        }
        pass(0);
        replica_.receive({2, 1, AppendEntriesResult{term(), 0, replica_.engine().last_index()}});
    }
    void pass(Milliseconds time) {
        now_ += time;
        replica_.tick({});
        replica_.disk_done(std::exchange(disk.done, {}));
    }
    [[nodiscard]] Term term() const { return replica_.engine().hard_state().term; }
    Replica& replica() { return replica_; }

    PromptDisk disk;
    OpenWays ways;

private:
    /// All that is left of the log is a snapshot.
    static Recovered recovered() {
        Recovered recovered;
        recovered.hard_state = {2, 1};
        recovered.snapshot = Snapshot{{10, 2, 1, encode_configuration(three_members())}, nullptr};
        return recovered;
    }

    Milliseconds now_ = 1;
    RecordingMachine machine_;
    Replica replica_;
};

TEST(ReplicaSnapshot, is_followed_by_the_next_one_when_it_was_replaced_before_it_was_read) {
    // The engine would ask again after half a minute, for which a new member has no vote.
    LeadingReplica leader;
    Replica& replica = leader.replica();
    ASSERT_EQ(replica.engine().role(), Role::leader);
    for (int i = 0; i < 100 && leader.ways.snapshots.empty(); ++i) {
        replica.receive({3, 1, AppendEntriesResult{leader.term(), 10, 0}});
        leader.pass(50);
    }
    const auto index_of = [](const Message& message) {
        return std::get<InstallSnapshot>(message.body).metadata.index;
    };
    ASSERT_EQ(leader.ways.snapshots.size(), 1U);
    ASSERT_EQ(index_of(leader.ways.snapshots.at(0)), 10U);

    core::Command command = core::ReadBarrier{};
    ASSERT_TRUE(replica.append({&command, 1}, core::Urgency::awaited));
    leader.pass(0);
    replica.receive({2, 1, AppendEntriesResult{leader.term(), 0, replica.engine().last_index()}});
    replica.take_snapshot([](const auto&) {});
    ASSERT_TRUE(leader.disk.own);
    replica.own_snapshot_stored(*leader.disk.own, true);
    replica.snapshot_read(3, false);
    leader.pass(1);
    ASSERT_EQ(leader.ways.snapshots.size(), 2U);
    EXPECT_EQ(index_of(leader.ways.snapshots.at(1)), leader.disk.own->index);
    replica.snapshot_read(3, true);
    leader.pass(1);
    EXPECT_EQ(leader.ways.snapshots.size(), 2U) << "one at a time";
}

TEST(ReplicaSnapshot, is_written_again_only_if_the_newest_one_is_lost) {
    LeadingReplica leader;
    leader.replica().snapshot_lost(9, "it was replaced");
    EXPECT_FALSE(leader.disk.own);
    leader.replica().snapshot_lost(10, "it is damaged");
    ASSERT_TRUE(leader.disk.own);
    EXPECT_EQ(leader.disk.own->index, leader.replica().engine().applied_index());
}

TEST(ReplicaReadiness, does_not_wait_for_entries_that_a_leader_has_dropped) {
    // A leader was killed with entries that nobody else had. Its successor's group is quiet.
    PromptDisk disk;
    OpenWays ways;
    RecordingMachine machine;
    PersistedState found = bootstrap_state(three_members());
    Recovered recovered;
    recovered.hard_state = {2, 1};
    recovered.entries = std::move(found.entries);
    for (Index index = 2; index < 9; ++index) {
        recovered.entries.push_back({index, 2, EntryType::barrier, bytes_of("")});
    }
    Replica replica{{.node = 1, .list = three_members()},
                    disk,
                    ways,
                    machine,
                    {[] { return Milliseconds{1}; }, [](const std::string&) {}},
                    std::move(recovered),
                    {}};
    replica.tick({});
    const Entry barrier{2, 3, EntryType::barrier, bytes_of("")};
    replica.receive({2, 1, AppendEntries{3, 1, 1, 1, {barrier}}});
    replica.disk_done(std::exchange(disk.done, {}));
    EXPECT_FALSE(replica.is_replayed()) << "it does not know yet that this entry is committed";
    replica.receive({2, 1, AppendEntries{3, 2, 3, 2, {}}});
    EXPECT_TRUE(replica.is_replayed());
}

TEST(ReplicaNewcomers, do_not_include_a_founder_whose_introduction_comes_late) {
    LeadingReplica leader;
    leader.disk.peers = {{2, 8}, {3, 9}};
    leader.replica().introduced({Standing::newcomer, 2, 8, {{2, 0, "two"}}});
    leader.replica().introduced({Standing::newcomer, 3, 10, {{3, 0, "three"}}});
    EXPECT_EQ(leader.replica().newcomers(), std::vector{core::NodeId{3}}) << "it has another disk";
}

TEST(ReplicaCommit, is_noted_only_for_entries_that_are_on_the_disk) {
    LeadingReplica leader;
    Replica& replica = leader.replica();
    core::Command command = core::ReadBarrier{};
    ASSERT_TRUE(replica.append({&command, 1}, core::Urgency::awaited));
    const Index last = replica.engine().last_index();
    replica.receive({2, 1, AppendEntriesResult{leader.term(), 0, last}});
    replica.receive({3, 1, AppendEntriesResult{leader.term(), 0, last}});
    EXPECT_LT(leader.disk.committed, last);
    leader.pass(0);
    EXPECT_EQ(leader.disk.committed, last);
}

/// A founder that wins an election. By default all founders have this version, and are down.
struct ElectedFounder {
    ElectedFounder() {
        disk.self.incarnation = marked_incarnation(1);
        disk.peers = {{2, marked_incarnation(2)}, {3, marked_incarnation(3)}};
        ways.way = {};
        recovered.hard_state = {2, 1};
        recovered.entries = bootstrap_state(three_members()).entries;
        recovered.entries.push_back({2, 2, EntryType::barrier, bytes_of("")});
    }
    bool draws_group_id() { return elect().draws_group_id; }
    /// `heard`: before the election. `vouches`: the other voter.
    RoleChange elect(const std::vector<Message>& heard = {}, bool vouches = false) {
        Milliseconds now = 1;
        RecordingMachine machine;
        Replica replica{{.node = 1, .list = three_members()},
                        disk,
                        ways,
                        machine,
                        {[&now] { return now; }, [](const std::string&) {}},
                        recovered,
                        {}};
        replica.tick({});
        for (const Message& message : heard) {
            replica.receive(message);
            replica.disk_done(std::exchange(disk.done, {}));
        }
        for (int i = 0; i < 100 && replica.engine().role() != Role::leader; ++i) {
            now += 50;
            replica.tick({});
            replica.disk_done(std::exchange(disk.done, {}));
            const Term next = replica.engine().hard_state().term + 1;
            replica.receive({2, 1, RequestVoteResult{next, true, true}, true});
            replica.receive({2, 1, RequestVoteResult{next, true, false}, vouches});
        }
        EXPECT_EQ(machine.role().role, Role::leader);
        return machine.role();
    }

    PromptDisk disk;
    OpenWays ways;
    Recovered recovered;
};

TEST(ReplicaGroupId, is_drawn_while_founders_are_down) {
    EXPECT_TRUE(ElectedFounder{}.draws_group_id());
}

// The leader has applied nothing yet, and all members may have new disks by now.
TEST(ReplicaGroupId, is_not_drawn_after_a_command_or_a_snapshot) {
    ElectedFounder with_command;
    with_command.recovered.entries.push_back(command(3, 2));
    EXPECT_FALSE(with_command.draws_group_id());
    ElectedFounder with_snapshot;
    with_snapshot.recovered.entries.clear();
    with_snapshot.recovered.snapshot =
        Snapshot{{10, 2, 1, encode_configuration(three_members())}, nullptr};
    EXPECT_FALSE(with_snapshot.draws_group_id());
}

TEST(ReplicaRun, is_kept_only_by_a_majority_that_has_caught_up_with_a_serving_leader) {
    const auto keeps_run = [](const std::vector<Message>& heard, bool vouches) {
        ElectedFounder founder;
        founder.recovered.committed = 2;
        return founder.elect(heard, vouches).keeps_run;
    };
    const AppendEntries all{3, 2, 2, 3, {{3, 3, EntryType::barrier, bytes_of("")}}};
    AppendEntries part = all;
    part.leader_commit = 9;
    EXPECT_TRUE(keeps_run({{3, 1, all, true}}, true));
    EXPECT_FALSE(keeps_run({{3, 1, all, true}}, false)) << "the other voter has just started";
    EXPECT_FALSE(keeps_run({}, true)) << "it has only its disk";
    EXPECT_FALSE(keeps_run({{3, 1, all, false}}, true)) << "that leader has never served";
    EXPECT_FALSE(keeps_run({{3, 1, part, true}}, true)) << "it has not caught up";
    EXPECT_FALSE(keeps_run({{3, 1, AppendEntries{1, 1, 1, 1, {}}, true}}, true)) << "an old term";
}

TEST(ReplicaRun, is_vouched_for_by_a_leader_once_its_first_command_is_committed) {
    LeadingReplica leader;
    Replica& replica = leader.replica();
    const auto heartbeat_vouches = [&leader] {
        leader.ways.sent.clear();
        leader.pass(50);
        return leader.ways.sent.at(0).vouches;
    };
    core::Command command = core::LeaderEpoch{core::NodeId{1}, 7};
    ASSERT_TRUE(replica.append({&command, 1}, core::Urgency::awaited));
    EXPECT_FALSE(heartbeat_vouches());
    replica.receive({2, 1, AppendEntriesResult{leader.term(), 0, replica.engine().last_index()}});
    EXPECT_TRUE(heartbeat_vouches());
}

} // namespace
} // namespace concordat::log::test
