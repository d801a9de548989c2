#pragma once

// What an operator must do on Kubernetes to bring back a group that stands still.
//
// Threading: pure functions.

#include "coordinator/kubernetes/stateful_set.hpp"
#include "coordinator/log/decision_log.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace concordat::app {

/// Why the release's record lets no empty node bootstrap a cluster. Both are empty if it does.
struct ClusterRecord {
    std::string cluster_id;
    std::string trouble; ///< The record cannot be read.
};

/// What a node knows of its StatefulSet.
struct KnownPods {
    std::string_view name; ///< without the namespace; pod N is NAME-N, and its claim data-NAME-N
    std::optional<kubernetes::StatefulSet> set; ///< empty while the API server does not answer
    std::string_view space{};                   ///< the namespace
    ClusterRecord record{};
};

/// A sentence for /readyz and `cluster status`; empty if there is nothing to do. A node with advice
/// is not ready.
[[nodiscard]] std::string advice_for(const log::Status& status, const KnownPods& pods);

} // namespace concordat::app
