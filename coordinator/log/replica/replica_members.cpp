// Who belongs to the group.

#include "coordinator/log/replica/replica.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <iterator>

namespace concordat::log {
namespace {

constexpr Milliseconds tend_interval = 100;

} // namespace

/// All that its log does not rule out, and those of whom other members tell: a node that lags
/// behind must listen to a leader that joined meanwhile, or was to leave and has not left.
std::vector<VotingMember> Replica::others() const {
    std::vector<VotingMember> possible = engine_->possible_members();
    if (possible.empty()) {
        possible = assumed_;
    }
    // A member that lost its disk is not there any more once its successor is named, unless it has
    // returned with that disk. Then the successor is not there.
    const std::vector<VotingMember>& newest = engine_->members();
    std::vector<VotingMember> others;
    std::ranges::copy_if(possible, std::back_inserter(others), [&](const VotingMember& member) {
        const bool is_left =
            std::ranges::find(newest, member.id, &VotingMember::id) == newest.end();
        return std::ranges::none_of(newest, [&](const VotingMember& one) {
            return node_of(one.id) == node_of(member.id) && one.id != member.id &&
                   (is_left || returned_.contains(one.id) ||
                    (!one.votes && !returned_.contains(member.id)));
        });
    });
    for (const auto& [member, index] : told_) {
        if (std::ranges::find(possible, member.id, &VotingMember::id) == possible.end()) {
            others.push_back(member);
        }
    }
    std::erase_if(others,
                  [this](const VotingMember& one) { return node_of(one.id) == options_.node; });
    for (VotingMember& other : others) {
        use_listed_address(other);
    }
    return others;
}

/// The settings say where the members are; those that they do not list have told it themselves.
void Replica::use_listed_address(VotingMember& member) const {
    const auto listed = std::ranges::find_if(options_.list, [&member](const auto& one) {
        return node_of(one.id) == node_of(member.id);
    });
    if (listed != options_.list.end()) {
        member.address = listed->address;
    }
}

bool Replica::is_told_of(Peer member) const {
    return std::ranges::any_of(told_,
                               [member](const Told& told) { return told.member.id == member; });
}

/// Up to this entry the own log says who the members are. An only voter with an old disk may have
/// written other entries where its group has grown, and must meet that group to notice it.
Index Replica::members_known_through() const {
    return is_only_voter(self(), engine_->members())
               ? std::min(engine_->configuration_index(), engine_->applied_index())
               : engine_->applied_index();
}

void Replica::hear_members(const KnownMembers& known_members) {
    const bool concerns_this_node =
        founding_ || std::ranges::find(known_members.members, self(), &VotingMember::id) !=
                         known_members.members.end();
    if (!concerns_this_node || known_members.index <= members_known_through()) {
        return;
    }
    for (const VotingMember& member : known_members.members) {
        const auto known = std::ranges::find_if(
            told_, [&member](const Told& told) { return told.member.id == member.id; });
        if (known == told_.end()) {
            told_.push_back({member, known_members.index});
        } else if (known->index <= known_members.index) {
            *known = {member, known_members.index};
        }
    }
    engine_->told_of(known_members.members);
    follow_configuration();
}

void Replica::follow_configuration() {
    std::erase_if(told_, [through = members_known_through()](const Told& told) {
        return told.index <= through;
    });
    if (std::vector<VotingMember> known = others(); known != others_) {
        others_ = std::move(known);
        peers_.set_others(others_);
    }
    KnownMembers known_members{engine_->configuration_index(), engine_->possible_members()};
    std::vector<VotingMember> committed = engine_->committed_members();
    for (const VotingMember& before : committed_) {
        if (membership_ &&
            std::ranges::find(committed, before.id, &VotingMember::id) == committed.end()) {
            membership_->left(before.id);
        }
    }
    if (known_members != known_members_ || committed != committed_) {
        known_members_ = std::move(known_members);
        committed_ = std::move(committed);
        peers_.introduce(introduction());
    }
}

/// What the next configuration changes that no operator has asked for.
std::optional<std::pair<core::NodeId, MemberChange>>
Replica::unasked_change(const std::vector<VotingMember>& next) const {
    const std::vector<VotingMember>& members = engine_->members();
    const auto has_name = [](const std::vector<VotingMember>& in, NodeName node) {
        return std::ranges::any_of(
            in, [node](const VotingMember& one) { return node_of(one.id) == node; });
    };
    if (next.size() > members.size()) { // newcomers stand at its end
        const NodeName node = node_of(next.back().id);
        return membership_->is_wanted(node)
                   ? std::nullopt
                   : std::optional{std::pair{core::NodeId{node}, has_name(members, node)
                                                                     ? MemberChange::replaced
                                                                     : MemberChange::joined}};
    }
    for (const VotingMember& member : members) {
        const NodeName node = node_of(member.id);
        if (has_name(next, node)) {
            continue;
        }
        if (peers_.health(member.id).leaves) {
            return std::pair{core::NodeId{node}, MemberChange::left};
        }
        if (membership_->is_surplus(node) && !membership_->is_unwanted(node)) {
            return std::pair{core::NodeId{node}, MemberChange::vanished};
        }
    }
    return std::nullopt;
}

/// Members that stop for good, this node included. They go on asking, so a refusal is not the end.
/// An accepted request is checked again too, because a member may be found missing later.
void Replica::tend_leavers() {
    std::string refusal;
    for (const VotingMember& member : engine_->members()) {
        const NodeName node = node_of(member.id);
        if (peers_.health(member.id).leaves) {
            if (const auto begun = membership_->remove(node, engine_->members(), time()); !begun) {
                refusal = begun.error();
            }
        }
    }
    if (refusal != leaver_said_) {
        leaver_said_ = std::move(refusal);
        if (!leaver_said_.empty()) {
            spdlog::warn("decision log: a node that leaves has to wait: {}", leaver_said_);
        }
    }
    // An heir that leaves too would hand back, so this leader removes that one first.
    const auto heir = leaves_ && !hand_over_ ? choose_heir(std::nullopt) : std::nullopt;
    if (heir && !peers_.health(*heir).leaves) {
        transfer_leadership(core::NodeId{node_of(*heir)});
    }
}

/// A member that knows more of the group than this log does not name this one any more. It may know
/// less, too.
void Replica::hear_departure(const Introduction& other) {
    if (!engine_started_ || other.standing != Standing::member) {
        return;
    }
    const auto names_this = [this](const std::vector<VotingMember>& members) {
        return std::ranges::find(members, self(), &VotingMember::id) != members.end();
    };
    const Index own = engine_->configuration_index();
    // A log that does not name its node has yet to learn of it, unless the node was there from the
    // beginning.
    const bool knows_more = names_this(engine_->members())
                                ? other.known_members.index > own
                                : self() == options_.node && other.known_members.index >= own;
    if (knows_more && !other.known_members.members.empty() &&
        !names_this(other.known_members.members)) {
        is_let_go_ = true;
        follow_other_groups();
    }
}

/// Only an answer shows which member runs at a node's address, and only an answer names members.
void Replica::hear_return(const Introduction& other) {
    const NodeName node = node_of(other.id);
    std::erase_if(returned_, [&](Peer member) {
        return node_of(member) == node &&
               (member != other.id || other.standing != Standing::member);
    });
    const bool has_successor = std::ranges::any_of(engine_->members(), [&](const auto& one) {
        return node_of(one.id) == node && one.id != other.id && !one.votes;
    });
    if (has_successor && !other.known_members.members.empty()) {
        returned_.insert(other.id);
    }
}

void Replica::expect(std::set<NodeName> nodes) {
    if (founding_ && nodes != expected_) {
        expected_ = nodes;
        expected_since_ = time();
        founding_->choose(expected_);
        peers_.introduce(introduction());
    }
    if (membership_) {
        membership_->expect(std::move(nodes));
    }
}

void Replica::tend_members() {
    if (time() - tended_at_ < tend_interval) {
        return;
    }
    tended_at_ = time();
    watch_histories();
    ask_neighbours();
    if (engine_->role() == Role::leader) {
        tend_leavers();
        auto members = membership_->next(engine_->members(), engine_->configuration_index(),
                                         engine_->peers(), engine_->commit_index(), time());
        if (members) {
            const auto unasked = unasked_change(*members);
            auto changed = engine_->change_members(time(), std::move(*members));
            if (changed) {
                fulfil(std::move(*changed));
                if (unasked) {
                    machine_.member_changed(unasked->first, unasked->second);
                }
                for (const VotingMember& member : engine_->members()) {
                    spdlog::info("decision log: member {}{}", node_of(member.id),
                                 member.votes ? "" : " (learns the log)");
                }
            }
        }
    }
    follow_configuration();
}

std::expected<void, std::string> Replica::add_member(NodeName node) {
    if (!membership_ || engine_->role() != Role::leader) {
        return std::unexpected("this node does not lead a cluster that could add members");
    }
    return membership_->admit(node, engine_->members(), time());
}

std::expected<void, std::string> Replica::hand_over_to_be_removed() {
    if (engine_->role() != Role::leader || hand_over_) {
        return {};
    }
    const auto allowed = membership_->remove(node_of(self()), engine_->members(), time());
    if (allowed && !choose_heir(std::nullopt)) {
        return std::unexpected("the leader must hand over first, and no other voter answers");
    }
    if (allowed) {
        transfer_leadership(std::nullopt);
    }
    return allowed;
}

std::expected<void, std::string> Replica::remove_member(NodeName node) {
    if (membership_ && node == node_of(self())) {
        return hand_over_to_be_removed();
    }
    if (!membership_ || engine_->role() != Role::leader) {
        return std::unexpected("this node does not lead a cluster of several members");
    }
    return membership_->remove(node, engine_->members(), time());
}

std::optional<core::NodeId> Replica::member_below(core::Level level) const {
    for (const VotingMember& other : others_) {
        const PeerHealth health = peers_.health(other.id);
        const bool matters = engine_->role() == Role::leader || engine_->leader() == other.id;
        if (matters && (health.connected ? health.level : core::first_level) < level) {
            return core::NodeId{node_of(other.id)};
        }
    }
    return std::nullopt;
}

std::vector<core::NodeId> Replica::newcomers() const {
    std::vector<core::NodeId> nodes;
    if (membership_) {
        for (const Newcomer& newcomer : membership_->newcomers(time())) {
            // A founder's last introduction as a newcomer may arrive after the group has begun.
            const KnownPeers disks = disk_.known_peers();
            const auto disk = disks.find(newcomer.node);
            const bool is_founder =
                disk != disks.end() && admitted_id(newcomer.node, disk->second) == newcomer.member;
            if (!is_founder &&
                !std::ranges::contains(engine_->members(), newcomer.member, &VotingMember::id)) {
                nodes.emplace_back(newcomer.node);
            }
        }
    }
    return nodes;
}

} // namespace concordat::log
