#include "coordinator/cli/cuts/databases.hpp"

#include "participant-sdk/base/wire/passwords.hpp"
#include "participant-sdk/src/postgres/libpq/connection_string.hpp"
#include "participant-sdk/src/postgres/libpq/unreadable_string.hpp"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <array>

namespace concordat::cli {
namespace {

constexpr const char* sql_standby = R"(
SELECT 'it is a standby, which may lag behind the cut', 'Name the primary in --database'
 WHERE pg_is_in_recovery())";

/// Connection strings by participant. Errors do not quote an argument, which may hold a password.
CutResult<std::map<std::string, std::string>>
parse_databases(const std::vector<std::string>& arguments) {
    std::map<std::string, std::string> urls;
    for (std::string argument : arguments) {
        // A Kubernetes Secret keeps the line break at the end of the file from which it was made.
        argument.erase(argument.find_last_not_of("\r\n") + 1);
        const std::size_t end = argument.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-");
        if (end == 0 || end == std::string::npos || argument[end] != '=' ||
            end + 1 == argument.size()) {
            return std::unexpected(
                CutFailure{ExitCode::usage, "--database must be PARTICIPANT=URL",
                           "For example: --database orders=postgresql://localhost/orders"});
        }
        const std::string name = argument.substr(0, end);
        const std::string url = argument.substr(end + 1);
        if (url.starts_with("mysql://") || url.starts_with("mariadb://")) {
            return std::unexpected(database_failure(
                ExitCode::usage, name,
                "MySQL and MariaDB have neither exported snapshots nor restore points",
                "For a report, use the call cut of a client: see docs/guides/cuts.md"));
        }
        if (const std::string why = postgres::why_unreadable(url); !why.empty()) {
            return std::unexpected(
                database_failure(ExitCode::usage, name, "the connection string " + why));
        }
        if (!urls.emplace(name, url).second) {
            return std::unexpected(database_failure(ExitCode::usage, name, "it is named twice",
                                                    "Give one --database for each participant"));
        }
    }
    return urls;
}

PGconn* open_postgres(const std::string& url, std::chrono::seconds timeout) {
    const std::string seconds = std::to_string(timeout.count());
    // "primary" also finds one whose role is read-only by default, which is enough for a cut.
    const char* wanted = postgres::takes_any_of_several_hosts(url) ? "primary" : "";
    // The URL comes last and overrides the others. Keepalives protect a session that idles for
    // hours.
    const std::array<const char*, 6> keywords{
        "connect_timeout",      "keepalives_idle", "fallback_application_name",
        "target_session_attrs", "dbname",          nullptr};
    const std::array<const char*, 6> values{seconds.c_str(), "60",        "concordat cut",
                                            wanted,          url.c_str(), nullptr};
    return PQconnectdbParams(keywords.data(), values.data(), 1);
}

/// Returns when PQgetResult() will not block.
CutResult<> await_result(const std::string& participant, PGconn* connection,
                         std::chrono::steady_clock::time_point deadline) {
    while (PQisBusy(connection) != 0) {
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(
            deadline - std::chrono::steady_clock::now());
        pollfd readable{.fd = PQsocket(connection), .events = POLLIN, .revents = 0};
        if (::poll(&readable, 1, std::max(0, static_cast<int>(left.count()))) == 0) {
            return std::unexpected(
                database_failure(ExitCode::unreachable, participant, "no answer within --timeout",
                                 "Check the server, and its locks in pg_stat_activity"));
        }
        if (PQconsumeInput(connection) == 0) {
            return std::unexpected(
                database_failure(ExitCode::unreachable, participant, PQerrorMessage(connection)));
        }
    }
    return {};
}

CutResult<Databases::Rows> read_rows(const std::string& participant, PGconn* connection,
                                     std::chrono::steady_clock::time_point deadline) {
    Databases::Rows rows;
    while (true) {
        if (const auto ready = await_result(participant, connection, deadline); !ready) {
            return std::unexpected(ready.error());
        }
        const std::unique_ptr<PGresult, decltype(&PQclear)> result(PQgetResult(connection),
                                                                   &PQclear);
        if (result == nullptr) {
            return rows;
        }
        const ExecStatusType status = PQresultStatus(result.get());
        if (status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK &&
            status != PGRES_EMPTY_QUERY) {
            return std::unexpected(database_failure(ExitCode::refused, participant,
                                                    PQresultErrorMessage(result.get())));
        }
        for (int row = 0; row < PQntuples(result.get()); ++row) {
            auto& cells = rows.emplace_back();
            for (int column = 0; column < PQnfields(result.get()); ++column) {
                cells.emplace_back(PQgetvalue(result.get(), row, column));
            }
        }
    }
}

} // namespace

CutFailure database_failure(ExitCode code, const std::string& participant, std::string cause,
                            std::string remedy) {
    cause.erase(cause.find_last_not_of('\n') + 1);
    return {
        code,
        fmt::format("database of {}: {}", participant, wire::without_passwords(std::move(cause))),
        std::move(remedy)};
}

CutResult<Databases> Databases::connect(const std::vector<std::string>& arguments,
                                        double timeout_seconds) {
    const auto urls = parse_databases(arguments);
    if (!urls) {
        return std::unexpected(urls.error());
    }
    Databases databases;
    databases.timeout_ =
        std::chrono::ceil<std::chrono::seconds>(std::chrono::duration<double>(timeout_seconds));
    for (const auto& [name, url] : *urls) {
        Connection connection(open_postgres(url, databases.timeout_), &PQfinish);
        if (PQstatus(connection.get()) != CONNECTION_OK) {
            return std::unexpected(
                database_failure(ExitCode::unreachable, name, PQerrorMessage(connection.get())));
        }
        databases.connections_.emplace(name, std::move(connection));
    }
    if (const auto checked = databases.check(sql_standby); !checked) {
        return std::unexpected(checked.error());
    }
    return databases;
}

CutResult<Databases::Results> Databases::query(const char* sql,
                                               const std::vector<std::string>& parameters) {
    return query_at(participants(), sql, parameters);
}

CutResult<Databases::Results> Databases::query_at(const std::vector<std::string>& names,
                                                  const char* sql,
                                                  const std::vector<std::string>& parameters) {
    std::vector<const char*> values(parameters.size());
    std::ranges::transform(parameters, values.begin(),
                           [](const std::string& text) { return text.c_str(); });
    for (const std::string& name : names) {
        const Connection& connection = connections_.at(name);
        const int sent =
            values.empty()
                ? PQsendQuery(connection.get(), sql)
                : PQsendQueryParams(connection.get(), sql, static_cast<int>(values.size()), nullptr,
                                    values.data(), nullptr, nullptr, 0);
        if (sent == 0) {
            return std::unexpected(
                database_failure(ExitCode::unreachable, name, PQerrorMessage(connection.get())));
        }
    }
    const auto deadline = std::chrono::steady_clock::now() + timeout_;
    Results results;
    for (const std::string& name : names) {
        auto rows = read_rows(name, connections_.at(name).get(), deadline);
        if (!rows) {
            return std::unexpected(rows.error());
        }
        results.emplace(name, std::move(*rows));
    }
    return results;
}

CutResult<> Databases::check(const char* sql) {
    const auto results = query(sql);
    if (!results) {
        return std::unexpected(results.error());
    }
    for (const auto& [name, rows] : *results) {
        if (!rows.empty()) {
            return std::unexpected(
                database_failure(ExitCode::refused, name, rows.front().at(0), rows.front().at(1)));
        }
    }
    return {};
}

std::vector<std::string> Databases::participants() const {
    std::vector<std::string> names;
    names.reserve(connections_.size());
    for (const auto& [name, connection] : connections_) {
        names.push_back(name);
    }
    return names;
}

std::string Databases::address(const std::string& participant) const {
    const PGconn* connection = connections_.at(participant).get();
    return fmt::format("{}:{}", PQhost(connection), PQport(connection));
}

} // namespace concordat::cli
