// Courses that provoke a situation which random faults produce too rarely. A fixed seed would not
// do: it leads to another run whenever the timing of the code changes.

#include "tests/simulation/world.hpp"

#include <utility>

namespace concordat::simulation {
namespace {

/// Two steps at once: alpha holds 5, and beta pays them.
core::BeginRequest saga_with_a_hold(const core::Xid& xid) {
    core::Step held;
    held.name = "s0";
    held.hold = true;
    core::Step paid;
    paid.name = "s1";
    paid.undo.emplace();
    core::BeginRequest begin;
    begin.xid = xid;
    begin.digest = xid.value();
    begin.protocol = core::Protocol::saga;
    begin.timeout = std::chrono::seconds{2};
    begin.branches.push_back({core::ParticipantName{"alpha"},
                              std::make_shared<const std::string>("5"), std::nullopt,
                              std::make_shared<const core::Step>(std::move(held))});
    begin.branches.push_back({core::ParticipantName{"beta"},
                              std::make_shared<const std::string>("-5"), std::nullopt,
                              std::make_shared<const core::Step>(std::move(paid))});
    return begin;
}

} // namespace

void World::reuse_a_saga() {
    upgrade_participants();
    bring_up();
    go_without_trouble();
    const core::Xid xid{"reused"};
    Order& order = orders_[xid.value()];
    order.xid = xid;
    order.begin = saga_with_a_hold(xid);
    proceed(xid.value());
    come_to_rest();
    const std::uint64_t remembered = retention.finished_transactions + retention.remembered_names;
    while (last_order_ < 2 * remembered) {
        go_without_trouble();
    }
    cut_power_of(leader()); // it still has the saga's timeline, and would reject the xid
    go_without_trouble();
    timeline_.inject(Fault::participant_crash, "alpha");
    participants_.at("alpha")->crash();
    timeline_.inject(Fault::request_repeated, "client", xid.value());
    PendingRequest pending;
    pending.kind = PendingRequest::Kind::repetition;
    pending.name = xid.value();
    pending.xid = xid.value();
    core::BeginRequest again = order.begin;
    if (timeline_.chance(300)) {
        again.digest = "another body";
    }
    participants_.at("beta")->pause(timeline_.pick(8'000));
    ask(leader() != 0 ? leader() : some_voter(), std::move(pending), std::move(again));
    timeline_.run_until(timeline_.now() + timeline_.between(1'000, 9'000));
    heal();
    come_to_rest();
}

void World::repeat_half_done_sagas() {
    upgrade_participants();
    group_may_be_restored_ = true;
    bring_up();
    timeline_.run_until(timeline_.now() + 5'000);
    const log::SnapshotMetadata saved = node(1).saved_as();
    core::SnapshotContent content = node(1).state().capture();
    timeline_.inject(Fault::participant_crash, "alpha");
    participants_.at("alpha")->crash();
    for (int number = 0; number < 20; ++number) {
        const core::Xid xid{"half-done-" + std::to_string(number)};
        Order& order = orders_[xid.value()];
        order.xid = xid;
        order.begin = saga_with_a_hold(xid);
        proceed(xid.value());
    }
    timeline_.run_until(timeline_.now() + timeline_.between(100, 1'500));
    timeline_.inject(Fault::participant_crash, "beta");
    participants_.at("beta")->crash();
    restore_group(saved, std::move(content));
    faults_on_ = true; // so that alpha refuses some steps
    participants_.at("alpha")->start();
    timeline_.run_until(timeline_.now() + timeline_.between(1'000, 9'000));
    heal();
    come_to_rest();
}

void World::set_back_the_leader() {
    bring_up();
    go_without_trouble();
    for (log::Peer id = 1; id <= first_members; ++id) {
        kill_node(id); // keeps a copy of its disk
        go_without_trouble();
    }
    if (leader() == 0) {
        throw Violation("the group does not take work" + describe());
    }
    const log::NodeName victim = leader();
    const log::NodeName behind = victim % first_members + 1;
    const log::NodeName witness = behind % first_members + 1;
    cuts_[{victim, behind}] = true;
    const log::Index before = node(victim).applied_index();
    place_order();
    while (node(victim).applied_index() == before) {
        timeline_.run_until(timeline_.now() + 1);
    }
    set_back(victim);
    cuts_.clear();
    node(witness).pause(timeline_.pick(500)); // the others may ask for votes first
    timeline_.run_until(timeline_.now() + 5'000);
    go_without_trouble();
    set_back(leader() == witness ? behind : witness); // a follower, under a leader that stays
    go_without_trouble();
}

void World::set_back_the_only_voter() {
    const auto pass = [this](Milliseconds time) { timeline_.run_until(timeline_.now() + time); };
    group_may_be_restored_ = true;
    bring_up();
    go_without_trouble();
    restore_group(node(leader()).saved_as(), node(leader()).state().capture());
    const log::NodeName victim = some_voter();
    const std::deque<MemberChange> additions = std::exchange(changes_, {});
    pass(timeline_.pick(1'000));
    kill_node(victim); // keeps a copy of its disk
    changes_ = additions;
    go_without_trouble();

    isolate(victim);
    set_back(victim);
    set_back_.reset(); // it will not catch up
    node(victim).diverge();
    pass(3'000);
    // Its log ends before the group has grown, behind that, or behind the log of the group.
    for (auto left = timeline_.pick(timeline_.chance(500) ? 4 : 150); left > 0; --left) {
        inquire(victim, core::WasDoneRequest{"night", "today"}, [](const core::Reply&) {});
        pass(20);
    }
    // Without that node the group has no leader that could object.
    const log::NodeName absent = timeline_.chance(300) ? victim + 1 : 0;
    if (absent != 0) {
        node(absent).kill();
        pass(1'000);
    }
    join_network();
    pass(5'000);
    const bool goes_on = node(victim).is_serving();
    heal_nodes();
    pass(5'000);
    if (goes_on || node(victim).is_serving() || !node(victim).reports_lost_history()) {
        throw Violation("another history goes unnoticed" + describe());
    }
    if (leader() == 0) {
        throw Violation("another history stops the group" + describe());
    }
    lost_.insert(victim);
    lose_disk_of(victim);
    go_without_trouble();
}

void World::return_a_missing_disk() {
    const auto pass = [this](Milliseconds time) { timeline_.run_until(timeline_.now() + time); };
    const auto has_successor = [this] {
        return leader() != 0 && node(leader()).members().size() > first_members;
    };
    bring_up();
    go_without_trouble();
    const log::NodeName victim = some_voter();
    node(victim).kill();
    node(victim).disk().unmount();
    start_node(victim);
    for (const Milliseconds deadline = timeline_.now() + 30'000; !has_successor(); pass(1)) {
        if (timeline_.now() > deadline) {
            throw Violation("a node with an empty disk is not taken in" + describe());
        }
    }
    node(victim).put_old_disk_back(); // it lacks nothing that it has confirmed
    pass(timeline_.pick(3'000));
    start_node(victim);
    pass(timeline_.pick(1'000));
    node(victim % first_members + 1).kill();
    pass(5'000);
    if (!has_leader_within(10'000)) {
        throw Violation("two of three voters run, and elect no leader" + describe());
    }
    heal_nodes();
    go_without_trouble();
    if (has_successor()) {
        throw Violation("the successor of a running member stays in the group" + describe());
    }
}

void World::slow_down_leaders() {
    bring_up();
    faults_on_ = true;
    ask_for_locks();
    for (int round = 0; round < 4; ++round) {
        timeline_.run_until(timeline_.now() + 3'000);
        slow_link(leader());
        timeline_.run_until(timeline_.now() + 12'000);
    }
    heal();
    come_to_rest();
}

} // namespace concordat::simulation
