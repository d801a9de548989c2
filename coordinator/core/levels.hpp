#pragma once

// How much of the replicated state a version understands. During an upgrade a group runs several
// versions, and what an older node would overlook it would drop from its state, and go on. So
//   - a leader takes nothing of a higher level than the state's until every member understands it;
//   - entries and snapshots carry the level of what they hold: older nodes refuse those above
//   theirs.
//
// Until a level is used for the first time, all nodes can go back to the version before. Levels up
// to 5 rise with their first use. Every transaction uses level 6, so an operator raises it.
//
// A release that stores something new has one level for all of it. What a command needs stands in
// its declaration (command_declarations.hpp).

#include "coordinator/core/client_requests.hpp"
#include "coordinator/core/commands.hpp"

#include <algorithm>
#include <string>
#include <vector>

namespace concordat::core {

// Versions 0.1.0 and 0.2.0 have first_level. 0.3.0 has two:
inline constexpr Level saga_level = 2;
inline constexpr Level lock_level = 3; ///< sessions and locks
/// All that 0.4.0 adds: locks with slots or a slash in their names, claims under those of other
/// sessions, new metadata of a session, what is done once, plain services, delays of steps, and
/// metadata in headers.
inline constexpr Level level_of_0_4 = 4;
/// All that 0.5.0 adds: registrations of plain services with its new members, where to poll, the
/// id of a group, joined transactions, and paused participants.
inline constexpr Level level_of_0_5 = 5;
/// All that 0.6.0 adds: stamps, resolutions, the services that a restored group waits for, lost
/// commits, restore points, callers of transactions, refusals in the audit trail, and the list of
/// groups.
inline constexpr Level level_of_0_6 = 6;
inline constexpr Level newest_level = level_of_0_6;

/// Of a lock that is asked for, an owner, or the claim that another one is under. Nodes before
/// 0.4.0 refuse requests with a slash in a name, also for locks that are held.
[[nodiscard]] inline Level level_of_name(const std::string& name) noexcept {
    return name.contains('/') ? level_of_0_4 : lock_level;
}
[[nodiscard]] inline Level level_of_locks(const std::vector<LockWish>& locks) noexcept {
    Level level = lock_level;
    for (const LockWish& lock : locks) {
        level = std::max(level, lock.slots > 0 ? level_of_0_4 : level_of_name(lock.name));
    }
    return level;
}

[[nodiscard]] inline Level level_of_branch(const BranchSpec& branch) noexcept {
    const Step* step = branch.step.get();
    if (step != nullptr && step->joined) {
        return level_of_0_5;
    }
    const bool is_new = step != nullptr && (step->is_plain() || step->has_plain_undo() ||
                                            step->delay != Duration::zero());
    return is_new ? level_of_0_4 : first_level;
}
/// For a Begin or a BeginRequest.
template <class Transaction>
[[nodiscard]] Level level_of_begin(const Transaction& begin) noexcept {
    if (begin.protocol != Protocol::saga) {
        return first_level;
    }
    Level level = begin.joined ? level_of_0_5 : saga_level;
    for (const BranchSpec& step : begin.branches) {
        level = std::max(level, level_of_branch(step));
    }
    return level;
}
[[nodiscard]] inline Level level_of_participant(const ParticipantDefinition& definition) noexcept {
    if (definition.renews || definition.awaited || definition.database != DatabaseId{}) {
        return level_of_0_6;
    }
    if (definition.paused) {
        return level_of_0_5;
    }
    if (definition.plain) {
        return std::max(level_of_0_4, definition.plain->level);
    }
    return definition.metadata_headers.empty() ? first_level : level_of_0_4;
}

/// Of this program.
[[nodiscard]] Level known_level() noexcept;
/// What a node must understand to apply the command as this one does.
[[nodiscard]] Level level_of(const Command& command) noexcept;
/// The same, of the commands that the request leads to.
[[nodiscard]] Level level_of(const ClientRequest& request) noexcept;

} // namespace concordat::core
