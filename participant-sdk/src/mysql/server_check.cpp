#include "participant-sdk/src/mysql/server_check.hpp"

#include "participant-sdk/src/mysql/migrations.hpp"
#include "participant-sdk/src/store/outdated_schema.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <tuple>
#include <vector>

namespace concordat::mysql {
namespace {

constexpr std::chrono::seconds table_check_interval{10};
constexpr std::size_t event_migrations = 2;

using Pairs = std::map<std::string, std::string>;

std::expected<Pairs, SqlError> ask_for_pairs(SessionPool& pool, const char* sql) {
    const auto answers = pool.ask({{sql}});
    if (!answers) {
        return std::unexpected(answers.error());
    }
    Pairs pairs;
    for (const auto& row : answers->front().rows) {
        pairs[row[0].value_or("")] = row[1].value_or("");
    }
    return pairs;
}

/// A server leaves out the variables that it does not know.
std::expected<Pairs, SqlError> variables_of(SessionPool& pool) {
    return ask_for_pairs(pool, "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('read_only', "
                               "'innodb_flush_log_at_trx_commit', 'log_bin', 'sync_binlog', "
                               "'binlog_format', 'wsrep_provider', 'xa_detach_on_prepare')");
}

/// Names and engines of the SDK's tables, and of all that are not InnoDB.
std::expected<Pairs, SqlError> engines_of(SessionPool& pool) {
    return ask_for_pairs(pool, "SELECT table_name, engine FROM information_schema.tables "
                               "WHERE table_schema = DATABASE() AND table_type <> 'VIEW' "
                               "AND (engine <> 'InnoDB' OR table_name LIKE 'concordat%')");
}

std::vector<Migration> missing_in(const Pairs& engines, Style style) {
    std::vector<Migration> missing;
    for (const Migration& migration : migrations().first(branch_migrations)) {
        const bool is_needed =
            migration.name == "alarm" || (migration.name == "reservation") != (style == Style::xa);
        if (is_needed && !engines.contains(fmt::format("concordat_{}", migration.name))) {
            missing.push_back(migration);
        }
    }
    return missing;
}

std::string why_missing(const Migration& migration) {
    return fmt::format("the table concordat_{} is missing, or the user has no rights on it: run "
                       "the SQL of `concordat schema print --for mysql`",
                       migration.name);
}

std::string problem_of_xa(Pairs& variables, Style style) {
    if (style != Style::xa) {
        return {};
    }
    if (const std::string& cluster = variables["wsrep_provider"];
        !cluster.empty() && cluster != "none") {
        return "the server belongs to a Galera cluster, which has no XA: use "
               "MysqlReservationResource";
    }
    // A session could set it for itself only with an administrator's rights.
    if (variables["xa_detach_on_prepare"] != "ON") {
        return "xa_detach_on_prepare is OFF, so a prepared branch stays with its connection: set "
               "it to ON";
    }
    return {};
}

std::string problem_of_settings(Pairs& variables) {
    // MariaDB's 3 flushes more often than 1.
    if (const std::string& flush = variables["innodb_flush_log_at_trx_commit"];
        flush != "1" && flush != "3") {
        return fmt::format("innodb_flush_log_at_trx_commit is {}, so a crash can lose votes and "
                           "commits: set it to 1",
                           flush);
    }
    if (variables["log_bin"] == "ON" && variables["sync_binlog"] != "1") {
        return fmt::format("sync_binlog is {}, so a crash can lose votes and commits: set it to 1",
                           variables["sync_binlog"]);
    }
    if (variables["log_bin"] == "ON" && variables["binlog_format"] == "STATEMENT") {
        return "binlog_format is STATEMENT, which cannot log writes at READ COMMITTED: set it to "
               "ROW";
    }
    return {};
}

std::string problem_of_tables(SessionPool& pool) {
    const auto engines = engines_of(pool);
    if (!engines) {
        return engines.error().message;
    }
    if (const auto missing = missing_in(*engines, pool.style()); !missing.empty()) {
        return why_missing(missing.front());
    }
    // The SDK's branches call no procedure, so this is the newest part of the schema that they
    // need.
    if (!engines->contains("concordat_identity")) {
        pool.close_idle(); // only a new connection sees a grant on the whole database
        return store::outdated_schema();
    }
    const std::vector<std::string>& ignored = pool.options().ignored_tables;
    for (const auto& [table, engine] : *engines) {
        if (engine != "InnoDB" && std::ranges::find(ignored, table) == ignored.end()) {
            return fmt::format("the table {0} uses {1}, so an abort would not undo its writes: "
                               "ALTER TABLE {0} ENGINE = InnoDB, or name it in ignored_tables if "
                               "no branch writes it",
                               table, engine);
        }
    }
    return {};
}

std::string problem_of_recovery(SessionPool& pool) {
    const auto listed = pool.ask({{.sql = "XA RECOVER", .keeps_rows = false}});
    return listed ? "" : error_of_xa_recover(listed.error()).message;
}

/// The table or procedure that a statement creates, or an empty text.
std::string created_by(std::string_view statement) {
    constexpr std::string_view before = " IF NOT EXISTS ";
    const std::size_t at = statement.find(before);
    const auto rest = at == std::string_view::npos ? "" : statement.substr(at + before.size());
    return std::string(rest.substr(0, rest.find_first_of(" (")));
}

/// Sends no CREATE for what exists: it could wait for a prepared branch.
std::expected<void, SqlError> create_missing(SessionPool& pool, std::span<const Migration> wanted) {
    const auto existing = ask_for_pairs(
        pool, "SELECT CAST(table_name AS BINARY), '' FROM information_schema.tables "
              "WHERE table_schema = DATABASE() UNION ALL SELECT CAST(routine_name AS BINARY), '' "
              "FROM information_schema.routines WHERE routine_schema = DATABASE()");
    if (!existing) {
        return std::unexpected(existing.error());
    }
    for (const Migration& migration : wanted) {
        for (const std::string_view statement : statements_of(migration)) {
            if (existing->contains(created_by(statement))) {
                continue;
            }
            if (const auto made = pool.ask({{std::string(statement)}}); !made) {
                return std::unexpected(made.error());
            }
        }
    }
    return {};
}

} // namespace

SqlError error_of_xa_recover(SqlError error) {
    constexpr unsigned xa_failure = 1401;
    if (error.code == xa_failure || error.code == code::right_missing) {
        error.code = code::right_missing;
        error.message = "the user cannot list prepared branches, so the service cannot abort them: "
                        "GRANT XA_RECOVER_ADMIN ON *.* TO the service's user";
    }
    return error;
}

std::expected<void, MysqlError> prepare_database(SessionPool& pool) {
    auto variables = variables_of(pool);
    if (!variables) {
        return std::unexpected(public_error(variables.error()));
    }
    if (std::string problem = problem_of_xa(*variables, pool.style()); !problem.empty()) {
        return std::unexpected(MysqlError{0, std::move(problem)});
    }
    const auto engines = engines_of(pool);
    if (!engines) {
        return std::unexpected(public_error(engines.error()));
    }
    for (const Migration& migration : missing_in(*engines, pool.style())) {
        if (!pool.options().make_tables) {
            return std::unexpected(MysqlError{0, why_missing(migration)});
        }
        const std::string_view statement = statements_of(migration).front();
        if (const auto made = pool.ask({{std::string(statement)}}); !made) {
            MysqlError error = public_error(made.error());
            error.detail = fmt::format("{} ({})", why_missing(migration), error.detail);
            return std::unexpected(std::move(error));
        }
    }
    if (pool.options().make_tables) { // problem() tells if the table of ids is still missing
        std::vector<Migration> wanted;
        // First, because the user may lack the right to create the procedures of the others.
        std::ranges::copy_if(migrations(), std::back_inserter(wanted),
                             [](const Migration& one) { return one.name == identity_migration; });
        std::ranges::copy(migrations().subspan(branch_migrations, event_migrations),
                          std::back_inserter(wanted));
        std::ranges::copy_if(migrations(), std::back_inserter(wanted),
                             [](const Migration& one) { return one.name == "fence"; });
        std::ignore = create_missing(pool, wanted);
    }
    return {};
}

std::string ServerCheck::problem(SessionPool& pool) {
    auto variables = variables_of(pool);
    if (!variables && variables.error().is_lost) {
        variables = variables_of(pool); // on a new connection
    }
    if (!variables) {
        return variables.error().message;
    }
    if ((*variables)["read_only"] != "OFF") {
        pool.close_idle(); // a new connection may reach the new primary
        return takes_no_writes;
    }
    std::string problem = problem_of_xa(*variables, pool.style());
    if (problem.empty()) {
        problem = problem_of_settings(*variables);
    }
    if (problem.empty() && pool.style() == Style::xa) {
        problem = problem_of_recovery(pool);
    }
    if (problem.empty() && Clock::now() >= tables_are_good_until_.load()) {
        problem = problem_of_tables(pool);
        if (problem.empty()) {
            tables_are_good_until_ = Clock::now() + table_check_interval;
        }
    }
    return problem;
}

} // namespace concordat::mysql

namespace concordat {

std::expected<void, MysqlError> complete_mysql_schema(const MysqlOptions& options) {
    constexpr unsigned database_denied = 1044;
    mysql::SessionPool pool(options, mysql::Style::local_transactions);
    auto made = mysql::create_missing(pool, mysql::migrations());
    if (made) {
        return {};
    }
    if (made.error().code == database_denied || made.error().code == mysql::code::table_denied) {
        made.error().message += ": the user needs CREATE, CREATE ROUTINE, INSERT and SELECT";
    } else if (made.error().code == mysql::code::syntax) {
        made.error().message += ": the procedures need MySQL 8.0.30, MariaDB 10.6, or newer";
    }
    return std::unexpected(mysql::public_error(made.error()));
}

} // namespace concordat
