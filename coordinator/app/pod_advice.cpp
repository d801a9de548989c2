#include "coordinator/app/pod_advice.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace concordat::app {
namespace {

/// False during an ordinary election.
bool lacks_majority(const log::Status& status) {
    const auto is_away = [&status](core::NodeId voter) {
        const auto other = std::ranges::find(status.members, voter, &log::MemberHealth::id);
        return other != status.members.end() && !other->connected;
    };
    const auto away = static_cast<std::size_t>(std::ranges::count_if(status.voters, is_away));
    return !status.leader && 2 * away >= status.voters.size();
}

std::string advice_to_scale(const log::Status& status, const kubernetes::StatefulSet& set) {
    if (status.voters.empty() || status.has_left || !lacks_majority(status)) {
        return {};
    }
    const std::uint64_t last = status.voters.back().value();
    if (last < set.first || !kubernetes::stops_for_good(set, last)) {
        return {};
    }
    std::string members;
    for (const core::NodeId voter : status.voters) {
        members += fmt::format("{}{}", members.empty() ? "" : ", ", voter.value());
    }
    return fmt::format("This cluster has members {}; Kubernetes wants {} {}: scale to {}", members,
                       set.replicas, set.replicas == 1 ? "pod" : "pods", last - set.first + 1);
}

std::string advice_on_rivals(const log::Status& status, std::string_view name) {
    std::string claims;
    for (const core::NodeId rival : status.rivals) {
        claims += fmt::format("{}data-{}-{}", claims.empty() ? "" : ", ", name, rival.value());
    }
    return fmt::format("The other cluster has the volumes {}. Run the chart's recover.sh {} "
                       "set-aside with the numbers of the nodes that you give up",
                       claims, name);
}

std::string advice_on_record(const KnownPods& pods, std::string_view record) {
    if (!pods.record.trouble.empty()) {
        return fmt::format(
            "This node bootstraps no cluster, because it cannot read in the "
            "ConfigMap {} whether the release had one before: {}. If that lasts, upgrade the "
            "release, which restores that ConfigMap and the nodes' Role",
            record, pods.record.trouble);
    }
    if (pods.record.cluster_id.empty()) {
        return {};
    }
    return fmt::format(
        "This release had the cluster {0}, but no node that answers has its data. If "
        "all volumes are lost, restore a backup with the chart's script: helm/concordat/recover.sh "
        "--namespace {1} {2} backup 1. To give up all decisions and start an empty "
        "cluster, run: kubectl annotate --namespace {1} configmap {3} {4}-",
        pods.record.cluster_id, pods.space, pods.name, record, kubernetes::cluster_id_annotation);
}

} // namespace

std::string advice_for(const log::Status& status, const KnownPods& pods) {
    if (status.finds_no_group && pods.set) {
        return advice_on_record(pods, pods.set->record);
    }
    if (!status.rivals.empty() && !pods.name.empty()) {
        return advice_on_rivals(status, pods.name);
    }
    return pods.set ? advice_to_scale(status, *pods.set) : std::string{};
}

} // namespace concordat::app
