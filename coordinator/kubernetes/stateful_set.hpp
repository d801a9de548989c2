#pragma once

// What a StatefulSet says of its pods, and what follows from it for a node.
//
// Why it is the only truth: whoever changes the number of pods (Helm, a rollback, kubectl scale,
// Argo CD) changes it there, and pods are made and ended by it alone.
//
// Threading: pure functions. Source: Kubernetes API, apps/v1 StatefulSet.

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::kubernetes {

struct StatefulSet {
    std::uint64_t first = 0;    ///< ordinal
    std::uint64_t replicas = 1; ///< pods that there shall be
    bool is_being_deleted = false;
    /// The ConfigMap that remembers the cluster outside the volumes, or empty. An annotation names
    /// it, because nodes of 0.9.0 would refuse a setting.
    std::string record{};
    bool operator==(const StatefulSet&) const = default;
};

/// Of an answer of the API server. The error is a sentence.
[[nodiscard]] std::expected<StatefulSet, std::string> read_stateful_set(std::string_view text);

/// The annotation of that ConfigMap. The chart never sets it, so no upgrade or rollback resets it.
inline constexpr std::string_view cluster_id_annotation = "concordat/cluster-id";

/// Returns that annotation from an answer of the API server, or an empty text if it is not set.
[[nodiscard]] std::expected<std::string, std::string> read_cluster_id(std::string_view text);

/// The ordinals of the pods that there shall be, in order.
[[nodiscard]] std::vector<std::uint64_t> ordinals_of(const StatefulSet& set);

/// Whether a pod that is asked to stop has no successor. When all pods stop, the group only pauses.
[[nodiscard]] bool stops_for_good(const StatefulSet& set, std::uint64_t ordinal) noexcept;

} // namespace concordat::kubernetes
