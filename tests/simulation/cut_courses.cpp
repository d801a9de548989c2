// The courses in which callers cut, and an operator pauses and rechecks participants.

#include "tests/simulation/world.hpp"

namespace concordat::simulation {

void World::go_with_cuts(Course course) {
    cutter_ = std::make_unique<Cutter>(
        Cutter::Means{timeline_, ledger_.sagas(), participants_,
                      [this](log::Peer id, core::ClientRequest request, Cutter::Hear hear) {
                          inquire(id, std::move(request), std::move(hear));
                      },
                      [this](log::Peer id) { depose(id); }});
    has_spot_checks_ = true;
    ledger_.sagas().expect_parked_calls();
    ask_for_cuts();
    maintain_participants();
    if (course == Course::cuts_restored) {
        lose_all_and_restore();
    } else {
        length_ = {.cycles = 2, .trouble = 30'000};
        go_through_trouble();
        pause_beyond_deadlines();
    }
    cutter_->audit();
    for (const char* name : participant_names) {
        recheck_to_the_end(core::ParticipantName{name});
    }
}

void World::ask_for_cuts() {
    // A restored group may take up a saga again that had ended before an earlier cut.
    if (faults_on_ && leader() != 0 &&
        (!group_may_be_restored_ || node(leader()).state().is_restored())) {
        cutter_->cut(timeline_.chance(900) ? leader() : some_voter());
    }
    timeline_.after(timeline_.between(100, 1'000), [this] { ask_for_cuts(); });
}

/// The leader hears no other node any more. It has begun a transfer, or it stands still.
void World::depose(log::Peer id) {
    if (!faults_on_ || set_back_ || !node(id).is_serving()) {
        return;
    }
    timeline_.inject(Fault::one_way_partition, "node" + std::to_string(id));
    for (const auto& other : nodes_) {
        cuts_[{other->id(), id}] = true;
    }
    if (timeline_.chance(500)) {
        node(id).transfer_leadership();
    } else {
        node(id).pause(timeline_.between(600, 1'200));
    }
    timeline_.after(1'500, [this] { join_network(); });
}

void World::maintain_participants() {
    timeline_.after(timeline_.between(100, 700), [this] { maintain_participants(); });
    const core::ParticipantName name{
        participant_names[timeline_.pick(std::size(participant_names))]};
    const core::ParticipantDefinition* known =
        leader() == 0 ? nullptr : node(leader()).state().find_participant(name);
    if (known == nullptr || (known->paused && timeline_.now() < pauses_last_until_)) {
        return;
    }
    if (known->paused) {
        ++resumptions_;
        tell_leader(core::PauseRequest{name, false, "operator", "test"});
    } else if (faults_on_ && timeline_.chance(50)) {
        timeline_.tell("-", "world", "operator pauses", name.value());
        pauses_last_until_ = timeline_.now() + (timeline_.chance(200) ? 12'000 : 0);
        tell_leader(core::PauseRequest{name, true, "operator", "test"});
    } else if (faults_on_ && timeline_.chance(100)) {
        tell_leader(
            core::RecheckRequest{name, core::RecheckRequest::Action::start, "operator", "test"});
    }
}

/// During other faults, few leaders last as long as such a pause.
void World::pause_beyond_deadlines() {
    pauses_last_until_ = timeline_.now() + 15'000;
    tell_leader(core::PauseRequest{core::ParticipantName{"alpha"}, true, "operator", "test"});
    for (int i = 0; i < 20; ++i) {
        const std::string name = "t" + std::to_string(++last_order_);
        Order& order = orders_[name];
        order.begin.xid = order.xid = core::Xid{name};
        order.begin.digest = name;
        order.begin.timeout = std::chrono::seconds{i % 2 == 0 ? 1 : 60};
        make_saga(order.begin);
        proceed(name);
        timeline_.after(1'000, [this, name] { interfere(name); });
    }
    timeline_.run_until(pauses_last_until_);
    come_to_rest();
}

/// A loss ends the run in Node::commit_lost().
void World::recheck_to_the_end(const core::ParticipantName& name) {
    using Action = core::RecheckRequest::Action;
    const auto report = std::make_shared<core::RecheckReply>();
    const auto hear = [report](const core::Reply& reply) {
        if (const auto* latest = std::get_if<core::RecheckReply>(&reply)) {
            *report = *latest;
        }
    };
    const Milliseconds deadline = timeline_.now() + longest_recovery;
    while (!report->complete_since || report->remaining > 0) {
        if (timeline_.now() >= deadline) {
            throw Violation("I5: the recheck of " + name.value() +
                            " does not end: " + report->last_error);
        }
        if (leader() != 0) {
            const Action action = report->complete_since ? Action::read : Action::start;
            inquire(leader(), core::RecheckRequest{name, action, "operator", "test"}, hear);
        }
        timeline_.run_until(timeline_.now() + 250);
    }
    rechecked_ += report->checked;
}

} // namespace concordat::simulation
