#pragma once

// concordatd --restore and --set-aside. One node of a group restores, and the others set their logs
// aside. Both commands verify before they change the directory, delete no log, and can be repeated.
// Both refuse if the directory may hold decisions that the restored state lacks.
//
// --restore first asks the APIs of other nodes whether a group still runs there. It has no token. A
// node that wants one shows only its health, and is taken for a node of the group in question.
//
// Call finish_swap() first (log_swap.hpp). Results and errors: sentences.

#include "coordinator/app/configuration.hpp"
#include "coordinator/log/saved_state.hpp"

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

namespace concordat::app {

struct RestoreOrder {
    std::filesystem::path source;       ///< a backup, a folder of backups, or a data directory
    bool replaces = false;              ///< the node's log may be set aside
    bool forces = false;                ///< also if it may hold more, or the source is old
    bool accepts_age = false;           ///< the source may be old, or ahead of the clock
    std::optional<std::string> point{}; ///< the source must be this restore point's state
};

/// Refuses while a node of node.members has a leader. Silent nodes delay it by a few seconds.
[[nodiscard]] log::SavedOrNot restore_node(const Configuration& configuration,
                                           const RestoreOrder& order);

/// Leaves an empty directory. `restored`: the state that restore_node() has named, or "any".
[[nodiscard]] log::SavedOrNot set_node_aside(const Configuration& configuration,
                                             std::string_view restored);

} // namespace concordat::app
