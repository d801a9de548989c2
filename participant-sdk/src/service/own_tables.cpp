#include "participant-sdk/src/service/own_tables.hpp"

#include "participant-sdk/base/wire/log_lines.hpp"
#include "participant-sdk/base/wire/passwords.hpp"
#include "participant-sdk/src/postgres/connection.hpp"
#include "participant-sdk/src/postgres/libpq/connection_string.hpp"

namespace concordat::service {
namespace {

// Lists the tables and indexes that $1 would create, apart from its strings and comments.
constexpr const char* sql_missing_tables = R"sql(
    SELECT string_agg(made[2], ', ')
      FROM regexp_matches(regexp_replace($1, $$'[^']*'|--[^\n]*|/\*([^*]|\*(?!/))*\*/$$, ' ', 'g'),
                          '(TABLE|INDEX)\s+IF\s+NOT\s+EXISTS\s+((?:"[^"]+"|[\w.])+)'
                          '(?:\s+ON\s+(?:ONLY\s+)?((?:"[^"]+"|[\w.])+))?', 'gi') AS made
     WHERE CASE upper(made[1]) WHEN 'TABLE' THEN to_regclass(made[2]) IS NULL
           ELSE (parse_ident(made[2]))[1]::name NOT IN (
               SELECT relname FROM pg_index JOIN pg_class ON pg_class.oid = indexrelid
                WHERE indrelid = to_regclass(made[3])) END)sql";

void run_in_turn(pqxx::connection& connection, const std::string& sql) {
    pqxx::work transaction(connection);
    // At a stronger default level, the SQL would not see the transactions that it has waited for.
    transaction.exec("SET TRANSACTION ISOLATION LEVEL READ COMMITTED");
    // Two CREATE TABLE IF NOT EXISTS at the same time collide, so replicas take turns.
    transaction.exec("SELECT pg_advisory_xact_lock(hashtext('tables of a service'))");
    transaction.exec(sql);
    transaction.commit();
}

// PostgreSQL denies CREATE TABLE IF NOT EXISTS to a role without the privilege CREATE even if the
// table exists. That is the usual role in production, so only a missing table stops the service.
std::expected<void, PostgresError> use_existing_tables(pqxx::connection& connection,
                                                       const std::string& sql,
                                                       const std::string& denial) {
    const std::string cause = "this role may not run ServiceOptions::tables (" +
                              denial.substr(0, denial.find('\n')) + ")";
    const pqxx::result missing =
        pqxx::nontransaction(connection).exec_params(sql_missing_tables, sql);
    if (!missing[0][0].is_null()) {
        return std::unexpected(
            PostgresError{std::string(postgres::sqlstate::insufficient_privilege),
                          cause + "; let the tables' owner create " + missing[0][0].c_str()});
    }
    wire::log({LogLevel::warning, "service_tables_skipped",
               cause + ", so the service uses its tables as they are"});
    return {};
}

} // namespace

std::expected<void, PostgresError> make_own_tables(const PostgresOptions& database,
                                                   const std::string& sql) {
    const auto url = postgres::connection_string({database.url, database.password_file});
    if (!url) {
        return std::unexpected(PostgresError{{}, url.error()});
    }
    try {
        pqxx::connection connection(*url);
        try {
            run_in_turn(connection, sql);
        } catch (const pqxx::insufficient_privilege& denial) {
            return use_existing_tables(connection, sql, denial.what());
        }
        return {};
    } catch (const pqxx::insufficient_privilege& error) { // libpqxx 6 drops its SQLSTATE
        return std::unexpected(
            PostgresError{std::string(postgres::sqlstate::insufficient_privilege), error.what()});
    } catch (const pqxx::sql_error& error) {
        return std::unexpected(PostgresError{std::string(error.sqlstate()), error.what()});
    } catch (const std::exception& error) {
        return std::unexpected(PostgresError{{}, wire::without_passwords(error.what())});
    }
}

} // namespace concordat::service
