#include "participant-sdk/src/postgres/libpq/session_settings.hpp"

#include "participant-sdk/src/postgres/libpq/silent_peers.hpp"

#include <fmt/format.h>

#include <string_view>

namespace concordat::postgres {
namespace {

// What the session has and returns to, and whether `options=…` in the connection string has set it.
// The two differ where a pooler sets what its client has asked for.
constexpr const char* sql_settings =
    "SELECT name, setting, reset_val, source = 'client' FROM pg_settings WHERE name IN ("
    "'application_name', 'client_encoding', 'client_min_messages', 'DateStyle', "
    "'default_transaction_isolation', 'lock_timeout', 'standard_conforming_strings', "
    "'statement_timeout', 'synchronous_commit', 'TimeZone')";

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
    if (name == "client_min_messages" && value == "error") {
        return "warning"; // a cancelled wait for the standby is only a warning
    }
    return std::string(value);
}

} // namespace

std::expected<SessionSettings, SqlError> settings_for(Connection& connection,
                                                      const ConnectionSettings& given) {
    Rows present;
    Rows tcp_limits;
    if (auto read = connection.execute(
            {into(present, {sql_settings}), into(tcp_limits, {sql_missing_tcp_limits})});
        !read) {
        return std::unexpected(std::move(read.error()));
    }
    SessionSettings settings;
    const auto keep = [&restore = settings.restore](std::string_view name, std::string_view value) {
        restore.values.emplace_back(value);
        restore.sql += fmt::format(", set_config('{}', ${}, false)", name, restore.values.size());
    };
    for (std::size_t row = 0; row < tcp_limits.size(); ++row) {
        keep(tcp_limits.text(row, 0), tcp_limits.text(row, 1));
        settings.supplies_tcp_limit |= tcp_limits.text(row, 0) == "tcp_user_timeout";
    }
    for (std::size_t row = 0; row < present.size(); ++row) {
        const std::string_view name = present.text(row, 0);
        const std::chrono::milliseconds time(present.number(row, 1));
        const bool is_in_url = present.is_true(row, 3);
        std::string wanted = wanted_setting(name, present.text(row, 1));
        if (name == "lock_timeout") {
            settings.lock_timeout = is_in_url ? time : given.lock_timeout;
            wanted = std::to_string(settings.lock_timeout.count());
        } else if (name == "statement_timeout") {
            settings.statement_timeout = is_in_url ? time : given.statement_timeout.value_or(time);
            wanted = std::to_string(settings.statement_timeout.count());
        }
        if (wanted != present.text(row, 2)) {
            keep(name, wanted);
        }
    }
    return settings;
}

} // namespace concordat::postgres
