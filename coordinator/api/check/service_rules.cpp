// The rules about a service and its database.

#include "coordinator/api/check/rules.hpp"
#include "coordinator/api/query_reading.hpp"
#include "coordinator/core/transactions/records/transaction_table.hpp"
#include "participant-sdk/base/transport/addresses.hpp"
#include "participant-sdk/base/transport/uri.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <map>

namespace concordat::api::check {
namespace {

constexpr std::chrono::seconds late_event{30};
constexpr std::chrono::minutes old_event{5};
/// A branch may end between its service's answer and the look at the group.
constexpr std::chrono::seconds time_to_end_a_branch{10};

/// People paste remedies into a shell, so a value from a service must have no special character.
std::string shell_word_or(const std::string& value, const char* placeholder) {
    const auto is_harmless = [](char c) {
        return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
               std::string_view(":/._-").contains(c);
    };
    return !value.empty() && std::ranges::all_of(value, is_harmless) ? value : placeholder;
}

class ServiceJudge {
public:
    ServiceJudge(const Observations& seen, const Service& service, Report& report)
        : seen_(seen), service_(service), report_(report) {}

    void judge() {
        judge_channel();
        if (!service_.facts) {
            lacks_facts(service_.facts.error());
            unknown(Guarantee::only_known_callers, Condition::no_facts, service_.facts.error());
            return;
        }
        if (!service_.facts->is_strict) {
            fails(Guarantee::one_outcome, Condition::not_strict,
                  "the service runs without strict, so it only logs work that may escape its "
                  "transaction",
                  "Upgrade its library, or set its option strict");
        }
        if (service_.facts->groups > seen_.groups) {
            fails(Guarantee::one_outcome, Condition::unlisted_groups,
                  fmt::format(
                      "the service works for {} shards, and this cluster knows of {}. A retry can "
                      "run twice, and a snapshot can show only part of a transaction",
                      service_.facts->groups, seen_.groups),
                  "For each of the other shards, run concordat group add NAME URL");
        }
        judge_registrations();
        judge_tables();
        if (!service_.facts->database) {
            lacks_facts(service_.facts->database.error());
            return;
        }
        const DatabaseFacts& database = *service_.facts->database;
        judge_identity(database);
        if (database.is_postgres) {
            judge_postgres(database);
            judge_archive(database);
        } else {
            judge_mysql(database);
        }
        judge_branches(database);
        judge_other_xa(database);
        judge_outbox(database);
        judge_inbox(database.inbox);
    }

private:
    void fails(Guarantee guarantee, Condition condition, std::string cause, std::string remedy) {
        has_failed_crash_ |= guarantee == Guarantee::survives_crash;
        report_.add(guarantee, {condition, Verdict::fails, service_.names(), std::move(cause),
                                std::move(remedy)});
    }

    void unknown(Guarantee guarantee, Condition condition, const Silence& why) {
        report_.add(guarantee,
                    {condition, Verdict::unknown, service_.names(), why.cause, why.remedy});
    }

    void lacks_facts(const Silence& why) {
        for (const Guarantee guarantee :
             {Guarantee::one_outcome, Guarantee::survives_crash, Guarantee::survives_failover,
              Guarantee::nothing_in_doubt, Guarantee::can_be_restored, Guarantee::events_arrive}) {
            unknown(guarantee, Condition::no_facts, why);
        }
    }

    void judge_channel() {
        const auto url = transport::parse_base_url(service_.participants.front().second.base_url);
        if (!url || transport::is_loopback(url->origin.host)) {
            return;
        }
        if (!url->origin.tls) {
            fails(Guarantee::only_known_callers, Condition::participant_without_tls,
                  "its calls and its secret travel without TLS",
                  "Serve it with TLS, and register an https URL");
        }
        if (service_.facts && !service_.facts->has_secret) {
            fails(Guarantee::only_known_callers, Condition::no_secret,
                  "any client that reaches the service can commit and abort its branches",
                  "Upgrade its library, which then gets a secret when it registers. Or set "
                  "participants.secret_file at the nodes, and give the service the output of " +
                      secret_command(service_.participants.front().first));
        }
    }

    void judge_registrations() {
        const auto& failures = service_.facts->failed_registrations;
        if (const auto one = std::ranges::find_if(failures, is_cut_off); one != failures.end()) {
            fails(Guarantee::nothing_in_doubt, Condition::cannot_reach_nodes,
                  "its requests to the nodes fail, so it may be unable to ask for outcomes: " +
                      one->error,
                  "Correct the nodes' addresses, the CA or the token in the service's settings. "
                  "The nodes' access file must give it the role participant. It "
                  "tries again every five seconds");
        } else if (!service_.facts->registers) {
            judge_node_probes();
        }
    }

    /// Without registrations, only the probes show whether a service reaches the nodes.
    void judge_node_probes() {
        std::string error;
        for (const Probe& probe : seen_.probes) {
            if (probe.peer == nullptr) {
                const auto failed = service_.facts->unreachable.find(probe.url);
                if (failed == service_.facts->unreachable.end()) {
                    return;
                }
                error = probe.url + ": " + failed->second;
            }
        }
        if (!error.empty()) {
            fails(Guarantee::nothing_in_doubt, Condition::cannot_reach_nodes,
                  "it reaches no node, so it may be unable to ask for outcomes: " + error,
                  "Let the service connect to the nodes' advertised addresses, and give it the CA "
                  "of their certificates");
        }
    }

    void judge_tables() {
        std::map<Guarantee, std::vector<std::string>> missing;
        for (const std::string& table : service_.facts->missing_tables) {
            const bool is_for_events =
                table.starts_with("concordat_inbox") || table.starts_with("concordat_outbox");
            missing[is_for_events ? Guarantee::events_arrive : Guarantee::one_outcome].push_back(
                table);
        }
        for (const auto& [guarantee, tables] : missing) {
            fails(
                guarantee, Condition::missing_tables,
                fmt::format("dropped from its database: {}", fmt::join(tables, ", ")),
                "Make the migration tool ignore concordat_*, and restore the tables from a backup. "
                "Without their rows, work can repeat and events are lost. Then run concordat "
                "schema apply --database URL. It creates the rest on MySQL, and says how on "
                "PostgreSQL");
        }
    }

    void judge_identity(const DatabaseFacts& database) {
        for (const auto& [name, definition] : service_.participants) {
            const std::string expected = core::to_text(definition.database);
            const std::string pin =
                fmt::format("concordat participant set {} --url {} --database {}", name.value(),
                            shell_word_or(definition.base_url, "URL"),
                            shell_word_or(database.ids.empty() ? "" : database.ids.front(), "ID"));
            if (definition.database == core::DatabaseId{} && !seen_.cluster.is_dev) {
                report_.add(Guarantee::one_outcome,
                            {Condition::no_database_id,
                             Verdict::fails,
                             {name.value()},
                             "the cluster does not know its database, so calls can reach another",
                             "Restart the service, so that it registers itself. Or run " + pin});
            } else if (definition.database != core::DatabaseId{} &&
                       std::ranges::count(database.ids, expected) == 0) {
                report_.add(Guarantee::one_outcome,
                            {Condition::other_database,
                             Verdict::fails,
                             {name.value()},
                             fmt::format("its URL leads to the database {}, and not to {}",
                                         fmt::join(database.ids, ", "), expected),
                             "Connect the service to its own database. If the other has taken "
                             "over its data, run " +
                                 pin});
            }
        }
        if (database.alarms > 0) {
            fails(Guarantee::one_outcome, Condition::alarms,
                  fmt::format("rows in its table concordat_alarm: {} ({})", database.alarms,
                              fmt::join(database.alarm_kinds, ", ")),
                  "Reconcile your data for each xid in that table, and delete its row");
        }
    }

    void judge_postgres(const DatabaseFacts& database) {
        if (database.setting("fsync") != "on") {
            fails(Guarantee::survives_crash, Condition::fsync,
                  "fsync is off, so a power cut loses votes and commits",
                  "ALTER SYSTEM SET fsync = on; SELECT pg_reload_conf()");
        }
        if (database.setting("full_page_writes") != "on") {
            fails(Guarantee::survives_crash, Condition::full_page_writes,
                  "full_page_writes is off, so a power cut can leave torn pages",
                  "ALTER SYSTEM SET full_page_writes = on; SELECT pg_reload_conf()");
        }
        if (!database.unsafe_tables.empty()) {
            fails(Guarantee::survives_crash, Condition::unsafe_table,
                  fmt::format("a crash empties its unlogged tables: {}",
                              fmt::join(database.unsafe_tables, ", ")),
                  "ALTER TABLE NAME SET LOGGED, for each that a branch writes");
        }
        if (database.setting("synchronous_standby_names").empty()) {
            fails(Guarantee::survives_failover, Condition::no_standby,
                  "no standby is synchronous, so a fail-over loses votes and commits",
                  "Start a standby, and name it in synchronous_standby_names");
        } else if (database.standbys == 0) {
            fails(Guarantee::survives_failover, Condition::standby_away,
                  "no synchronous standby is connected, so commits wait",
                  "Start the standby that synchronous_standby_names names. If it runs, compare "
                  "that setting with its application_name in pg_stat_replication");
        }
        if (!database.synchronous_subscribers.empty()) {
            fails(Guarantee::survives_failover, Condition::subscriber_as_standby,
                  fmt::format("a logical subscriber can confirm commits in place of a standby, and "
                              "a fail-over then loses them. Its replication slot: {}",
                              fmt::join(database.synchronous_subscribers, ", ")),
                  "Replace '*' or the subscriber's name by the standbys' application_name in "
                  "pg_stat_replication: ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 "
                  "(\"NAME\", \"NAME\")'; SELECT pg_reload_conf(). Under Patroni, stop the "
                  "subscriber until a standby is back");
        }
        const auto slots =
            parse_number<std::uint64_t>(database.setting("max_prepared_transactions")).value_or(0);
        if (slots == 0) {
            fails(Guarantee::nothing_in_doubt, Condition::no_prepared_slots,
                  "max_prepared_transactions is 0, so its server can prepare no branch",
                  "Set it to 300, and restart the server. With only sagas and reservations, accept "
                  "no-prepared-slots");
        } else if (database.prepared >= slots - slots / 10) {
            fails(Guarantee::nothing_in_doubt, Condition::prepared_slots,
                  fmt::format("its server has {} prepared transactions, and room for {}",
                              database.prepared, slots),
                  "Find their owners in pg_prepared_xacts, or raise max_prepared_transactions and "
                  "restart the server");
        }
    }

    void judge_archive(const DatabaseFacts& database) {
        const std::optional<ArchiverFacts>& archiver = database.archiver;
        if (database.setting("archive_mode") == "off" || (archiver && !archiver->has_command)) {
            fails(Guarantee::can_be_restored, Condition::no_archive,
                  "its server does not archive the WAL",
                  "Set archive_mode and archive_command, restart the server, and take a base "
                  "backup");
        } else if (!archiver) {
            unknown(Guarantee::can_be_restored, Condition::no_facts,
                    {"the service may not read the state of the archiver",
                     "GRANT SELECT ON pg_stat_archiver TO the service's role"});
        } else if (archiver->is_failing) {
            fails(Guarantee::can_be_restored, Condition::archiver_fails,
                  "its server cannot archive the WAL file " + archiver->failed_wal,
                  "Correct archive_command or its destination. The server's log has the error");
        }
    }

    void judge_mysql(const DatabaseFacts& database) {
        const std::string flush = database.setting("innodb_flush_log_at_trx_commit");
        if (flush != "1" && flush != "3") { // MariaDB has 3, which flushes more often than 1
            fails(Guarantee::survives_crash, Condition::innodb_flush,
                  "InnoDB does not flush each commit, so a crash loses votes and commits",
                  "Set innodb_flush_log_at_trx_commit to 1");
        }
        if (database.setting("log_bin") != "ON") {
            fails(Guarantee::can_be_restored, Condition::no_archive, "its server has no binary log",
                  "Set log_bin, restart the server, and take a backup");
        } else if (database.setting("sync_binlog") != "1") {
            fails(
                Guarantee::survives_crash, Condition::sync_binlog,
                "the binary log is not flushed at each commit, so a crash loses votes and commits",
                "Set sync_binlog to 1");
        }
        if (database.setting("innodb_doublewrite") == "OFF" ||
            database.setting("innodb_doublewrite") == "DETECT_ONLY") {
            fails(Guarantee::survives_crash, Condition::doublewrite,
                  "the doublewrite buffer is off, so a power cut can leave torn pages",
                  "Set innodb_doublewrite to ON, and restart the server");
        }
        if (!database.unsafe_tables.empty()) {
            fails(
                Guarantee::survives_crash, Condition::unsafe_table,
                fmt::format("these tables have no transactions: {}",
                            fmt::join(database.unsafe_tables, ", ")),
                "ALTER TABLE NAME ENGINE = InnoDB, or list it as an ignored table of the service");
        }
        judge_mysql_replicas(database);
    }

    void judge_mysql_replicas(const DatabaseFacts& database) {
        const bool is_semi_sync = database.setting("semi_sync") == "ON";
        if (database.setting("wsrep_on") == "ON") {
            if (database.setting("wsrep_cluster_size") == "1") {
                fails(Guarantee::survives_failover, Condition::standby_away,
                      "its Galera cluster has only one node", "Start the other nodes");
            }
        } else if (!is_semi_sync && !database.setting("group_replication_group_name").empty()) {
            unknown(
                Guarantee::survives_failover, Condition::no_standby,
                {"its server is set up for Group Replication, whose members the check cannot see",
                 "Watch performance_schema.replication_group_members, and accept no-standby"});
        } else if (!is_semi_sync) {
            fails(Guarantee::survives_failover, Condition::no_standby,
                  "replication is not semi-synchronous, so a fail-over loses votes and commits",
                  "Start a replica, and switch semi-synchronous replication on at both servers");
        } else if (database.standbys == 0) {
            fails(Guarantee::survives_failover, Condition::standby_away,
                  "no semi-synchronous replica is connected",
                  "Start the replica, with semi-synchronous replication on");
        }
    }

    void judge_branches(const DatabaseFacts& database) {
        // MySQL's readiness repeats what the rules above have found.
        if (!database.problem.empty() && (database.is_postgres || !has_failed_crash_)) {
            fails(Guarantee::nothing_in_doubt, Condition::database_problem,
                  "the service cannot finish branches: " + database.problem,
                  "Correct the database as the service says");
        }
        for (const OldBranch& branch : database.old_branches) {
            const std::optional<core::TransactionView>& known =
                seen_.old_transactions.at(branch.xid);
            const std::string& xid = branch.xid.value();
            if (std::ranges::any_of(seen_.waits.items, [&branch](const core::ListedWait& wait) {
                    return wait.needs_attention && wait.xid == branch.xid;
                })) {
                continue; // The service does reach the group, and the condition `waits` has the
                          // remedy.
            }
            if (!known) {
                const bool may_be_of_other_group = service_.facts->groups > 1 || seen_.groups > 1;
                report_.add(
                    Guarantee::nothing_in_doubt,
                    {Condition::forgotten_branch,
                     may_be_of_other_group ? Verdict::unknown : Verdict::fails, service_.names(),
                     fmt::format("{} is prepared for {}, and this cluster does not know it", xid,
                                 rough(branch.age)),
                     fmt::format("Let the service reach the cluster that began it, or restore that "
                                 "cluster. As a last resort, learn the outcome from the other "
                                 "participants, and add --commit or --abort to concordat txn "
                                 "resolve {} --branch {}:{} --force --yes --reason TEXT",
                                 xid, service_.names().front(), branch.number)});
            } else if (core::is_finished(known->state) &&
                       seen_.at - known->finished_at.value_or(core::WallTime{}) >
                           time_to_end_a_branch) {
                fails(Guarantee::nothing_in_doubt, Condition::forgotten_branch,
                      fmt::format("{} is prepared for {}, although it has ended", xid,
                                  rough(branch.age)),
                      "Let the service reach the nodes, so that it asks for the outcome");
            }
        }
    }

    /// Call it after judge_branches(), where an earlier failure would hide the database's problem.
    void judge_other_xa(const DatabaseFacts& database) {
        if (database.other_xa_formats > 0) {
            fails(Guarantee::survives_crash, Condition::other_xa_format,
                  fmt::format("crash recovery can roll a branch back, because its server has "
                              "prepared XA transactions whose format id is not 1: {}",
                              database.other_xa_formats),
                  "XA RECOVER lists them. Give their program the format id 1 or another server, or "
                  "switch the service's prepared transactions off");
        }
    }

    void judge_outbox(const DatabaseFacts& database) {
        if (!database.outbox && !service_.facts->missing_tables.empty()) {
            unknown(Guarantee::events_arrive, Condition::no_outbox_facts,
                    silence_of_missing_tables());
            return;
        }
        if (!database.outbox) {
            unknown(Guarantee::events_arrive, Condition::no_outbox_facts,
                    {"the service may not read its outbox",
                     "Grant the privileges with concordat schema apply --database URL --grant "
                     "service=ROLE"});
            return;
        }
        const OutboxFacts& outbox = *database.outbox;
        if (outbox.oldest && outbox.relays == 0) {
            fails(Guarantee::events_arrive, Condition::no_relay,
                  "events wait in its outbox, and no relay holds a lease",
                  "Start concordat-relay for its database");
        } else if (outbox.oldest && *outbox.oldest >= late_event) {
            const std::string cause =
                "an event has waited in its outbox for " + rough(*outbox.oldest);
            std::string remedy =
                "concordat outbox status --relay URL shows what the relay waits for. Usually Kafka "
                "is down, or a topic is missing or has only one replica: create or replicate it";
            if (!database.is_postgres &&
                (database.standbys == 0 || database.setting("semi_sync") == "OFF")) {
                remedy += ". While semi-synchronous replication is enabled, events also wait for "
                          "the database's replica: start it";
            }
            if (*outbox.oldest >= old_event) {
                fails(Guarantee::events_arrive, Condition::old_events, cause, remedy);
            } else {
                report_.advise(Condition::late_events, service_.names(), cause, remedy);
            }
        }
        if (outbox.parked > 0) {
            fails(Guarantee::events_arrive, Condition::parked_events,
                  fmt::format("keys whose events wait behind a rejected one: {}", outbox.parked),
                  "List them with concordat outbox parked --relay URL. Then use outbox replay or "
                  "outbox skip");
        }
        if (outbox.dead > 0) {
            fails(Guarantee::events_arrive, Condition::dead_events,
                  fmt::format("events that were given up: {}", outbox.dead),
                  "List them with concordat outbox dead --relay URL. Then use outbox replay, or "
                  "delete them "
                  "from concordat_outbox_dead");
        }
        const bool is_in_use = outbox.oldest || outbox.relays > 0;
        if (!database.is_postgres && is_in_use &&
            !database.setting("sql_mode").contains("STRICT_")) {
            fails(
                Guarantee::events_arrive, Condition::lax_sql_mode,
                "its server's sql_mode is not strict, so the outbox truncates long topics and keys",
                "Add STRICT_TRANS_TABLES to the server's sql_mode, and restart the programs that "
                "publish. If each sets a strict mode itself, accept lax-sql-mode");
        }
    }

    void judge_inbox(const InboxFacts& inbox) {
        if (inbox.parked > 0) {
            fails(Guarantee::events_arrive, Condition::parked_records,
                  fmt::format("records that its consumers have parked: {}", inbox.parked),
                  "List them with concordat inbox parked --database URL. Then use inbox retry or "
                  "inbox discard");
        }
        if (inbox.blocked >= std::chrono::minutes(2)) {
            fails(Guarantee::events_arrive, Condition::blocked_consumer,
                  "a consumer has been blocked at one offset for " + rough(inbox.blocked),
                  "concordat inbox status --database URL shows the partition and the error");
        }
        if (inbox.lost_offsets > 0) {
            fails(Guarantee::events_arrive, Condition::lost_records,
                  fmt::format("offsets that Kafka deleted before a consumer read them: {}",
                              inbox.lost_offsets),
                  "concordat inbox status --database URL shows them. Reconcile your data, and then "
                  "use inbox acknowledge");
        }
    }

    const Observations& seen_;
    const Service& service_;
    Report& report_;
    bool has_failed_crash_ = false;
};

} // namespace

std::vector<std::string> Service::names() const {
    std::vector<std::string> all;
    all.reserve(participants.size());
    for (const auto& [name, definition] : participants) {
        all.push_back(name.value());
    }
    return all;
}

bool is_cut_off(const RegistrationFailure& failure) {
    // Inquiries need the same role as registrations, and admission.cpp reports its lack with these
    // words. A caller that gets 403 only for its name can still ask for outcomes.
    const bool lacks_role =
        failure.status == 403 && failure.error.contains("but this request needs");
    return lacks_role || failure.status == 0 || failure.status == 401 || failure.status == 404;
}

void judge_service(const Observations& seen, const Service& service, Report& report) {
    ServiceJudge(seen, service, report).judge();
}

} // namespace concordat::api::check
