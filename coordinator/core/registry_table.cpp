#include "coordinator/core/registry_table.hpp"

#include "coordinator/core/replicated_state.hpp"

#include <algorithm>

namespace concordat::core {
namespace {

/// The trail keeps so many times fewer refusals than other actions, in addition to these.
constexpr std::size_t share_of_refusals = 10;

bool is_refusal(const std::pair<LogIndex, OperatorAction>& entry) {
    return entry.second.action == refused_action;
}

} // namespace

Applied RegistryTable::take(LogIndex, PutParticipant&& participant) {
    participants_.insert_or_assign(
        std::move(participant.name),
        std::make_shared<const ParticipantDefinition>(std::move(participant.definition)));
    return {};
}

Applied RegistryTable::take(LogIndex, const RemoveParticipant& participant) {
    const bool was_known = participants_.erase(participant.name) > 0;
    return {was_known ? Applied::Effect::changed : Applied::Effect::no_effect, nullptr};
}

Applied RegistryTable::take(LogIndex index, OperatorAction&& action) {
    audit_.emplace_back(index, std::move(action));
    refusals_ += is_refusal(audit_.back()) ? 1U : 0U;
    for (; refusals_ > audit_entries_ / share_of_refusals; --refusals_) {
        audit_.erase(std::ranges::find_if(audit_, is_refusal));
    }
    while (audit_.size() - refusals_ > audit_entries_) {
        audit_.erase(std::ranges::find_if_not(audit_, is_refusal));
    }
    return {};
}

Applied RegistryTable::take(LogIndex, NoteLosses&& note) {
    losses_.take(std::move(note));
    return {};
}

Applied RegistryTable::take(LogIndex, RestorePoint&& point) {
    restore_point_ = std::move(point);
    return {};
}

Applied RegistryTable::take(LogIndex index, GroupList&& list) {
    const bool grows = !groups_ || groups_->groups.size() != list.groups.size();
    list.grew_at = grows ? index : groups_->grew_at;
    groups_ = std::make_shared<const GroupList>(std::move(list));
    return {};
}

void RegistryTable::capture(SnapshotContent& content) const {
    content.participants.clear();
    for (const auto& [name, definition] : participants_) {
        content.participants.emplace_back(name, *definition);
    }
    content.audit.assign(audit_.begin(), audit_.end());
    content.losses = losses_.capture();
    content.restore_point = restore_point_;
    content.groups = groups_;
}

void RegistryTable::restore(const SnapshotContent& content) {
    participants_.clear();
    for (const auto& [name, definition] : content.participants) {
        participants_.emplace(name, std::make_shared<const ParticipantDefinition>(definition));
    }
    audit_.assign(content.audit.begin(), content.audit.end());
    refusals_ = static_cast<std::size_t>(std::ranges::count_if(audit_, is_refusal));
    losses_.restore(content.losses);
    restore_point_ = content.restore_point;
    groups_ = content.groups;
}

} // namespace concordat::core
