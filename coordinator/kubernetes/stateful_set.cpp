#include "coordinator/kubernetes/stateful_set.hpp"

#include "participant-sdk/base/wire/json_reader.hpp"

#include <limits>
#include <optional>
#include <utility>

namespace concordat::kubernetes {
namespace {

/// Kubernetes has 32 bits for both numbers.
constexpr std::uint64_t largest_number = std::numeric_limits<std::int32_t>::max();
/// More than any group has: what asks for more is no group.
constexpr std::uint64_t most_pods = 1'000;

void read_spec(wire::JsonReader& reader, StatefulSet& set) {
    reader.lenient_object([&](std::string_view member) {
        if (member == "replicas") {
            set.replicas = reader.integer(0, most_pods).value_or(0);
        } else if (member == "ordinals") {
            reader.lenient_object([&](std::string_view part) {
                if (part == "start") {
                    set.first = reader.integer(0, largest_number).value_or(0);
                } else {
                    reader.raw();
                }
            });
        } else {
            reader.raw();
        }
    });
}

struct Metadata {
    bool is_being_deleted = false;
    std::string annotation;
};

/// Keeps only the annotation with this name.
Metadata read_metadata(wire::JsonReader& reader, std::string_view annotation) {
    Metadata metadata;
    reader.lenient_object([&](std::string_view part) {
        if (part != "annotations") {
            metadata.is_being_deleted = metadata.is_being_deleted || part == "deletionTimestamp";
            reader.raw();
            return;
        }
        reader.lenient_object([&](std::string_view name) {
            if (name == annotation) {
                metadata.annotation = reader.string().value_or("");
            } else {
                reader.raw();
            }
        });
    });
    return metadata;
}

} // namespace

std::expected<std::string, std::string> read_cluster_id(std::string_view json) {
    std::optional<Metadata> metadata;
    wire::JsonReader reader{json};
    reader.lenient_object([&](std::string_view member) {
        if (member == "metadata") {
            metadata = read_metadata(reader, cluster_id_annotation);
        } else {
            reader.raw();
        }
    });
    if (!reader.finish() || !metadata) {
        return std::unexpected("the answer is no ConfigMap");
    }
    return std::move(metadata->annotation);
}

std::expected<StatefulSet, std::string> read_stateful_set(std::string_view json) {
    StatefulSet set;
    bool has_spec = false;
    wire::JsonReader reader{json};
    reader.lenient_object([&](std::string_view member) {
        if (member == "spec") {
            has_spec = true;
            read_spec(reader, set);
        } else if (member == "metadata") {
            Metadata metadata = read_metadata(reader, "concordat/cluster-record");
            set.is_being_deleted = metadata.is_being_deleted;
            set.record = std::move(metadata.annotation);
        } else {
            reader.raw();
        }
    });
    if (!reader.finish()) {
        const wire::Complaint& first = reader.complaints().front();
        return std::unexpected("the answer is no StatefulSet: " + first.where + " " + first.detail);
    }
    return has_spec ? std::expected<StatefulSet, std::string>{set}
                    : std::unexpected("the answer is no StatefulSet: it has no spec");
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
