// Operators who make two groups of one name. A group that starts beside another one must never
// lead, the other one must stop, and the group that the operator keeps must go on.
// A newly founded lone node stops only itself.

#include "tests/simulation/world.hpp"

namespace concordat::simulation {

/// Nodes meet at once and go on refusing, whatever the network does afterwards.
void World::expect_standstill() {
    const auto offices = [this] {
        std::size_t sum = 0;
        for (const auto& one : nodes_) {
            sum += one->offices();
        }
        return sum;
    };
    const std::size_t before = offices();
    timeline_.run_until(timeline_.now() + 3'000);
    faults_on_ = true;
    for (int round = 0; round < 4; ++round) {
        for (const auto& one : nodes_) {
            if (one->is_up() && (one->is_serving() || !one->has_rivals() || offices() != before)) {
                throw Violation("two groups: node " + std::to_string(one->id()) +
                                " does not stand aside" + describe());
            }
        }
        change_weather();
        cut_network(timeline_.chance(500));
        timeline_.run_until(timeline_.now() + timeline_.between(1'000, 8'000));
    }
    heal();
}

void World::restore_everywhere() {
    group_may_be_restored_ = true;
    bring_up();
    go_without_trouble();
    const log::SnapshotMetadata saved = node(leader()).saved_as();
    const core::SnapshotContent content = node(leader()).state().capture();
    restore_group(saved, content);
    const log::NodeName kept = log::node_of(voters_.front().id);
    const std::deque<MemberChange> additions = std::exchange(changes_, {});
    std::vector<log::VotingMember> list;
    for (log::NodeName id = kept; id <= nodes_.size(); ++id) {
        list.push_back({id, "node" + std::to_string(id)});
        node(id).kill();
    }
    for (const log::VotingMember& one : list) {
        node(one.id).list(list);
        if (one.id != kept) {
            node(one.id).lose_disk(list);
            node(one.id).go_astray();
            static_cast<void>(node(one.id).disk().restore(saved, content));
        }
    }
    start_node(kept);
    timeline_.run_until(timeline_.now() + timeline_.pick(timeline_.chance(500) ? 500 : 5'000));
    start_node(kept + 1);
    timeline_.after(timeline_.pick(1'500), [this, kept] { start_node(kept + 2); });
    timeline_.run_until(timeline_.now() + 500); // the first may elect itself until it hears of them
    expect_standstill();
    for (const MemberChange& addition : additions) {
        if (addition.add) {
            node(*addition.add).lose_disk(list);
            start_node(*addition.add);
        }
    }
    changes_ = additions;
    go_without_trouble();
}

void World::found_beside_old_disks() {
    bring_up();
    go_without_trouble();
    const log::NodeName founder = some_voter();
    for (const auto& one : nodes_) {
        one->kill();
    }
    node(founder).lose_disk(addresses());
    node(founder).found_with({founder});
    node(founder).go_astray();
    start_node(founder);
    timeline_.run_until(timeline_.now() + timeline_.between(2'500, 8'000));
    if (!node(founder).is_serving()) {
        throw Violation("the node has founded no group" + describe());
    }
    for (const log::VotingMember& voter : voters_) {
        timeline_.after(timeline_.pick(1'000), [this, id = voter.id] { start_node(id); });
    }
    timeline_.run_until(timeline_.now() + 3'000);
    for (const auto& one : nodes_) {
        const bool is_alone = one->id() == founder;
        if (one->is_up() && (one->has_rivals() != is_alone || (is_alone && one->is_serving()))) {
            throw Violation("two groups: node " + std::to_string(one->id()) +
                            (is_alone ? " does not stand aside" : " stops for a lone node") +
                            describe());
        }
    }
    timeline_.run_until(timeline_.now() + 20'000);
    if (leader() == 0 || node(founder).is_serving()) {
        throw Violation("two groups: the majority does not serve alone" + describe());
    }
    lost_.insert(founder);
    lose_disk_of(founder);
    go_without_trouble();
}

} // namespace concordat::simulation
