// The coordinator group: nodes that start, members that come and go one at a time.

#include "tests/simulation/world.hpp"

#include <algorithm>

namespace concordat::simulation {
namespace {

log::VotingMember address_of(log::NodeName id) {
    return {id, "node" + std::to_string(id)};
}

} // namespace

void World::new_node(std::vector<log::VotingMember> list) {
    nodes_.push_back(
        std::make_unique<Node>(static_cast<NodeHost&>(*this), nodes_.size() + 1, std::move(list)));
}

/// What the settings of a node list: names, whatever disks they have had.
std::vector<log::VotingMember> World::addresses() const {
    std::vector<log::VotingMember> list;
    for (const log::VotingMember& voter : voters_) {
        list.push_back(address_of(log::node_of(voter.id)));
    }
    return list;
}

log::NodeName World::start_newcomer() {
    const log::NodeName id = nodes_.size() + 1;
    std::vector<log::VotingMember> list = addresses();
    for (const MemberChange& change : changes_) {
        if (change.add) {
            list.push_back(address_of(*change.add));
        }
    }
    list.push_back(address_of(id));
    new_node(std::move(list));
    start_node(id);
    return id;
}

/// A node that refuses its damaged files comes back with an empty disk (C22).
void World::start_node(log::Peer id) {
    if (gone_.contains(id) || node(id).is_up()) {
        return;
    }
    const auto started = node(id).start();
    if (started) {
        return;
    }
    if (node(id).disk().is_full()) { // it ends, and is started again until there is space
        timeline_.after(500, [this, id] { start_node(id); });
        return;
    }
    if (!node(id).disk().is_damaged()) {
        throw Violation("node " + std::to_string(id) +
                        " refuses files that nobody damaged: " + started.error());
    }
    timeline_.tell("-", "node" + std::to_string(id), "refused", started.error());
    lost_.insert(id);
    node(id).lose_disk(addresses());
    timeline_.after(timeline_.between(0, 3'000), [this, id] { start_node(id); });
}

/// Not while a member may be lost for good: the others are needed.
bool World::may_change_group() const {
    return !is_upgrading_ && changes_.empty() && lost_.empty() && !set_back_ &&
           std::ranges::none_of(
               voters_, [this](const auto& voter) { return node(voter.id).disk().is_damaged(); });
}

bool World::is_voter(log::Peer id) const {
    return std::ranges::any_of(voters_, [id](const log::VotingMember& voter) {
        return log::node_of(voter.id) == log::node_of(id);
    });
}

/// Until then no other member may be given away.
bool World::knows_that_it_is_voter(log::Peer id) const {
    const Node& one = node(id);
    const log::Entry* entry = ledger_.find(voters_index_);
    return std::ranges::find(voters_, one.member(), &log::VotingMember::id) != voters_.end() &&
           (entry == nullptr || one.disk().holds(*entry));
}

log::Peer World::leader() const {
    for (const auto& one : nodes_) {
        if (one->is_serving() && !one->is_astray()) {
            return one->id();
        }
    }
    return 0;
}

/// Of the members that count: those of the last configuration in the log of who applied it, whether
/// that is committed or not (Ongaro 2014, §4.1).
bool World::is_on_majority(const log::Entry& entry) const {
    const auto holds = [&](const std::vector<log::VotingMember>& voters) {
        const auto votes = std::ranges::count_if(voters, &log::VotingMember::votes);
        const auto holders = std::ranges::count_if(voters, [&](const log::VotingMember& voter) {
            return voter.votes && node(voter.id).disk().holds(entry);
        });
        return holders > votes / 2;
    };
    return holds(voters_) || std::ranges::any_of(nodes_, [&](const auto& one) {
               return one->is_up() && one->applied_index() >= entry.index && holds(one->members());
           });
}

void World::leads(log::Peer id, log::Term term) {
    ledger_.leads(id, term);
    timeline_.tell("-", "node" + std::to_string(id), "leads", "term " + std::to_string(term));
}

void World::installed(log::Peer id) {
    timeline_.inject(Fault::snapshot_installed, "node" + std::to_string(id));
}

void World::ended(log::NodeName id) {
    for (const auto& one : nodes_) {
        one->lose(id);
    }
}

void World::failed(log::Peer id) {
    timeline_.tell("-", "node" + std::to_string(id), "exits", "its disk failed");
    timeline_.after(timeline_.between(100, 2'000), [this, id] { start_node(id); });
}

/// An operator's script: asks whoever leads until the change is done.
void World::tend_group() {
    if (!changes_.empty()) {
        change_group();
    }
    std::erase_if(lost_, [this](log::NodeName id) {
        const bool is_back = knows_that_it_is_voter(id);
        if (is_back) {
            timeline_.inject(Fault::disk_replaced, "node" + std::to_string(id));
        }
        return is_back;
    });
    if (set_back_ && node(set_back_->node).is_up() &&
        node(set_back_->node).applied_index() >= set_back_->until) {
        timeline_.count(Fault::old_disk);
        set_back_.reset();
    }
    if (!faults_on_) {
        help_the_forgotten();
    }
    help_sagas();
    timeline_.after(timeline_.between(100, 300), [this] { tend_group(); });
}

/// Who was away while everybody that it knew was replaced finds nobody again. Operators correct its
/// settings and start it again.
void World::help_the_forgotten() {
    for (const auto& one : nodes_) {
        if (one->member() != 0 && !gone_.contains(one->id()) && !one->knows_one_of(voters_)) {
            std::vector<log::VotingMember> list = addresses();
            if (std::ranges::find(list, one->id(), &log::VotingMember::id) == list.end()) {
                list.push_back(address_of(one->id()));
            }
            if (list.size() > 1) {
                timeline_.tell("-", "node" + std::to_string(one->id()), "is told of the others");
                one->list(std::move(list));
                one->kill();
                start_node(one->id());
            }
        }
    }
}

void World::change_group() {
    const MemberChange change = changes_.front();
    const bool added = !change.add || knows_that_it_is_voter(*change.add);
    const bool removed = !change.remove || !is_voter(*change.remove);
    if (added && removed) {
        if (change.remove) {
            retire(*change.remove);
        }
        timeline_.inject(change.kind,
                         "node" + std::to_string(change.add.value_or(change.remove.value_or(0))));
        changes_.pop_front();
        return;
    }
    const bool add_now = !added && (removed || !change.remove_first);
    for (const auto& one : nodes_) {
        if (add_now) {
            one->admit(*change.add);
        } else {
            one->remove(*change.remove);
        }
    }
}

/// Nobody of the old group comes back. The new one has one member and takes two others in.
void World::restore_group(const log::SnapshotMetadata& saved, core::SnapshotContent content) {
    for (const auto& one : nodes_) {
        one->kill();
        gone_.insert(one->id());
    }
    lost_.clear();
    set_back_.reset();
    changes_.clear();
    new_node({address_of(nodes_.size() + 1)});
    Node& first = *nodes_.back();
    timeline_.tell("-", "world", "group restored", "node" + std::to_string(first.id()));
    ledger_.restored(first.disk().restore(saved, std::move(content)));
    if (plain_) {
        plain_->restored();
        ledger_.sagas().leave_lost_ones_to_people();
        const auto resume_external_apis = [this](const auto& again) -> void {
            bool is_done = true;
            for (const char* text : plain_names) {
                const core::ParticipantName name{text};
                const auto* known =
                    leader() == 0 ? nullptr : node(leader()).state().find_participant(name);
                if (leader() == 0 || (known != nullptr && known->awaited)) {
                    is_done = false;
                    tell_leader(core::PauseRequest{name, false, "operator", "restored"});
                }
            }
            if (!is_done) {
                timeline_.after(500, [again] { again(again); });
            }
        };
        timeline_.after(timeline_.between(0, 8'000),
                        [resume_external_apis] { resume_external_apis(resume_external_apis); });
    }
    start_node(first.id());
    voters_ = first.members();
    voters_index_ = first.applied_index();
    for (std::size_t count = 1; count < first_members; ++count) {
        changes_.push_back({start_newcomer(), {}, Fault::voter_added});
    }
    give_up_orders();
}

/// A removed node may go on for a while: nobody needs it, and it must disturb nobody.
void World::retire(log::Peer id) {
    timeline_.after(timeline_.between(0, 3'000), [this, id] {
        node(id).kill();
        gone_.insert(id);
    });
}

} // namespace concordat::simulation
