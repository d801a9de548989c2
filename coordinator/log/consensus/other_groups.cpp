#include "coordinator/log/consensus/other_groups.hpp"

#include <algorithm>

namespace concordat::log {
namespace {

/// Known strangers are asked every second.
constexpr Milliseconds stranger_is_gone_after = 5'000;
/// More than any group has nodes.
constexpr std::size_t most_strangers = 64;

bool is_founder(Peer member) {
    return member == node_of(member);
}

bool names(const Introduction& who, Peer whom) {
    const std::vector<VotingMember>& members = who.known_members.members;
    return std::ranges::find(members, whom, &VotingMember::id) != members.end();
}

} // namespace

bool are_of_one_group(const Introduction& one, const Introduction& other) {
    // The id of a later member contains its disk. Founders have the same ids in all groups.
    if ((!is_founder(one.id) && names(other, one.id)) ||
        (!is_founder(other.id) && names(one, other.id))) {
        return true;
    }
    bool have_met_one_disk = false;
    for (const Founder& met : one.founders) {
        const auto same = std::ranges::find(other.founders, met.id, &Founder::id);
        if (same == other.founders.end() || met.incarnation == 0 || same->incarnation == 0) {
            continue;
        }
        if (met.incarnation != same->incarnation) {
            return false;
        }
        have_met_one_disk = true;
    }
    return have_met_one_disk || names(one, other.id) || names(other, one.id);
}

void OtherGroups::hear(const Introduction& stranger, Index last_index, Milliseconds now,
                       bool is_alone) {
    expire(now);
    const NodeName node = node_of(stranger.id);
    if (strangers_.size() < most_strangers || strangers_.contains(node)) {
        const Index index = stranger.known_members.index;
        // Every index is later than the empty log of a learner, also those of its own group.
        strangers_[node] = {stranger.id, stranger.known_members, now,
                            last_index > 0 && index >= beyond_the_past && index > last_index,
                            !is_alone && std::ranges::count_if(stranger.known_members.members,
                                                               &VotingMember::votes) == 1};
        find_rivals();
    }
}

void OtherGroups::forget(NodeName node) {
    if (strangers_.erase(node) > 0) {
        find_rivals();
    }
}

void OtherGroups::expire(Milliseconds now) {
    std::erase_if(strangers_, [&](const auto& one) {
        return now >= one.second.heard_at + stranger_is_gone_after &&
               !std::ranges::binary_search(rivals_, one.first);
    });
}

/// Only nodes with the same configuration count together. Former members of this node's own group
/// are never such a majority: one of them would have the configuration that followed.
bool OtherGroups::has_majority(const KnownMembers& group) const {
    const auto is_there = [&](const VotingMember& member) {
        const auto found = strangers_.find(node_of(member.id));
        return member.votes && found != strangers_.end() && found->second.id == member.id &&
               found->second.group.index == group.index;
    };
    return std::ranges::count_if(group.members, is_there) >
           std::ranges::count_if(group.members, &VotingMember::votes) / 2;
}

void OtherGroups::find_rivals() {
    rivals_.clear();
    for (const auto& [node, stranger] : strangers_) {
        if (stranger.is_restored_later || (!stranger.is_ignored && has_majority(stranger.group))) {
            rivals_.push_back(node);
        }
    }
}

std::vector<NodeName> OtherGroups::strangers() const {
    std::vector<NodeName> nodes;
    nodes.reserve(strangers_.size());
    for (const auto& [node, stranger] : strangers_) {
        nodes.push_back(node);
    }
    return nodes;
}

std::vector<VotingMember> OtherGroups::named() const {
    std::vector<VotingMember> members;
    for (const auto& [node, stranger] : strangers_) {
        members.insert(members.end(), stranger.group.members.begin(), stranger.group.members.end());
    }
    return members;
}

} // namespace concordat::log
