#pragma once

// What a branch must fulfil, whether it begins with its transaction or joins it later.

#include "coordinator/core/coordinator_options.hpp"
#include "coordinator/core/registry.hpp"

#include <optional>

namespace concordat::core {

[[nodiscard]] std::optional<Rejected>
check_branch(const Registry& registry, const CoordinatorOptions& options, const BranchSpec& branch);

} // namespace concordat::core
