#pragma once

// The result of a check: for each guarantee, the conditions that it needs and that are not met.
// The names of guarantees and conditions are part of the API.
//
// Threading: values and pure functions.

#include "coordinator/core/ids.hpp"
#include "participant-sdk/include/concordat/vocabulary.hpp"

#include <array>
#include <cstdint>
#include <expected>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::api::check {

enum class Guarantee : std::uint8_t {
    one_outcome,
    survives_crash,
    survives_failover,
    nothing_in_doubt,
    can_be_restored,
    losses_are_found,
    events_arrive,
    only_known_callers,
    transactions_commit,
};

enum class Condition : std::uint8_t {
    // The check lacks facts.
    no_facts,
    no_node_facts,
    no_group_facts,
    no_outbox_facts,
    // One outcome.
    lost_commits,
    lost_cluster,
    alarms,
    new_timeline,
    other_database,
    no_database_id,
    other_group,
    unlisted_groups,
    level, ///< never reported, but settings may accept it
    not_strict,
    missing_tables,
    // Survives a crash.
    log_fsync,
    fsync,
    full_page_writes,
    innodb_flush,
    sync_binlog,
    doublewrite,
    unsafe_table,
    other_xa_format,
    // Survives a fail-over.
    no_spare_node,
    no_standby,
    standby_away,
    subscriber_as_standby,
    // Nothing stays in doubt.
    forgotten_branch,
    no_prepared_slots,
    prepared_slots,
    database_problem,
    waits,
    saga_needs_help,
    cannot_reach_nodes,
    // Can be restored.
    no_archive,
    archiver_fails,
    commit_blocks_cuts,
    no_restore_point,
    old_restore_point,
    not_in_restore_point,
    no_backup,
    // Losses are found.
    short_recheck, ///< never reported, but settings may accept it
    no_spot_checks,
    // Events arrive.
    no_relay,
    old_events,
    parked_events,
    dead_events,
    lax_sql_mode,
    parked_records,
    blocked_consumer,
    lost_records,
    // Only known callers decide.
    no_access_file,
    no_tls,
    no_secret,
    participant_without_tls,
    file_refused,
    // Transactions commit.
    many_aborts,
    certificate_expires,
    // Advice.
    not_pinned,
    paused,
    owners_not_enforced, ///< never reported, but settings may accept it
    names_not_protected, ///< the same
    prepares_not_ordered,
    not_renewed,
    unreachable_node,
    unreachable_peer,
    unlisted_members,
    shared_pooler,
    shared_database_id,
    keeps_whole_answers,
    inbox_grows,
    keeps_silent_clients,
    no_age_indexes,
    clean_up_behind,
    slow_service,
    flow_aborts,
    late_events,
    shared_address,
    semi_sync_expires,
    no_connection_limit,
    no_free_connections,
    tracks_prepares,
};

/// From best to worst.
enum class Verdict : std::uint8_t { holds, accepted, unknown, fails };

} // namespace concordat::api::check

namespace concordat::vocabulary {

template <>
inline constexpr Spellings<9> spellings<api::check::Guarantee>{
    "one-outcome",      "survives-crash",     "survives-failover",
    "nothing-in-doubt", "can-be-restored",    "losses-are-found",
    "events-arrive",    "only-known-callers", "transactions-commit"};
template <>
inline constexpr Spellings<82> spellings<api::check::Condition>{"no-facts",
                                                                "no-node-facts",
                                                                "no-group-facts",
                                                                "no-outbox-facts",
                                                                "lost-commits",
                                                                "lost-cluster",
                                                                "alarms",
                                                                "new-timeline",
                                                                "other-database",
                                                                "no-database-id",
                                                                "other-group",
                                                                "unlisted-groups",
                                                                "level",
                                                                "not-strict",
                                                                "missing-tables",
                                                                "log-fsync",
                                                                "fsync",
                                                                "full-page-writes",
                                                                "innodb-flush",
                                                                "sync-binlog",
                                                                "doublewrite",
                                                                "unsafe-table",
                                                                "other-xa-format",
                                                                "no-spare-node",
                                                                "no-standby",
                                                                "standby-away",
                                                                "subscriber-as-standby",
                                                                "forgotten-branch",
                                                                "no-prepared-slots",
                                                                "prepared-slots",
                                                                "database-problem",
                                                                "waits",
                                                                "saga-needs-help",
                                                                "cannot-reach-nodes",
                                                                "no-archive",
                                                                "archiver-fails",
                                                                "commit-blocks-cuts",
                                                                "no-restore-point",
                                                                "old-restore-point",
                                                                "not-in-restore-point",
                                                                "no-backup",
                                                                "short-recheck",
                                                                "no-spot-checks",
                                                                "no-relay",
                                                                "old-events",
                                                                "parked-events",
                                                                "dead-events",
                                                                "lax-sql-mode",
                                                                "parked-records",
                                                                "blocked-consumer",
                                                                "lost-records",
                                                                "no-access-file",
                                                                "no-tls",
                                                                "no-secret",
                                                                "participant-without-tls",
                                                                "file-refused",
                                                                "many-aborts",
                                                                "certificate-expires",
                                                                "not-pinned",
                                                                "paused",
                                                                "owners-not-enforced",
                                                                "names-not-protected",
                                                                "prepares-not-ordered",
                                                                "not-renewed",
                                                                "unreachable-node",
                                                                "unreachable-peer",
                                                                "unlisted-members",
                                                                "shared-pooler",
                                                                "shared-database-id",
                                                                "keeps-whole-answers",
                                                                "inbox-grows",
                                                                "keeps-silent-clients",
                                                                "no-age-indexes",
                                                                "clean-up-behind",
                                                                "slow-service",
                                                                "flow-aborts",
                                                                "late-events",
                                                                "shared-address",
                                                                "semi-sync-expires",
                                                                "no-connection-limit",
                                                                "no-free-connections",
                                                                "tracks-prepares"};
template <>
inline constexpr Spellings<4> spellings<api::check::Verdict>{"holds", "accepted", "unknown",
                                                             "fails"};

} // namespace concordat::vocabulary

namespace concordat::api::check {

/// Guarantees and conditions that an operator does without.
using Accepted = std::set<std::string, std::less<>>;
/// Names that commas separate. The error says which one is unknown.
[[nodiscard]] std::expected<Accepted, std::string> parse_accepted(std::string_view names);

struct Finding {
    Condition condition{};
    Verdict verdict = Verdict::fails;
    std::vector<std::string> subjects; ///< participants or nodes; none for the whole group
    std::string cause;                 ///< may quote a service
    std::string remedy;                ///< has no free text of a service, because people paste it
};

struct Line {
    std::vector<Finding> findings;
    std::string detail; ///< what the verdict covers
    [[nodiscard]] Verdict verdict() const;
    /// The subjects of the findings that are not accepted.
    [[nodiscard]] std::set<std::pair<Condition, std::string>> named() const;
};

class Report {
public:
    explicit Report(core::WallTime at) : checked_at(at) {}

    /// Equal findings about several subjects become one.
    void add(Guarantee guarantee, Finding finding);
    /// Advice belongs to no guarantee, and changes no verdict.
    void advise(Condition condition, std::vector<std::string> subjects, std::string cause,
                std::string remedy);
    /// Marks the findings with these names as accepted, and drops such advice.
    void accept(const Accepted& names);
    [[nodiscard]] Line& line(Guarantee guarantee);
    [[nodiscard]] const Line& line(Guarantee guarantee) const;
    [[nodiscard]] Verdict verdict() const;
    /// The schema Check of openapi.yaml.
    [[nodiscard]] std::string json() const;

    core::WallTime checked_at;

private:
    std::array<Line, vocabulary::all<Guarantee>.size()> lines_{};
    std::vector<Finding> advice_;
};

} // namespace concordat::api::check
