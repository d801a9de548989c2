#pragma once

// concordatd --restore. It first asks the APIs of other nodes whether a group still runs there.
//
// The command has no token. A node that wants one shows only its health, and is taken for a node
// of the group in question.

#include "coordinator/app/configuration.hpp"
#include "coordinator/log/saved_state.hpp"

#include <filesystem>

namespace concordat::app {

/// Refuses while a node of node.members has a leader. Silent nodes delay it by a few seconds.
[[nodiscard]] log::SavedOrNot restore_node(const Configuration& configuration,
                                           const std::filesystem::path& file);

} // namespace concordat::app
