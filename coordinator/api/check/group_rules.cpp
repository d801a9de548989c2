// The rules about the nodes, and about what the group itself knows.

#include "coordinator/api/check/rules.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace concordat::api::check {
namespace {

/// `text`, followed by the command that makes a restore point.
std::string with_point_command(std::string_view text) {
    return fmt::format("{}, with one --database for each participant: concordat restore-point "
                       "nightly --state FILE --database NAME=URL",
                       text);
}

std::chrono::seconds age_of(const Observations& seen, core::WallTime at) {
    return std::chrono::floor<std::chrono::seconds>(seen.at - at);
}

void judge_node(core::NodeId id, const std::expected<NodeFacts, Silence>& facts, Report& report) {
    const std::vector subjects{fmt::format("node {}", id.value())};
    if (!facts) {
        for (const Guarantee one : {Guarantee::survives_crash, Guarantee::only_known_callers}) {
            report.add(one, {Condition::no_node_facts, Verdict::unknown, subjects,
                             facts.error().cause, facts.error().remedy});
        }
        return;
    }
    if (!facts->has_fsync) {
        report.add(Guarantee::survives_crash, {Condition::log_fsync, Verdict::fails, subjects,
                                               "log.fsync is off, so a power cut loses decisions",
                                               "Set log.fsync to true, and restart the node"});
    }
    if (!facts->has_access_file && !facts->is_on_loopback) {
        report.add(Guarantee::only_known_callers,
                   {Condition::no_access_file, Verdict::fails, subjects,
                    "every caller may do everything",
                    "Set api.access_file to a file that has, for each caller, the output of "
                    "concordat access token NAME --role ROLE --token-file FILE"});
    }
    if (!facts->has_access_file && facts->is_on_loopback) {
        report.line(Guarantee::only_known_callers).detail = "Callers on loopback need no token";
    }
    if (facts->has_refused_file) {
        report.add(Guarantee::only_known_callers,
                   {Condition::file_refused, Verdict::fails, subjects,
                    "the node cannot use its whole access file or secret file, so callers may be "
                    "locked out, or revoked credentials may still be valid",
                    "Correct the file that the event file_refused in the node's log names. No "
                    "restart is needed"});
    }
    if (facts->lacks_tls) {
        report.add(Guarantee::only_known_callers,
                   {Condition::no_tls, Verdict::fails, subjects,
                    "the node takes connections without TLS from other machines",
                    "Set tls.certificate_file, tls.key_file and tls.ca_file, and switch "
                    "tls.accept_plain off"});
    }
}

void judge_members(const ClusterView& view, Report& report) {
    const auto takes_part = [&view](core::NodeId voter) {
        return std::ranges::any_of(view.nodes, [voter](const NodeView& node) {
            return node.id == voter && node.votes && node.connected.value_or(true) &&
                   node.trouble.empty();
        });
    };
    const std::size_t voters = view.voters.size();
    const auto working = static_cast<std::size_t>(std::ranges::count_if(view.voters, takes_part));
    if (working <= voters / 2 + 1) {
        report.add(
            Guarantee::survives_failover,
            {Condition::no_spare_node,
             Verdict::fails,
             {},
             fmt::format("{} of {} voters work, so the loss of one stops the cluster", working,
                         voters),
             voters < 3
                 ? "Run at least three nodes. List them in node.members, set "
                   "log.peer_listen, restart, and run concordat member add ID --yes --reason TEXT"
                 : "Bring the others back. concordat cluster status says why they "
                   "are out"});
    }
    for (const core::NodeId stranger : view.strangers) {
        report.add(
            Guarantee::one_outcome,
            {Condition::other_group,
             Verdict::fails,
             {fmt::format("node {}", stranger.value())},
             "a node of another cluster with this name runs at its address",
             "Keep one cluster, and stop the nodes of the other: see concordat cluster status"});
    }
}

void judge_participant(const core::ParticipantName& name, core::PauseCause cause, std::size_t lost,
                       Report& report) {
    const auto fails = [&](Condition condition, std::string why, std::string remedy) {
        report.add(Guarantee::one_outcome,
                   {condition, Verdict::fails, {name.value()}, std::move(why), std::move(remedy)});
    };
    const std::string resume = "concordat participant resume " + name.value();
    const std::string repair = fmt::format(
        "List the losses with concordat participant recheck {0}. Repair the data, and run "
        "concordat participant repaired {0} --all COUNT --yes --reason TEXT",
        name.value());
    const bool is_paused = cause != core::PauseCause::none;
    if (cause == core::PauseCause::lost_cluster) {
        fails(
            Condition::lost_cluster,
            "it is paused, because it has worked with another cluster, whose transactions and "
            "locks this one lacks",
            "Bring back the nodes' disks, or a backup with --restore. To go on without them, run " +
                resume);
    } else if (lost > 0) {
        fails(Condition::lost_commits,
              fmt::format("commits that its database has lost: {}{}", lost,
                          is_paused ? ". It is paused" : ""),
              is_paused
                  ? "If a service on a copy has taken its address, stop that service first. " +
                        repair + ". Then run " + resume
                  : repair);
    } else if (is_paused) {
        fails(Condition::lost_commits, "it is paused, because its database has lost commits",
              fmt::format("When concordat participant recheck {} lists none any more, run {}",
                          name.value(), resume));
    }
}

void judge_losses(const Observations& seen, const Options& options, Report& report) {
    std::map<core::ParticipantName, std::pair<core::PauseCause, std::size_t>> known;
    for (const auto& [name, definition] : seen.registry.items) {
        known[name].first = definition.pause_cause;
    }
    for (const auto& [name, health] : seen.registry.health) { // also of removed ones
        known[name].second = health.lost;
    }
    for (const auto& [name, one] : known) {
        judge_participant(name, one.first, one.second, report);
    }
    const std::string reach = rough(age_of(seen, seen.registry.recheck_since));
    report.line(Guarantee::losses_are_found).detail =
        "A recheck reaches back " + (seen.registry.recheck_is_short ? "only " + reach : "a day");
    if (!options.has_spot_checks) {
        report.add(Guarantee::losses_are_found,
                   {Condition::no_spot_checks,
                    Verdict::fails,
                    {},
                    "the leader does not look for lost commits by itself",
                    "Set participants.recheck_after to 1s"});
    }
}

void judge_waits(const Observations& seen, Report& report) {
    if (const auto late =
            std::ranges::count_if(seen.waits.items,
                                  [](const core::ListedWait& wait) {
                                      return wait.needs_attention ||
                                             wait.cause == core::ListedWait::Cause::other_database;
                                  });
        late > 0) {
        report.add(Guarantee::nothing_in_doubt,
                   {Condition::waits,
                    Verdict::fails,
                    {},
                    fmt::format("waits that may need an operator: {}", late),
                    "concordat txn waits gives the command that ends each"});
    }
    if (!seen.needing_help.items.empty()) {
        report.add(
            Guarantee::nothing_in_doubt,
            {Condition::saga_needs_help,
             Verdict::fails,
             {},
             "a step of " + seen.needing_help.items.front().xid.value() + " waits for an operator",
             "concordat txn list --needs-help shows all. Use txn retry, txn settle or txn "
             "answer"});
    }
    std::set<core::ParticipantName> named;
    for (const core::TransactionView& view : seen.committing.items) {
        // A cut lists other sagas, and does not wait for them.
        if ((view.protocol == core::Protocol::saga && !view.joined) ||
            age_of(seen, view.decided_at.value_or(seen.at)) < late_commit) {
            continue;
        }
        for (const core::BranchView& branch : view.branches) {
            if (branch.phase == core::BranchPhase::committing &&
                named.insert(branch.participant).second) {
                report.add(Guarantee::can_be_restored,
                           {Condition::commit_blocks_cuts,
                            Verdict::fails,
                            {branch.participant.value()},
                            fmt::format("it has not confirmed the commit of {}, which blocks "
                                        "consistent snapshots and restore points",
                                        view.xid.value()),
                            "concordat txn get " + view.xid.value() +
                                " shows why. Let the service and its database work again. If the "
                                "commit is lost, run concordat participant recheck " +
                                branch.participant.value()});
            }
        }
    }
}

void judge_place_in_point(const Service& service, const core::RestorePoint& point, Report& report) {
    const std::string& system = service.facts->database->system;
    const std::vector<std::string> names = service.names();
    // Its names share one database, so any of them will do.
    const auto covers = [&](const core::RestorePoint::Database& place) {
        return (system.empty() || place.system.empty() || place.system == system) &&
               std::ranges::any_of(place.participants, [&names](const core::ParticipantName& name) {
                   return std::ranges::count(names, name.value()) > 0;
               });
    };
    const auto place = std::ranges::find_if(point.databases, covers);
    if (place != point.databases.end() && place->timeline != 0 &&
        service.facts->database->timeline > place->timeline) {
        report.add(Guarantee::one_outcome,
                   {Condition::new_timeline, Verdict::unknown, names,
                    "its server has failed over or was restored since the last restore point, so "
                    "commits may be lost",
                    with_point_command("Run concordat participant recheck " + names.front() +
                                       ". Then create a restore point")});
    }
    if (place == point.databases.end()) {
        report.add(
            Guarantee::can_be_restored,
            {Condition::not_in_restore_point, Verdict::fails, names,
             "the last restore point lacks its database, or was made on another server",
             with_point_command("Take a base backup of its server. Then create a restore point")});
    }
}

/// For clusters without PostgreSQL. Only the node that served a backup knows of it, and that node
/// may have been replaced. So the lack of one is no proof of a failure.
void judge_backup(const Observations& seen, Report& report) {
    const auto is_silent = [](const Service& one) { return !one.facts || !one.facts->database; };
    if (std::ranges::any_of(seen.services, is_silent)) {
        return; // It may use PostgreSQL, and the guarantee is unknown already.
    }
    if (std::ranges::any_of(seen.nodes, [](const auto& node) {
            return node.second && node.second->has_recent_backup;
        })) {
        report.line(Guarantee::can_be_restored).detail = "Backups of databases are not checked";
        return;
    }
    report.add(Guarantee::can_be_restored, {Condition::no_backup,
                                            Verdict::unknown,
                                            {},
                                            "no node has served a recent backup of the cluster",
                                            "Run this regularly: concordat cluster save FILE"});
}

/// Only PostgreSQL has restore points.
void judge_restore_point(const Observations& seen, const Options& options, Report& report) {
    std::vector<const Service*> on_postgres;
    for (const Service& service : seen.services) {
        if (service.facts && service.facts->database && service.facts->database->is_postgres) {
            on_postgres.push_back(&service);
        }
    }
    if (on_postgres.empty()) {
        judge_backup(seen, report);
        return;
    }
    if (!seen.restore_point) {
        report.add(Guarantee::can_be_restored,
                   {Condition::no_restore_point,
                    Verdict::fails,
                    {},
                    "the cluster knows no restore point",
                    with_point_command("Create restore points regularly")});
        return;
    }
    const core::RestorePoint& point = *seen.restore_point;
    const std::string age = "last restore point is " + rough(age_of(seen, point.at)) + " old";
    if (seen.at - point.at > options.restore_point_age) {
        report.add(Guarantee::can_be_restored,
                   {Condition::old_restore_point,
                    Verdict::fails,
                    {},
                    "the " + age,
                    with_point_command(
                        "Raise check.restore_point_age, or create restore points more often")});
    } else {
        report.line(Guarantee::can_be_restored).detail =
            "The " + age + ". Base backups are not checked";
    }
    for (const Service* service : on_postgres) {
        judge_place_in_point(*service, point, report);
    }
}

} // namespace

std::string rough(std::chrono::seconds span) {
    using namespace std::chrono;
    if (span >= days{3}) {
        return fmt::format("{}d", floor<days>(span).count());
    }
    if (span >= hours{2}) {
        return fmt::format("{}h", floor<hours>(span).count());
    }
    return span >= minutes{2} ? fmt::format("{}m", floor<minutes>(span).count())
                              : fmt::format("{}s", std::max(span, seconds{0}).count());
}

Report judge(const Observations& seen, const Options& options) {
    Report report(seen.at);
    for (const auto& [id, facts] : seen.nodes) {
        judge_node(id, facts, report);
    }
    judge_members(seen.cluster, report);
    for (const std::string& group : seen.groups_with_other_lists) {
        report.add(
            Guarantee::one_outcome,
            {Condition::unlisted_groups,
             Verdict::fails,
             {"group " + group},
             "it has another list of shards. Without any list it runs the other shards' requests "
             "again",
             "At a node with the longest list, repeat the last concordat group add NAME URL"});
    }
    judge_losses(seen, options, report);
    judge_waits(seen, report);
    judge_flow(seen, report);
    std::size_t participants = 0;
    for (const Service& service : seen.services) {
        judge_service(seen, service, report);
        participants += service.participants.size();
    }
    judge_restore_point(seen, options, report);
    const std::size_t plain = seen.registry.items.size() - participants;
    report.line(Guarantee::one_outcome).detail =
        fmt::format("Participants: {}", participants) +
        (plain == 0 ? "" : fmt::format(". External HTTP APIs, which are not checked: {}", plain));
    report.line(Guarantee::events_arrive).detail = "Only participants' databases are checked";
    give_advice(seen, report);
    report.accept(options.accepted);
    return report;
}

} // namespace concordat::api::check
