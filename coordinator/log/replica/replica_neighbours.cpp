// The nodes of the settings that are no connected members: a member asks them who they are, and
// stands aside when they are another group of its name.

#include "coordinator/log/replica/replica.hpp"

#include <fmt/ranges.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

namespace concordat::log {
namespace {

/// Several times before its first election, because a question may be lost.
constexpr Milliseconds asks_at_start = 200;
constexpr Milliseconds asks_in_trouble = 1'000;
/// Name servers may deny new names for so long after a start.
constexpr Milliseconds names_settle_after = 30'000;
/// A node that starts asks by itself. This finds one that was cut off, or that has an older
/// version.
constexpr Milliseconds asks_otherwise = 5'000;

std::string text_of(const std::vector<NodeName>& nodes) {
    return fmt::format("node{} {}", nodes.size() == 1 ? "" : "s", fmt::join(nodes, ", "));
}

} // namespace

void Replica::ask_neighbours() {
    other_groups_.expire(time());
    Milliseconds interval = asks_otherwise;
    if (engine_->awaits_greetings() || is_called_by_unknown_) {
        interval = asks_at_start;
    } else if (!engine_->leader() || !other_groups_.strangers().empty() ||
               time() - started_at_ < names_settle_after) {
        interval = asks_in_trouble;
    }
    if (asked_at_ && time() - *asked_at_ < interval) {
        return;
    }
    asked_at_ = time();
    is_called_by_unknown_ = false;
    std::set<NodeName> seen{options_.node};
    for (const VotingMember& other : others_) {
        if (peers_.health(other.id).connected) {
            seen.insert(node_of(other.id));
        }
    }
    for (const auto& nodes :
         {options_.list, others_, other_groups_.named(), std::exchange(callers_, {})}) {
        for (const VotingMember& node : nodes) {
            if (seen.insert(node_of(node.id)).second) {
                peers_.ask(node);
            }
        }
    }
}

/// Only an answer names members: what a caller says of them is not passed on.
bool Replica::hear_neighbour(const Introduction& other) {
    const NodeName node = node_of(other.id);
    const std::vector<NodeName> strangers = other_groups_.strangers();
    const bool is_known_stranger = std::ranges::binary_search(strangers, node);
    Introduction own = introduction();
    own.known_members.members.insert(own.known_members.members.end(), others_.begin(),
                                     others_.end());
    if (other.standing != Standing::member || are_of_one_group(own, other)) {
        other_groups_.forget(node);
        follow_other_groups();
        return true;
    }
    const bool is_alone = is_only_voter(self(), engine_->members());
    if (other.known_members.members.empty() || !engine_started_) {
        is_called_by_unknown_ = is_called_by_unknown_ || !is_known_stranger;
        // The caller's group ignores a lone node, whose settings may not name that group.
        const auto caller = std::ranges::find(other.founders, other.id, &Founder::id);
        if (is_alone && caller != other.founders.end() && !caller->address.empty()) {
            callers_ = {{other.id, caller->address}};
        }
        return false;
    }
    if (!is_known_stranger) {
        spdlog::warn("decision log: node {} belongs to another group of this cluster's name", node);
    }
    // A log that ends before this node joined is also behind former members of its own group.
    const bool has_joined = std::ranges::count(engine_->members(), self(), &VotingMember::id) > 0;
    other_groups_.hear(other, has_joined ? engine_->last_index() : 0, time(), is_alone);
    follow_other_groups();
    return false;
}

void Replica::follow_other_groups() {
    if (rivals_said_ != other_groups_.rivals()) {
        rivals_said_ = other_groups_.rivals();
        if (!rivals_said_.empty()) {
            spdlog::error("decision log: {}", rivalry());
        }
    }
    if (engine_started_) {
        fulfil(engine_->stand_aside(time(), is_let_go_ || !other_groups_.rivals().empty()));
    }
}

std::string Replica::rivalry() const {
    if (other_groups_.rivals().empty()) {
        return {};
    }
    return fmt::format(
        "another cluster of the same name runs on {0}, so this node decides nothing. To keep that "
        "cluster, stop this node and run concordatd --set-aside any. To keep this node's cluster, "
        "do so with {0} and start them again; if they are gone for good, restart this node",
        text_of(other_groups_.rivals()));
}

} // namespace concordat::log
