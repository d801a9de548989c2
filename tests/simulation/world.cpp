#include "tests/simulation/world.hpp"

#include "tests/simulation/exemptions.hpp"
#include "tests/simulation/whole_state.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace concordat::simulation {

World::World(std::uint64_t seed, Bug bug, TraceSink sink, Length length)
    : timeline_(seed),
      bug_(bug),
      length_(length),
      ledger_([this](const log::Entry& entry) { return is_on_majority(entry); },
              [this](const std::string& xid) { return is_prepared(xid); }, retention, timeline_) {
    if (seed > last_plain_seed) {
        prepares_in_order_ = seed % 4 != 0;
        asks_for_results_ = seed % 3 != 0;
        sweep_interval_ = timeline_.chance(400) ? timeline_.between(500, 10'000) : 0;
        finished_age_ = timeline_.chance(300) ? timeline_.between(500, 10'000) : 0;
    }
    if (finished_age_ > 0) {
        ledger_.expect_expiry();
    }
    timeline_.listen(std::move(sink));
    spdlog::set_level(spdlog::level::off); // nodes say much when so much goes wrong
    for (log::Peer id = 1; id <= first_members; ++id) {
        voters_.push_back({id, "node" + std::to_string(id)});
    }
    for (log::Peer id = 1; id <= first_members; ++id) {
        new_node(voters_);
    }
    for (const char* name : participant_names) {
        participants_.emplace(
            name, std::make_unique<Participant>(static_cast<ParticipantHost&>(*this), name));
    }
    for (std::size_t i = 0; i < std::size(lockers_); ++i) {
        lockers_[i] = std::make_unique<Locker>(
            Locker::Means{timeline_, ledger_.locks(),
                          [this, known = log::Peer{0}](core::ClientRequest request,
                                                       Locker::Hear hear) mutable {
                              if (known == 0 || !node(known).is_serving()) {
                                  known = leader(); // a client stays with a node that serves it
                              }
                              const bool stays = known != 0 && timeline_.chance(800);
                              inquire(stays ? known : some_voter(), std::move(request),
                                      std::move(hear));
                          },
                          [this] { return faults_on_; }},
            "locker" + std::to_string(i));
    }
}

void World::follow(Course course) {
    switch (course) {
    case Course::trouble:
        go_through_trouble();
        break;
    case Course::lost_majority:
        lose_a_majority();
        break;
    case Course::restored_group:
        lose_all_and_restore();
        break;
    case Course::plain_services:
        use_plain_services();
        length_ = {.cycles = 1, .trouble = 30'000};
        go_through_trouble();
        break;
    case Course::plain_restored:
        use_plain_services();
        lose_all_and_restore();
        break;
    case Course::reused_saga:
    case Course::half_done_sagas:
        course == Course::reused_saga ? reuse_a_saga() : repeat_half_done_sagas();
        break;
    case Course::old_leader_disk:
    case Course::only_voter_disk:
        course == Course::old_leader_disk ? set_back_the_leader() : set_back_the_only_voter();
        break;
    case Course::returned_disk:
    case Course::slow_leader:
        course == Course::returned_disk ? return_a_missing_disk() : slow_down_leaders();
        break;
    case Course::restored_everywhere:
    case Course::founded_beside_old_disks:
        course == Course::restored_everywhere ? restore_everywhere() : found_beside_old_disks();
        break;
    case Course::cuts:
    case Course::cuts_restored:
        go_with_cuts(course);
        break;
    case Course::empty_group:
    case Course::old_disks:
        lose_history_unnoticed(course == Course::empty_group);
        break;
    case Course::repeated_commits:
        repeat_lost_commits();
        break;
    case Course::moved_participants:
    case Course::isolated_services:
        course == Course::moved_participants ? move_participants() : isolate_services();
        break;
    case Course::second_database:
    case Course::copied_database:
        course == Course::second_database ? share_an_address() : move_to_a_copy();
        break;
    case Course::flash_sale:
    case Course::ordered_sale:
        course == Course::flash_sale ? hold_a_flash_sale() : hold_an_ordered_sale();
        break;
    case Course::shared_services:
    case Course::saga_batches:
        course == Course::shared_services ? share_services() : share_services_with_sagas();
        break;
    case Course::shared_commits:
    case Course::tickets:
        course == Course::tickets ? keep_parts_open() : share_commits();
        break;
    }
}

Figures World::run(Course course) {
    follow(course);
    return {.fingerprint = timeline_.fingerprint(),
            .simulated = timeline_.now(),
            .committed = ledger_.committed(),
            .aborted = ledger_.aborted(),
            .faults = timeline_.faults(),
            .faults_while_undoing = timeline_.faults_while_undoing(),
            .plain_calls = plain_ ? plain_->calls() : 0,
            .questions = questions_,
            .steps_that_stay = ledger_.sagas().steps_that_stay(),
            .cuts = cutter_ ? cutter_->counts() : CutCounts{},
            .resumptions = resumptions_,
            .rechecked = rechecked_,
            .results = ledger_.results().compared()};
}

void World::go_through_trouble() {
    is_upgrading_ = writes_old_log_ = timeline_.chance(250);
    bring_up();
    renew_participants();
    if (plain_) {
        go_without_trouble();
    }
    for (unsigned cycle = 0; cycle < length_.cycles; ++cycle) {
        faults_on_ = true;
        place_orders();
        ask_for_locks();
        make_trouble();
        if (writes_old_log_) {
            timeline_.after(timeline_.pick(length_.trouble), [this] { upgrade_nodes(); });
        }
        timeline_.run_until(timeline_.now() + length_.trouble);
        heal();
        come_to_rest();
        is_upgrading_ = false;
    }
}

void World::go_without_trouble() {
    timeline_.run_until(timeline_.now() + 5'000); // the nodes that lost their power are back
    for (int order = 0; order < 10; ++order) {
        place_order();
    }
    timeline_.run_until(timeline_.now() + 3'000);
    come_to_rest();
}

void World::lose_a_majority() {
    faults_on_ = true;
    for (log::Peer id = 1; id <= first_members; ++id) {
        timeline_.after(timeline_.pick(1'000), [this, id] { start_node(id); });
    }
    const log::Peer spared = some_voter();
    const Milliseconds moment =
        timeline_.chance(300) ? timeline_.pick(2'000) : timeline_.pick(15'000);
    for (const log::VotingMember& voter : voters_) {
        timeline_.after(moment + timeline_.pick(3'000), [this, id = voter.id, spared] {
            if (id != spared) {
                lose_disk_of(id);
            } else if (timeline_.chance(500)) {
                cut_power_of(id);
            }
        });
    }
    while (registered_.size() < std::size(participant_names) && timeline_.now() < moment) {
        register_participants();
        timeline_.run_until(timeline_.now() + 200);
    }
    if (registered_.size() == std::size(participant_names)) {
        place_orders();
    }
    timeline_.run_until(moment + 30'000);
}

bool World::has_leader_within(Milliseconds limit) {
    const Milliseconds deadline = timeline_.now() + limit;
    while (leader() == 0 && timeline_.now() < deadline) {
        timeline_.run_until(timeline_.now() + 10);
    }
    return leader() != 0;
}

void World::lose_all_and_restore() {
    group_may_be_restored_ = true;
    if (plain_) {
        plain_->keep_answers(); // exempt::restored_plain_calls
    }
    bring_up();
    renew_participants();
    faults_on_ = true;
    place_orders();
    ask_for_locks();
    make_trouble();
    timeline_.run_until(timeline_.now() + timeline_.between(2'000, 15'000));
    if (!has_leader_within(longest_recovery)) {
        heal(); // A group that has lost a voter need not find a leader while the faults go on.
        if (!has_leader_within(longest_recovery)) {
            throw Violation("the group does not take work" + describe());
        }
    }
    const Node& source = node(leader());
    const log::SnapshotMetadata saved = source.saved_as();
    core::SnapshotContent content = source.state().capture();
    timeline_.run_until(timeline_.now() + timeline_.pick(4'000));
    restore_group(saved, std::move(content)); // exempt::lost_group_returns
    timeline_.run_until(timeline_.now() + timeline_.between(1'000, 15'000));
    heal();
    timeline_.run_until(timeline_.now() + 20'000); // most is settled by then
    if (!has_leader_within(longest_recovery)) {    // The operator needs one.
        throw Violation("the group does not take work" + describe());
    }
    end_doubts();
    come_to_rest();
}

void World::come_to_rest() {
    const Milliseconds deadline = timeline_.now() + longest_recovery;
    for (std::string why = unrest(); !why.empty(); why = unrest()) {
        if (timeline_.now() >= deadline) {
            throw Violation("I5: not at rest long after the faults have healed: " + why +
                            describe());
        }
        timeline_.run_until(timeline_.now() + 250);
    }
    std::map<std::string, std::int64_t> balances;
    for (const auto& [name, participant] : participants_) {
        balances[participant->name()] += participant->balance();
    }
    for (const auto& [name, amount] : ledger_.sagas().booked()) {
        balances.try_emplace(name, amount); // plain services keep no other books
    }
    ledger_.audit(balances);
}

void World::bring_up() {
    for (log::Peer id = 1; id <= first_members; ++id) {
        timeline_.after(timeline_.pick(500), [this, id] { start_node(id); });
    }
    for (Milliseconds moment = timeline_.pick(1'000); moment < 1'500;
         moment += timeline_.pick(1'000)) {
        timeline_.after(moment, [this] { cut_power_of(some_voter()); });
    }
    tend_group();
    watch_deadlines();
    const Milliseconds deadline = timeline_.now() + longest_recovery;
    while (!are_all_registered()) {
        if (timeline_.now() >= deadline) {
            throw Violation("the group does not take work" + describe());
        }
        register_participants();
        timeline_.run_until(timeline_.now() + 200);
    }
}

/// A read is answered only after the log has taken an entry, so the log is no excuse either.
void World::watch_deadlines() {
    timeline_.after(250, [this] { watch_deadlines(); });
    const log::Peer id = leader();
    for (const core::Xid& xid :
         deadlines_.overdue(id == 0 ? nullptr : &node(id), timeline_.now())) {
        inquire(id, core::GetRequest{xid, false, {}, {}},
                [this, id, xid](const core::Reply& reply) {
                    const auto* read = std::get_if<core::TransactionReply>(&reply);
                    if (read != nullptr && read->view.state == core::TransactionState::active &&
                        !exempt::unproven_abort.covers(ledger_.has_begun_again(xid.value())) &&
                        deadlines_.is_overdue(node(id), xid, timeline_.now())) {
                        throw Violation("overdue: " + xid.value() +
                                        " is undecided long after its deadline or an abort");
                    }
                });
    }
}

bool World::is_prepared(const std::string& xid) const {
    return std::ranges::any_of(participants_, [&xid](const auto& item) {
        const auto& in_doubt = item.second->in_doubt();
        return std::ranges::find(in_doubt, xid) != in_doubt.end();
    });
}

bool World::are_all_registered() const {
    return registered_.size() ==
           std::size(participant_names) + (plain_ ? std::size(plain_names) : 0);
}

void World::register_participants() {
    std::vector<std::string> names(std::begin(participant_names), std::end(participant_names));
    if (plain_) {
        names.insert(names.end(), std::begin(plain_names), std::end(plain_names));
    }
    for (const std::string& name : names) {
        const log::Peer serving = leader();
        if (serving == 0 || registered_.contains(name)) {
            continue;
        }
        PendingRequest pending;
        pending.kind = PendingRequest::Kind::registration;
        pending.name = name;
        ask(serving, std::move(pending),
            participants_.contains(name)
                ? participants_.at(name)->registration()
                : core::PutParticipantRequest{core::ParticipantName{name}, plain_definition(name),
                                              "simulation"});
    }
}

// ---------------------------------------------------------------- rest

std::string World::unrest() const {
    if (!changes_.empty()) {
        return "the group is changing";
    }
    if (!lost_.empty()) {
        return "node " + std::to_string(*lost_.begin()) + " lost its disk and does not vote again";
    }
    if (set_back_) {
        return "node " + std::to_string(set_back_->node) + " got an old disk and has not caught up";
    }
    const Node& first = node(voters_.front().id);
    for (const log::VotingMember& voter : voters_) {
        const Node& one = node(voter.id);
        if (!one.is_up()) {
            return "node " + std::to_string(voter.id) + " is down";
        }
        if (std::string why = one.unrest(); !why.empty()) {
            return "node " + std::to_string(voter.id) + ": " + why;
        }
        if (one.applied_index() != first.applied_index()) {
            return "node " + std::to_string(voter.id) + " is behind";
        }
    }
    if (plain_ && !plain_->is_quiet()) {
        return "requests are on their way to plain services";
    }
    if (tickets_ && !tickets_->is_quiet()) {
        return "a part is open, or its caller waits";
    }
    if (!pending_.empty()) {
        return "clients wait for answers";
    }
    if (const auto waiting = std::ranges::find_if(
            orders_, [](const auto& item) { return item.second.step != Order::Step::done; });
        waiting != orders_.end()) {
        return "order " + waiting->first + " is not done";
    }
    for (const auto& [id, session] : first.state().locks().sessions()) {
        if (id != core::lost_group()) {
            return "the session " + id.value() + " is open";
        }
    }
    for (const auto& [name, participant] : participants_) {
        if (!participant->is_quiet()) {
            return name + " is in doubt, or holds locks";
        }
    }
    const std::string state = whole_state(first.state());
    for (const log::VotingMember& voter : voters_) {
        if (whole_state(node(voter.id).state()) != state) {
            throw Violation("nodes that applied the same entries have different states" +
                            describe());
        }
    }
    return {};
}

std::string World::describe() const {
    std::string text;
    for (const auto& one : nodes_) {
        if (!gone_.contains(one->id())) {
            text += "\n  " + one->describe();
        }
    }
    for (const auto& [name, participant] : participants_) {
        text += "\n  " + name + " in doubt:";
        for (const std::string& xid : participant->listed_in_doubt()) {
            text += " " + xid;
        }
    }
    text += "\n  waiting clients: " + std::to_string(pending_.size()) + "\n  orders not done:";
    for (const auto& [name, order] : orders_) {
        if (order.step != Order::Step::done) {
            text += " " + name + " (step " + std::to_string(static_cast<int>(order.step)) + ")";
        }
    }
    return text;
}

} // namespace concordat::simulation
