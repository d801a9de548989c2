#pragma once

// What every node knows about participants, and about what operators did: a function of the log's
// commands alone.

#include "coordinator/core/applied.hpp"
#include "coordinator/core/commands.hpp"
#include "coordinator/core/loss_table.hpp"

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <utility>

namespace concordat::core {

struct SnapshotContent;

class RegistryTable {
public:
    explicit RegistryTable(std::size_t audit_entries) : audit_entries_(audit_entries) {}

    Applied take(LogIndex index, PutParticipant&& participant);
    Applied take(LogIndex index, const RemoveParticipant& participant);
    Applied take(LogIndex index, OperatorAction&& action);
    Applied take(LogIndex index, NoteLosses&& note);
    Applied take(LogIndex index, RestorePoint&& point);
    Applied take(LogIndex index, GroupList&& list);

    void capture(SnapshotContent& content) const;
    void restore(const SnapshotContent& content);

    [[nodiscard]] const std::map<ParticipantName, SharedDefinition>& participants() const noexcept {
        return participants_;
    }
    [[nodiscard]] const std::deque<std::pair<LogIndex, OperatorAction>>& audit() const noexcept {
        return audit_;
    }
    [[nodiscard]] const LossTable& losses() const noexcept { return losses_; }
    [[nodiscard]] const std::optional<RestorePoint>& restore_point() const noexcept {
        return restore_point_;
    }
    /// Null: the group is alone.
    [[nodiscard]] const std::shared_ptr<const GroupList>& groups() const noexcept {
        return groups_;
    }

private:
    std::size_t audit_entries_;
    std::map<ParticipantName, SharedDefinition> participants_;
    std::deque<std::pair<LogIndex, OperatorAction>> audit_; ///< oldest first
    std::size_t refusals_ = 0;                              ///< in the audit trail
    LossTable losses_;
    std::optional<RestorePoint> restore_point_;
    std::shared_ptr<const GroupList> groups_;
};

} // namespace concordat::core
