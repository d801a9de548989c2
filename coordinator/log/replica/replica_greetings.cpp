// What members say of their logs when they connect: disks that went back, and what they have lost.

#include "coordinator/log/replica/replica.hpp"

#include <fmt/core.h>
#include <spdlog/spdlog.h>

#include <algorithm>

namespace concordat::log {

LogStanding Replica::standing() const {
    if (engine_started_) {
        return engine_->standing();
    }
    LogStanding standing{recovered_.hard_state.term, {}, 0};
    if (recovered_.snapshot) {
        const SnapshotMetadata& snapshot = recovered_.snapshot->metadata;
        standing.committed = {snapshot.term, snapshot.index};
        standing.durable = snapshot.index;
        standing.last = standing.committed;
    }
    for (const Entry& entry : recovered_.entries) {
        standing.durable = entry.index;
        standing.last = {entry.term, entry.index};
        if (entry.index > standing.committed.index && entry.index <= recovered_.committed) {
            standing.committed = {entry.term, entry.index};
        }
    }
    return standing;
}

void Replica::greeted(Peer peer, const LogStanding& other, const KnownMembers& known_members) {
    if (founding_) {
        return;
    }
    if (!engine_started_) {
        start_engine();
    }
    other_groups_.forget(node_of(peer));
    follow_other_groups();
    hear_members(known_members);
    const Index confirmed = std::max(engine_->went_back(peer, other).value_or(0), confirmed_[peer]);
    if (other.durable && *other.durable < confirmed && set_back_[peer] < confirmed) {
        set_back_[peer] = confirmed;
        spdlog::error("decision log: node {} came back with an older disk: it had confirmed entry "
                      "{}, and ends at {}. It does not count until it has caught up",
                      node_of(peer), confirmed, *other.durable);
    }
    if (!engine_->has_lost(other)) {
        knows_more_.erase(peer);
    } else if (knows_more_.insert_or_assign(peer, other.committed.index).second) {
        spdlog::error("decision log: node {} {}", node_of(peer), trouble_with(peer));
    }
    LogStanding believed = other;
    if (is_only_voter(peer, known_members.members) &&
        known_members.index < engine_->configuration_index() &&
        other.committed.index > standing().committed.index) {
        // It has missed that the group has grown. No election waits for what it has decided alone.
        believed.committed = {};
        believed.last = {};
    }
    fulfil(engine_->greeted(time(), peer, believed));
}

std::string Replica::trouble_with(Peer peer) const {
    if (const auto lost = knows_more_.find(peer); lost != knows_more_.end()) {
        return fmt::format("knows entry {} to be committed, which the cluster has lost: a disk was "
                           "replaced by an older copy",
                           lost->second);
    }
    return set_back_.contains(peer) && engine_->role() == Role::leader
               ? "came back with an older disk, and catches up"
               : "";
}

void Replica::watch_histories() {
    for (const VotingMember& other : others_) {
        if (!peers_.health(other.id).connected) {
            engine_->disconnected(time(), other.id);
        }
    }
    for (const auto& [peer, index] : engine_->peers()) {
        Index& confirmed = confirmed_[peer];
        confirmed = std::max(confirmed, std::min(index, engine_->commit_index()));
        if (const auto back = set_back_.find(peer);
            back != set_back_.end() && index >= back->second) {
            set_back_.erase(back);
            spdlog::info("decision log: node {} has caught up", node_of(peer));
        }
    }
    if (engine_->lost_history() != lost_said_) {
        lost_said_ = engine_->lost_history();
        if (lost_said_) {
            spdlog::error("decision log: {}", absence());
        }
    }
}

} // namespace concordat::log
