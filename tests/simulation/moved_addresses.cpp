// The course in which a participant's address changes: first to other replicas of the service, and
// then to a service on an old copy of its database.

#include "tests/simulation/world.hpp"

namespace concordat::simulation {
namespace {

constexpr const char* mover = "alpha";
constexpr const char* copy_url = "http://alpha.copy";

} // namespace

void World::move_to_a_copy() {
    upgrade_participants();
    has_spot_checks_ = true;
    clocks_jump_ = false; // a spot check asks only for the commits of the last day
    ledger_.sagas().expect_parked_calls();
    bring_up();
    move_among_replicas();
    go_through_some_trouble();
    come_to_rest();
    expect_no_pause("a move among replicas");

    only_commits_ = true;
    for (const std::int64_t before = participants_.at(mover)->balance();
         participants_.at(mover)->balance() == before;) {
        go_without_trouble();
    }
    only_commits_ = false;
    copy_answers_from_ = timeline_.now() + timeline_.pick(8'000);
    insist_on(
        "the move to the copy", [this] { move_to(copy_url); },
        [](const core::ParticipantDefinition& known) { return known.base_url == copy_url; });
    timeline_.run_until(timeline_.now() + 1'000); // all nodes know the address
    go_through_some_trouble();
    insist_on(
        "the pause for the copy's lost commits", [] {},
        [](const core::ParticipantDefinition& known) {
            return known.paused && known.pause_cause == core::PauseCause::lost_commits;
        });

    insist_on(
        "the return of the original", [this] { move_to("http://alpha"); },
        [](const core::ParticipantDefinition& known) {
            return known.base_url != copy_url && !known.moved;
        });
    insist_on(
        "the resume",
        [this] {
            tell_leader(
                core::PauseRequest{core::ParticipantName{mover}, false, "operator", "back"});
        },
        [](const core::ParticipantDefinition& known) { return !known.paused; });
    come_to_rest();
    copy_answers_from_.reset();
    go_through_some_trouble();
    come_to_rest();
    expect_no_pause("the return of the original");
}

void World::go_through_some_trouble() {
    faults_on_ = true;
    place_orders();
    make_trouble();
    timeline_.run_until(timeline_.now() + timeline_.between(3'000, 12'000));
    heal();
}

void World::move_to(const std::string& url) {
    core::PutParticipantRequest request = participants_.at(mover)->registration();
    request.definition.base_url = url;
    request.databases.clear(); // as an operator sends it
    tell_leader(std::move(request));
}

/// For as long as the first faults last.
void World::move_among_replicas() {
    timeline_.after(timeline_.between(200, 2'000), [this] {
        if (faults_on_) {
            move_to("http://alpha." + std::to_string(timeline_.pick(3)));
            move_among_replicas();
        }
    });
}

void World::insist_on(const std::string& what, const std::function<void()>& act,
                      bool (*is_done)(const core::ParticipantDefinition&)) {
    const Milliseconds deadline = timeline_.now() + longest_recovery;
    while (leader() == 0 ||
           !is_done(*node(leader()).state().find_participant(core::ParticipantName{mover}))) {
        if (timeline_.now() >= deadline) {
            throw Violation("I5: no end of " + what + describe());
        }
        act();
        timeline_.run_until(timeline_.now() + 250);
    }
}

void World::expect_no_pause(const std::string& event) {
    insist_on(
        "the hold after " + event, [] {},
        [](const core::ParticipantDefinition& known) { return !known.moved && !known.paused; });
}

/// The copy has no commit, so it would even seal what the original has done. It answers only the
/// questions for one, and only once it has started.
std::optional<core::CallResult> World::answer_of_copy(const core::ParticipantCall& call) const {
    if (call.target->base_url != copy_url) {
        return std::nullopt;
    }
    const core::Operation operation = call.key.operation;
    if (operation == core::Operation::prepare || operation == core::Operation::commit_one_phase ||
        operation == core::Operation::seal) {
        throw Violation("a copy of a database gets work: " + call.key.xid.value());
    }
    if (call.key.attempt != core::recheck_attempt || copy_answers_from_ > timeline_.now()) {
        return core::CallResult{call.key, core::CallResult::Unknown{"no answer in time"}};
    }
    if (operation == core::Operation::commit) {
        return core::CallResult{call.key, core::CallResult::Refused{"no such branch"}};
    }
    return core::CallResult{call.key, core::CallResult::Done{}};
}

} // namespace concordat::simulation
