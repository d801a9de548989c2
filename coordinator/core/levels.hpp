#pragma once

// A feature level says how much of the replicated state a version understands. During an upgrade a
// cluster runs two versions, and the older one would drop what it does not know. So
//   - a leader takes no request above the state's level until every member understands that level;
//   - each entry and snapshot has a level in its frame, and a node refuses those above its own.
//
// A node reads all levels, but leads only at base_level or above. If the state has a lower one, the
// leader raises it with its first entry, which every version that can be a peer understands.
// A later level rises with its first use. Until then the nodes can be downgraded.

#include "coordinator/core/client_requests.hpp"
#include "coordinator/core/commands.hpp"

namespace concordat::core {

/// A stored state below this level has never had locks.
inline constexpr Level lock_level = 3;
/// All that 0.10.0 adds: the secrets that the cluster draws for its participants, their metadata
/// keys, results of branches, and the expiry of finished transactions.
inline constexpr Level level_of_0_10 = 7;
inline constexpr Level newest_level = level_of_0_10;

/// The highest level that this program understands.
[[nodiscard]] Level known_level() noexcept;
/// What a node must understand to apply the command as this one does.
[[nodiscard]] Level level_of(const Command& command) noexcept;
/// The highest level of the commands that the request leads to.
[[nodiscard]] Level level_of(const ClientRequest& request) noexcept;

} // namespace concordat::core
