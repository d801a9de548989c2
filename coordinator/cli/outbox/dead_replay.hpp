#pragma once

// Replays many dead rows, in the order that they had in the outbox.
//
// The rows are listed first, so one that dies again is not replayed twice. Each batch is one
// transaction. Errors: the first ends the run, and another run continues with the remaining rows.

#include "coordinator/cli/session.hpp"

#include <optional>
#include <string>

namespace concordat::cli {

/// `topic`: only its rows. `by` and `reason` go into the relay's log.
[[nodiscard]] ExitCode replay_all_dead(Session& relays, const std::optional<std::string>& topic,
                                       const std::string& by, const std::string& reason);

} // namespace concordat::cli
