#pragma once

// What the times in a backup say about restoring it now.

#include "coordinator/core/replicated_state.hpp"

#include <string>

namespace concordat::log {

/// A line for the operator if the backup is too old, or this machine's clock is behind it.
/// Otherwise empty. It is no refusal, because an idle group's fresh backup looks old too.
[[nodiscard]] std::string warning_about_age(const core::SnapshotContent& backup,
                                            core::WallTime now);

} // namespace concordat::log
