#include "participant-sdk/relay/mysql/readiness.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <map>
#include <string_view>
#include <vector>

namespace concordat::relay {
namespace {

constexpr unsigned table_denied = 1142;
constexpr unsigned column_denied = 1143;
constexpr unsigned no_such_table = 1146;

struct Table {
    std::string_view name;
    std::string_view column; // any
};
constexpr Table of_events{"concordat_outbox", "topic"};
constexpr Table of_leases{"concordat_outbox_lease", "owner"};
constexpr Table of_relays{"concordat_outbox_relay", "instance"};
constexpr Table of_parked{"concordat_outbox_parked", "topic"};
constexpr Table of_dead{"concordat_outbox_dead", "topic"};

struct Right {
    Duty duty;
    Table table;
    std::string_view verb;
};
constexpr Right all_rights[] = {
    {Duty::publishing, of_events, "SELECT"},   {Duty::publishing, of_events, "DELETE"},
    {Duty::publishing, of_leases, "SELECT"},   {Duty::publishing, of_leases, "UPDATE"},
    {Duty::publishing, of_relays, "SELECT"},   {Duty::publishing, of_relays, "INSERT"},
    {Duty::publishing, of_relays, "UPDATE"},   {Duty::publishing, of_relays, "DELETE"},
    {Duty::publishing, of_parked, "SELECT"},   {Duty::refused_rows, of_leases, "INSERT"},
    {Duty::refused_rows, of_parked, "INSERT"}, {Duty::refused_rows, of_parked, "UPDATE"},
    {Duty::refused_rows, of_dead, "SELECT"},   {Duty::refused_rows, of_dead, "INSERT"},
    {Duty::operators, of_events, "INSERT"},    {Duty::operators, of_parked, "DELETE"},
    {Duty::operators, of_dead, "DELETE"},
};

// The catalogue does not show rights that come from roles or patterns. EXPLAIN needs the rights of
// its statement, and changes nothing.
std::string probe_of(const Right& right) {
    const auto [table, column] = right.table;
    if (right.verb == "INSERT") {
        return fmt::format("EXPLAIN INSERT IGNORE INTO {} SET {} = ''", table, column);
    }
    if (right.verb == "UPDATE") {
        return fmt::format("EXPLAIN UPDATE {} SET {} = '' WHERE FALSE", table, column);
    }
    return fmt::format("EXPLAIN {} FROM {} WHERE FALSE",
                       right.verb == "SELECT" ? "SELECT *" : "DELETE", table);
}

// MariaDB's innodb_flush_log_at_trx_commit = 3 flushes more often than 1.
constexpr const char* sql_unsafe_settings =
    "SELECT CASE WHEN @@innodb_flush_log_at_trx_commit NOT IN (1, 3) THEN "
    "'a crash can undo published events: set innodb_flush_log_at_trx_commit to 1' "
    "WHEN @@log_bin AND @@sync_binlog <> 1 THEN "
    "'a crash can undo published events: set sync_binlog to 1' END";

constexpr const char* sql_other_engines =
    "SELECT table_name, engine FROM information_schema.tables WHERE table_schema = DATABASE() "
    "AND table_name IN ('concordat_outbox', 'concordat_outbox_lease', 'concordat_outbox_relay', "
    "'concordat_outbox_parked', 'concordat_outbox_dead') AND engine <> 'InnoDB' LIMIT 1";

} // namespace

OrError<std::string> missing_for(MysqlConnection& connection, Duty duty) {
    const auto session =
        connection.select("SELECT CONCAT(QUOTE(SUBSTRING_INDEX(CURRENT_USER(), '@', 1)), '@', "
                          "QUOTE(SUBSTRING_INDEX(CURRENT_USER(), '@', -1))), DATABASE(), @@log_bin "
                          "AND @@binlog_format = 'STATEMENT'");
    if (!session) {
        return std::unexpected(session.error());
    }
    const Cells& facts = session->at(0);
    if (facts[2] == "1") {
        return "binlog_format is STATEMENT, which cannot log the relay's writes: set it to ROW";
    }
    std::map<std::string_view, std::vector<std::string_view>> missing;
    for (const Right& right : all_rights) {
        const auto code = right.duty <= duty ? connection.error_of(probe_of(right)) : 0;
        if (!code) {
            return std::unexpected(code.error());
        }
        if (*code == no_such_table) {
            return fmt::format(
                "the table {} is missing: run `concordat schema apply --database URL`",
                right.table.name);
        }
        if (*code == table_denied || *code == column_denied) {
            missing[right.table.name].push_back(right.verb);
        }
    }
    std::string grants;
    for (const auto& [table, verbs] : missing) {
        grants += fmt::format(" GRANT {} ON `{}`.{} TO {};", fmt::join(verbs, ", "),
                              facts[1].value_or(""), table, facts[0].value_or(""));
    }
    return grants.empty() ? "" : "the user lacks rights:" + grants;
}

OrError<std::string> unsafe_setup(MysqlConnection& connection) {
    return connection.run({sql_unsafe_settings, sql_other_engines})
        .transform([](const Results& results) {
            if (results[1].rows.empty()) {
                return results[0].rows.at(0)[0].value_or("");
            }
            const Cells& table = results[1].rows[0];
            return fmt::format("the table {0} uses {1}, which has no transactions: ALTER TABLE {0} "
                               "ENGINE = InnoDB",
                               table[0].value_or(""), table[1].value_or(""));
        });
}

} // namespace concordat::relay
