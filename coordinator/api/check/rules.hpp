#pragma once

// The rules of `concordat check`: what was observed, and which guarantees that breaks. The command,
// the console and the metric all show the result of judge().
//
// Threading: pure functions.

#include "coordinator/api/check/facts.hpp"
#include "coordinator/api/check/options.hpp"
#include "coordinator/api/check/report.hpp"
#include "coordinator/api/gateway.hpp"
#include "coordinator/core/client_requests.hpp"

#include <chrono>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace concordat::api::check {

/// A commit that takes so long has blocked several cuts.
inline constexpr std::chrono::seconds late_commit{10};

/// The participants at one URL.
struct Service {
    std::vector<std::pair<core::ParticipantName, core::ParticipantDefinition>> participants;
    std::expected<ServiceFacts, Silence> facts{};
    std::optional<transport::CertificateLife> certificate{}; ///< of the replica that has answered

    [[nodiscard]] std::vector<std::string> names() const;
};

/// A URL that services request, to show that they could ask there for an outcome.
struct Probe {
    std::string url;
    const Service* peer = nullptr; ///< null for a node
};

struct Observations {
    core::WallTime at;
    ClusterView cluster;
    std::size_t groups = 1;          ///< in the list
    core::GroupList::Group listed{}; ///< this group, as the list has it
    std::set<std::string> groups_with_other_lists{};
    std::map<core::NodeId, std::expected<NodeFacts, Silence>> nodes{};
    core::ParticipantsReply registry{};
    std::vector<Service> services{}; ///< without plain services
    std::vector<Probe> probes{};     ///< they point into `services`
    core::WaitsReply waits{};
    core::TransactionPage committing{};   ///< that began at least `late_commit` ago
    core::TransactionPage needing_help{}; ///< sagas
    std::optional<core::RestorePoint> restore_point{};
    /// The transactions of services' old branches. Nothing: the group does not know it.
    std::map<core::Xid, std::optional<core::TransactionView>> old_transactions{};
};

[[nodiscard]] Report judge(const Observations& seen, const Options& options);

/// The part of judge() that concerns one service and its database.
void judge_service(const Observations& seen, const Service& service, Report& report);

/// The part of judge() that asks whether new transactions get through.
void judge_flow(const Observations& seen, Report& report);

/// The part of judge() that gives advice.
void give_advice(const Observations& seen, Report& report);

/// True if no node has answered, the token is invalid or lacks its role, or the address is not that
/// of a node.
[[nodiscard]] bool is_cut_off(const RegistrationFailure& failure);

/// "90s", "5m", "26h", "3d": rounded down, for sentences.
[[nodiscard]] std::string rough(std::chrono::seconds span);

} // namespace concordat::api::check
