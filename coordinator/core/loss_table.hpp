#pragma once

// The commits that participants have lost, those that operators have repaired, and each
// participant's last recheck. It is a function of NoteLosses commands alone.

#include "coordinator/core/commands.hpp"

#include <cstddef>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace concordat::core {

/// So many branches fit into one NoteLosses.
inline constexpr std::size_t branches_per_note = 500;

class LossTable {
public:
    /// All runs of a step have one name, and so have all runs of its undo.
    using BranchName = std::pair<Xid, BranchNumber>;
    using Branches = std::map<BranchName, CommittedBranch>;
    struct Losses {
        std::optional<RecheckResult> recheck;
        Branches lost;
        Branches repaired;
    };
    [[nodiscard]] static BranchName name_of(const Xid& xid, BranchNumber branch);

    /// Branches beyond the limits are left out.
    void take(NoteLosses&& note);
    /// Commands that add all that the table has.
    [[nodiscard]] std::vector<NoteLosses> capture() const;
    void restore(const std::vector<NoteLosses>& notes);

    [[nodiscard]] const std::map<ParticipantName, Losses>& all() const noexcept { return all_; }
    /// Empty if nothing is known.
    [[nodiscard]] const Losses& of(const ParticipantName& participant) const;
    [[nodiscard]] bool has_room_for_loss(const ParticipantName& participant) const;
    /// `begun_at` tells the repaired transaction from a later use of its xid.
    [[nodiscard]] bool is_repaired(const ParticipantName& participant, const Xid& xid,
                                   WallTime begun_at, BranchNumber branch) const;
    [[nodiscard]] bool is_repaired(const ParticipantName& participant, const Begin& begin,
                                   BranchNumber branch) const {
        return is_repaired(participant, begin.xid, begin.created_at, branch);
    }

private:
    std::map<ParticipantName, Losses> all_;
    std::size_t lost_ = 0; ///< of all participants
    std::size_t repaired_ = 0;
};

} // namespace concordat::core
