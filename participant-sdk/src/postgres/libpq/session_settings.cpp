#include "participant-sdk/src/postgres/libpq/session_settings.hpp"

#include "participant-sdk/src/postgres/libpq/connection_string.hpp"
#include "participant-sdk/src/postgres/libpq/shared_sessions.hpp"
#include "participant-sdk/src/postgres/libpq/silent_peers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <mutex>
#include <string_view>

namespace concordat::postgres {
namespace {

// What the session has and returns to, and whether `options=…` in the connection string has set it.
// The two differ where a pooler sets what its client has asked for.
constexpr const char* sql_settings =
    "SELECT name, setting, reset_val, source = 'client', pg_backend_pid() FROM pg_settings "
    "WHERE name IN ('application_name', 'client_encoding', 'client_min_messages', 'DateStyle', "
    "'default_transaction_isolation', 'extra_float_digits', 'lock_timeout', "
    "'standard_conforming_strings', 'statement_timeout', 'synchronous_commit', 'TimeZone')";

// PgBouncer sets these in each session that it gives to the client.
bool is_carried_by_pooler(std::string_view name) {
    return name == "application_name" || name == "client_encoding" || name == "DateStyle" ||
           name == "standard_conforming_strings" || name == "TimeZone";
}

// What a setting of the SDK's sessions must be where it is `value` by itself.
std::string wanted_setting(std::string_view name, std::string_view value) {
    if (name == "client_encoding") {
        return "UTF8";
    }
    if (name == "default_transaction_isolation") {
        return "read committed";
    }
    if (name == "standard_conforming_strings") {
        return "on";
    }
    if (name == "synchronous_commit" && (value == "off" || value == "local")) {
        return "on";
    }
    if (name == "extra_float_digits" && (value == "0" || value.starts_with('-'))) {
        return "1"; // the server would round
    }
    if (name == "client_min_messages" && value == "error") {
        return "warning"; // a cancelled wait for the standby is only a warning
    }
    return std::string(value);
}

} // namespace

std::expected<std::string, std::string> conninfo_for(const ConnectionSettings& given) {
    const auto seconds = std::max<std::int64_t>(
        2, std::chrono::ceil<std::chrono::seconds>(given.connect_timeout).count());
    return connection_string({.conninfo = given.url, .password_file = given.password_file},
                             silence_limit, {{"connect_timeout", std::to_string(seconds)}});
}

std::optional<bool> probe_sharing(const ConnectionSettings& given) {
    static std::mutex mutex;
    static std::map<std::string, bool> answers;
    std::unique_lock lock(mutex);
    if (const auto known = answers.find(given.url); known != answers.end()) {
        return known->second;
    }
    lock.unlock();
    const auto conninfo = conninfo_for(given);
    const auto answer = conninfo ? shares_sessions(*conninfo) : std::nullopt;
    if (answer) {
        lock.lock();
        answers.emplace(given.url, *answer);
    }
    return answer;
}

std::expected<SessionSettings, SqlError> settings_for(Connection& connection,
                                                      const ConnectionSettings& given) {
    Rows present;
    Rows tcp_limits;
    if (auto read = connection.execute(
            {into(present, {sql_settings}), into(tcp_limits, {sql_missing_tcp_limits})});
        !read) {
        return std::unexpected(std::move(read.error()));
    }
    const bool may_be_shared = present.text(0, 4) != std::to_string(connection.backend().process) &&
                               probe_sharing(given).value_or(true);
    SessionSettings settings;
    const auto keep = [&restore = settings.restore](std::string_view name, std::string_view value) {
        restore.values.emplace_back(value);
        restore.sql += fmt::format(", set_config('{}', ${}, false)", name, restore.values.size());
    };
    for (std::size_t row = 0; !may_be_shared && row < tcp_limits.size(); ++row) {
        keep(tcp_limits.text(row, 0), tcp_limits.text(row, 1));
        settings.supplies_tcp_limit |= tcp_limits.text(row, 0) == "tcp_user_timeout";
    }
    std::string local;
    for (std::size_t row = 0; row < present.size(); ++row) {
        const std::string_view name = present.text(row, 0);
        const bool is_local = may_be_shared && !is_carried_by_pooler(name);
        const int column = is_local ? 2 : 1; // another client may have left a value
        const std::chrono::milliseconds time(present.number(row, column));
        const bool is_in_url = present.is_true(row, 3);
        std::string wanted = wanted_setting(name, present.text(row, column));
        if (name == "lock_timeout") {
            settings.lock_timeout = is_in_url ? time : given.lock_timeout;
            wanted = std::to_string(settings.lock_timeout.count());
        } else if (name == "statement_timeout") {
            settings.statement_timeout = is_in_url ? time : given.statement_timeout.value_or(time);
            wanted = std::to_string(settings.statement_timeout.count());
        }
        const bool differs = wanted != present.text(row, 2);
        // COMMIT PREPARED needs these two to wait for a standby, and runs outside a transaction.
        if (is_local && differs &&
            (name == "synchronous_commit" || name == "client_min_messages")) {
            return std::unexpected(SqlError{
                {},
                fmt::format(
                    "behind a pooler that may share sessions, a commit is only durable after "
                    "ALTER ROLE NAME SET {} = {}. Then let the pooler reconnect",
                    name, wanted),
                true});
        }
        if (is_local && name != "default_transaction_isolation") {
            local += fmt::format(", set_config('{}', '{}', true)", name, wanted);
        } else if (!is_local && differs) {
            keep(name, wanted);
        }
    }
    settings.restore.sql += local;
    settings.of_transaction = may_be_shared ? "SELECT" + local.substr(1) : "";
    return settings;
}

} // namespace concordat::postgres
