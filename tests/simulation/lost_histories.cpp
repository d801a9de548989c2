// Groups that lack the records of branches in doubt, and addresses that move.

#include "tests/simulation/exemptions.hpp"
#include "tests/simulation/world.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace concordat::simulation {

/// All nodes stop amid the work, and start again with this version. The first leader raises the
/// log.
void World::upgrade_nodes() {
    writes_old_log_ = false;
    timeline_.tell("-", "world", "nodes upgraded");
    for (const auto& one : nodes_) {
        cut_power_of(one->id());
    }
}

/// Half of the services renew, so a restored group waits for them.
void World::renew_participants() {
    for (const auto& [key, participant] : participants_) {
        if (participant->name() == "alpha" || participant->name() == "beta") {
            core::PutParticipantRequest renewal = participant->registration();
            renewal.is_renewal = true;
            tell_leader(std::move(renewal));
        }
    }
    timeline_.after(timeline_.between(1'000, 4'000), [this] { renew_participants(); });
}

/// A participant dies amid many transactions, and all nodes stop a moment later.
void World::leave_branches_in_doubt() {
    faults_on_ = true;
    for (int order = 0; order < 30; ++order) {
        timeline_.after(timeline_.pick(300), [this] { place_order(); });
    }
    timeline_.after(timeline_.between(100, 300), [this] { crash_participant(); });
    timeline_.run_until(timeline_.now() + timeline_.between(300, 340));
    for (const auto& one : nodes_) {
        one->kill();
    }
}

void World::lose_history_unnoticed(bool disks_are_empty) {
    const bool all_have_ids = timeline_.chance(700);
    if (all_have_ids) {
        upgrade_participants();
    }
    only_commits_ = group_may_be_restored_ = true;
    bring_up();
    go_without_trouble();
    core::SnapshotContent copied = node(1).state().capture();
    for (const auto& one : nodes_) {
        one->disk().keep_copy();
    }
    leave_branches_in_doubt();
    timeline_.tell("-", "world", disks_are_empty ? "all disks lost" : "all disks put back");
    timeline_.run_until(timeline_.now() + 50); // the nodes' last messages reach nobody
    for (const auto& one : nodes_) {
        disks_are_empty ? one->lose_disk(addresses()) : one->put_old_disk_back();
    }
    ledger_.restored(disks_are_empty ? core::SnapshotContent{} : std::move(copied));
    give_up_orders();
    heal_nodes();
    renew_participants();
    peers_have_moved_ = disks_are_empty && timeline_.chance(300);
    Milliseconds last_repetition = 0;
    if (!exempt::repetition_after_restore.covers(!all_have_ids) && timeline_.chance(700)) {
        ledger_.expect_repetitions();
        last_repetition = repeat_submissions(false);
    }
    for (int fault = 0; fault < 6; ++fault) {
        registered_.clear();
        register_participants();
        timeline_.chance(500) ? crash_participant() : cut_power_of(some_voter());
        timeline_.run_until(timeline_.now() + timeline_.pick(4'000));
    }
    timeline_.run_until(std::max(timeline_.now(), last_repetition));
    heal();
    timeline_.run_until(timeline_.now() + 5'000);
    registered_.clear();
    register_participants();
    timeline_.run_until(timeline_.now() + 1'000);
    resolve_waits();
    come_to_rest();
}

/// The operator resolves all that is listed, but not in one instant. That would overload the
/// services, and the group rightly refuses to abort while a service does not answer.
void World::resolve_waits() {
    timeline_.after(3'000, [this] { resolve_waits(); });
    inquire(some_voter(), core::ListWaitsRequest{}, [this](const core::Reply& reply) {
        if (const auto* waits = std::get_if<core::WaitsReply>(&reply)) {
            for (const core::ListedWait& wait : waits->items) {
                timeline_.after(timeline_.pick(1'000), [this, xid = wait.xid] { resolve(xid); });
            }
        }
    });
}

/// The operator aborts, and relies on the group to refuse where that is wrong. Then the operator
/// commits.
void World::resolve(const core::Xid& xid) {
    core::ResolveRequest request{.xid = xid, .all_registered = are_all_registered()};
    inquire(leader() != 0 ? leader() : some_voter(), request,
            [this, request](const core::Reply& answer) mutable {
                const auto* no = std::get_if<core::Rejected>(&answer);
                if (no != nullptr && no->code == core::RejectCode::already_decided) {
                    request.outcome = core::Outcome::committed;
                    request.force = true;
                    tell_leader(request);
                }
            });
}

void World::repeat_lost_commits() {
    const bool all_have_ids = timeline_.chance(700);
    if (all_have_ids) {
        upgrade_participants();
    }
    only_commits_ = group_may_be_restored_ = true;
    bring_up();
    timeline_.run_until(timeline_.now() + 5'000);
    const log::SnapshotMetadata saved = node(1).saved_as();
    core::SnapshotContent content = node(1).state().capture();
    leave_branches_in_doubt();
    restore_group(saved, std::move(content));
    if (exempt::repetition_after_restore.covers(!all_have_ids)) {
        heal();
    }
    const Milliseconds last_repetition = repeat_submissions(!all_have_ids || timeline_.chance(300));
    for (int fault = 0; all_have_ids && fault < 8; ++fault) {
        crash_participant();
        timeline_.run_until(timeline_.now() + timeline_.pick(3'000));
    }
    timeline_.run_until(std::max(timeline_.now(), last_repetition));
    heal();
    come_to_rest();
}

/// A restored group grants the lock only after the deadlines. Returns the time of the last retry.
Milliseconds World::repeat_submissions(bool with_lock) {
    constexpr Milliseconds lost_calls_last = 10'000;
    const auto repeat = [this, with_lock](const std::string& name) {
        Order& order = orders_.at(name);
        order.begin.locks.assign(with_lock ? 1 : 0, {"stock"});
        order.step = Order::Step::begin;
        try_again(name);
    };
    Milliseconds last = timeline_.now();
    for (const auto& [name, order] : orders_) {
        if (!order.begin.xid || order.begin.mode != core::Mode::submit) {
            continue;
        }
        if (exempt::late_abort.covers(ledger_.has_unrecorded_abort(order.begin.xid->value()))) {
            timeline_.after(lost_calls_last, [repeat, name] { repeat(name); });
            last = timeline_.now() + lost_calls_last;
        } else {
            repeat(name);
        }
    }
    return last;
}

void World::upgrade_participants() {
    for (const auto& [name, participant] : participants_) {
        participant->upgrade();
    }
}

/// Both renew, so the name changes hands whenever a probe misses its holder.
void World::share_an_address() {
    upgrade_participants(); // exempt::moved_participant
    bring_up();
    participants_["stranger"] =
        std::make_unique<Participant>(static_cast<ParticipantHost&>(*this), "alpha");
    stranger_ = participants_["stranger"].get();
    stranger_->upgrade();
    renew_participants();
    faults_on_ = true;
    place_orders();
    make_trouble();
    timeline_.run_until(timeline_.now() + 20'000);
    heal();
    come_to_rest();
}

Participant& World::reach(const std::string& name) {
    const bool is_shared = stranger_ != nullptr && stranger_->name() == name;
    return is_shared && timeline_.chance(500) ? *stranger_ : *participants_.at(name);
}

/// Participants ballot in vain while the group is down, and so outbid it.
void World::move_participants() {
    only_commits_ = peers_have_moved_ = true;
    bring_up();
    go_without_trouble();
    leave_branches_in_doubt();
    timeline_.run_until(timeline_.now() + 5'000);
    heal_nodes();
    make_trouble();
    timeline_.run_until(timeline_.now() + timeline_.pick(15'000));
    heal();
    come_to_rest();
}

/// No operator helps, so the log alone must end every branch.
void World::isolate_services() {
    peers_have_moved_ = true;
    bring_up();
    for (int outage = 0; outage < 4; ++outage) {
        timeline_.run_until(timeline_.now() + 3'000);
        leave_branches_in_doubt();
        timeline_.run_until(timeline_.now() + timeline_.pick(5'000));
        heal_nodes();
        make_trouble();
        timeline_.run_until(timeline_.now() + timeline_.pick(3'000));
        cut_all_power();
        heal();
        come_to_rest();
    }
}

} // namespace concordat::simulation
