#include "coordinator/cli/inbox/inbox_database.hpp"

#include "participant-sdk/src/postgres/libpq/connection_string.hpp"
#include "participant-sdk/src/postgres/libpq/unreadable_string.hpp"

#include <fmt/format.h>
#include <pqxx/pqxx>

#include <cstdlib>
#include <memory>

namespace concordat::cli {
namespace {

std::vector<Row> run_on_mysql(MysqlDatabase& database, const std::string& sql, const Row& values) {
    const auto result =
        database.run({sql, std::vector<MysqlValue>(values.begin(), values.end())}).value();
    std::vector<Row> rows;
    for (const auto& found : result.rows) {
        Row& row = rows.emplace_back();
        for (const auto& value : found) {
            row.push_back(value.value_or(""));
        }
    }
    return rows;
}

std::vector<Row> run_on_postgres(pqxx::connection& connection, const Settings& settings,
                                 const std::string& sql, const Row& values) {
    pqxx::work work(connection);
    work.exec(fmt::format("SET LOCAL statement_timeout = {:.0f}", settings.timeout_seconds * 1000));
    std::string filled;
    std::size_t used = 0;
    for (const char next : sql) {
        filled += next == '?' ? work.quote(values.at(used++)) : std::string(1, next);
    }
    std::vector<Row> rows;
    for (const auto& found : work.exec(filled)) {
        Row& row = rows.emplace_back();
        for (const auto& value : found) {
            row.emplace_back(value.c_str());
        }
    }
    work.commit();
    return rows;
}

ExitCode report_failure(std::string_view text, ExitCode code) {
    fmt::print(stderr, "concordat: {}{}\n", text,
               code == ExitCode::not_found ? ": run `concordat schema apply --database URL`" : "");
    return code;
}

} // namespace

std::string escaped_bytes(std::string_view bytes) {
    const std::string quoted = fmt::format("{:?}", bytes);
    return quoted.substr(1, quoted.size() - 2);
}

ExitCode report_mysql_error(const MysqlError& error) {
    constexpr unsigned no_such_table = 1146;
    if (error.code == no_such_table) {
        return report_failure(error.detail, ExitCode::not_found);
    }
    if (error.may_pass) {
        return report_failure(error.detail, ExitCode::unreachable);
    }
    return report_failure(error.detail, error.code == 0 ? ExitCode::usage : ExitCode::unhealthy);
}

ExitCode with_inbox(const InboxAddress& address, const Settings& settings,
                    const std::function<ExitCode(const InboxDatabase&)>& work) {
    if (settings.curl) {
        return report_failure("an inbox is read in its database, not by HTTP", ExitCode::usage);
    }
    if (address.database.starts_with("mysql://") || address.database.starts_with("mariadb://")) {
        MysqlOptions options{.url = address.database, .password_file = address.password_file};
        options.answer_timeout = std::chrono::ceil<std::chrono::seconds>(
            std::chrono::duration<double>(settings.timeout_seconds));
        MysqlDatabase database(options);
        try {
            return work(
                {.mysql = &database, .run = std::bind_front(run_on_mysql, std::ref(database))});
        } catch (const std::bad_expected_access<MysqlError>& failure) {
            return report_mysql_error(failure.error());
        }
    }
    if (!address.password_file.empty()) {
        return report_failure("for PostgreSQL, use PGPASSFILE instead of --password-file",
                              ExitCode::usage);
    }
    if (const std::string why = postgres::why_unreadable(address.database); !why.empty()) {
        return report_failure("--database " + why, ExitCode::usage);
    }
    ::setenv("PGCONNECT_TIMEOUT", "5", 0);
    ::setenv("PGAPPNAME", "concordat", 0);
    if (postgres::takes_any_of_several_hosts(address.database)) {
        ::setenv("PGTARGETSESSIONATTRS", "primary", 0);
    }
    std::unique_ptr<pqxx::connection> connection;
    try {
        connection = std::make_unique<pqxx::connection>(address.database);
        return work(
            {.run = std::bind_front(run_on_postgres, std::ref(*connection), std::cref(settings))});
    } catch (const pqxx::undefined_table& error) {
        const std::string_view text = error.what();
        return report_failure(text.substr(0, text.find('\n')), ExitCode::not_found);
    } catch (const std::exception& error) {
        return report_failure(error.what(),
                              connection ? ExitCode::unhealthy : ExitCode::unreachable);
    }
}

} // namespace concordat::cli
