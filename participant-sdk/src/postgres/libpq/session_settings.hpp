#pragma once

// The settings that the SDK needs in its sessions, whatever the defaults of server and role are.

#include "participant-sdk/src/postgres/connection.hpp"
#include "participant-sdk/src/store/spare_connections.hpp"

#include <chrono>
#include <expected>
#include <optional>
#include <stop_token>
#include <string>

namespace concordat::postgres {

/// What `url` says of them wins.
struct ConnectionSettings {
    std::string url;
    std::string password_file{}; ///< read for this connection
    std::chrono::milliseconds connect_timeout{5000};
    std::chrono::milliseconds lock_timeout{5000};
    /// Zero: none. Nothing: the one that the server has for this role and database.
    std::optional<std::chrono::milliseconds> statement_timeout{30000};
    /// Who waits for an answer when it is asked to stop gives the session up.
    std::stop_token stop{};
    std::string decision_url{}; ///< for a second session, which must not wait for the first
    /// The idle second sessions. All copies of these settings share them.
    std::shared_ptr<store::SpareConnections<Connection>> spares =
        std::make_shared<store::SpareConnections<Connection>>();
};

/// The text for PQconnectdb(), or why there is none.
[[nodiscard]] std::expected<std::string, std::string> conninfo_for(const ConnectionSettings& given);
/// shares_sessions(), whose first answer for a URL counts until the process ends.
[[nodiscard]] std::optional<bool> probe_sharing(const ConnectionSettings& given);

/// Returns to the role of the login. Further columns may follow.
inline constexpr const char* sql_reset_role =
    "SELECT set_config('session_authorization', NULL, false), set_config('role', NULL, false)";

struct SessionSettings {
    /// Sets the role and the settings after a RESET ALL. Further columns may follow.
    Command restore{sql_reset_role};
    std::chrono::milliseconds lock_timeout{0};      ///< zero: none
    std::chrono::milliseconds statement_timeout{0}; ///< zero: none
    bool supplies_tcp_limit = false; ///< tcp_user_timeout is the SDK's choice, not the operator's
    /// Not empty if the session may be shared. Then the SDK commits no setting, but begins each
    /// transaction with this statement.
    std::string of_transaction;
};

/// Compares a new session with what is wanted. It changes nothing.
[[nodiscard]] std::expected<SessionSettings, SqlError>
settings_for(Connection& connection, const ConnectionSettings& given);

} // namespace concordat::postgres
