#pragma once

// What the times in a backup say about restoring it now.

#include "coordinator/core/replicated_state.hpp"

#include <string>

namespace concordat::log {

/// Sentences for the operator if the backup is too old, or this machine's clock is behind it.
/// Otherwise empty. An idle group's fresh backup looks old too.
[[nodiscard]] std::string objection_to_age(const core::SnapshotContent& backup, core::WallTime now);

} // namespace concordat::log
