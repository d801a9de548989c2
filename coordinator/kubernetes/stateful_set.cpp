#include "coordinator/kubernetes/stateful_set.hpp"

#include <nlohmann/json.hpp>

#include <limits>

namespace concordat::kubernetes {
namespace {

using nlohmann::json;

/// Kubernetes has 32 bits for both numbers.
constexpr std::uint64_t largest_number = std::numeric_limits<std::int32_t>::max();
/// More than any group has: what asks for more is no group.
constexpr std::uint64_t most_pods = 1'000;

std::string annotation_of(const json& metadata, std::string_view name) {
    return metadata.value("annotations", json::object()).value(name, "");
}

} // namespace

std::expected<std::string, std::string> read_cluster_id(std::string_view text) {
    try {
        return annotation_of(json::parse(text).at("metadata"), cluster_id_annotation);
    } catch (const json::exception&) {
        return std::unexpected("the answer is no ConfigMap");
    }
}

std::expected<StatefulSet, std::string> read_stateful_set(std::string_view text) {
    try {
        const json document = json::parse(text);
        const json& spec = document.at("spec");
        const json metadata = document.value("metadata", json::object());
        StatefulSet set;
        set.first = spec.value("ordinals", json::object()).value("start", set.first);
        set.replicas = spec.value("replicas", set.replicas);
        set.is_being_deleted = metadata.contains("deletionTimestamp");
        set.record = annotation_of(metadata, "concordat/cluster-record");
        if (set.first > largest_number || set.replicas > most_pods) {
            return std::unexpected("the StatefulSet's ordinals or replicas are out of range");
        }
        return set;
    } catch (const json::exception& error) {
        return std::unexpected(std::string("the answer is no StatefulSet: ") + error.what());
    }
}

std::vector<std::uint64_t> ordinals_of(const StatefulSet& set) {
    std::vector<std::uint64_t> ordinals;
    ordinals.reserve(set.replicas);
    for (std::uint64_t i = 0; i < set.replicas; ++i) {
        ordinals.push_back(set.first + i);
    }
    return ordinals;
}

bool stops_for_good(const StatefulSet& set, std::uint64_t ordinal) noexcept {
    const bool is_wanted = ordinal >= set.first && ordinal - set.first < set.replicas;
    return !set.is_being_deleted && set.replicas > 0 && !is_wanted;
}

} // namespace concordat::kubernetes
