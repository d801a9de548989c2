#pragma once

// Describes a node and its group for the API. Pure functions.

#include "coordinator/api/gateway.hpp"
#include "coordinator/app/configuration.hpp"
#include "coordinator/log/decision_log.hpp"

#include <string_view>

namespace concordat::app {

[[nodiscard]] std::string_view name_of(log::Role role);
[[nodiscard]] api::ClusterView view_of(const Configuration& configuration,
                                       const log::Status& status,
                                       const core::ReplicatedState& state, bool serving);

} // namespace concordat::app
