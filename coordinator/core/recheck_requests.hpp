#pragma once

// The request for a participant's lost commits (transactions/rechecks/rechecks.hpp), and its reply.

#include "coordinator/core/commands.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace concordat::core {

struct LostCommit {
    ParticipantName participant;
    CommittedBranch commit;
};

struct RecheckRequest {
    enum class Action : std::uint8_t { start, read, clear, repair };
    ParticipantName participant;
    Action action = Action::read;
    std::string who{};
    std::string why{};
    std::optional<Xid> xid{};             ///< repair; nothing: all that are listed
    std::optional<BranchNumber> branch{}; ///< repair; nothing: all of the xid
};

/// How far back a recheck would reach now.
struct RecheckWindow {
    WallTime since{};
    bool is_short = false; ///< records of commits are forgotten that are younger than a day
};

struct RecheckReply {
    ParticipantName participant;
    /// The recheck covers the transactions that began later. Nothing: there is no recheck.
    std::optional<WallTime> complete_since{};
    std::size_t checked = 0;
    std::size_t remaining = 0;
    std::string last_error{};
    std::size_t lost_count = 0;
    std::vector<CommittedBranch> lost{}; ///< oldest first; a long list is cut
    bool reaches_back = false;           ///< see RecheckResult
    std::size_t repaired_count = 0;      ///< rechecks leave these out
};

} // namespace concordat::core
