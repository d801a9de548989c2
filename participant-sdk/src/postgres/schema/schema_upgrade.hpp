#pragma once

// The migrations that a service's database lacks, and one attempt to run them.
//
// Why attempts, and two kinds of them: a migration needs tables for itself, and a prepared branch
// keeps them until the service that prepared it has finished it. So a service must never wait for
// new tables before it starts; a program that only makes tables may, and tells what it waits for.
//
// Threading: any thread. Effect of an error: migrations that were committed stay, the one that
// failed left nothing.

#include "participant-sdk/src/postgres/connection.hpp"

#include <concordat/postgres.hpp>

#include <chrono>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

namespace concordat::postgres {

struct SchemaPlace {
    std::string url;
    std::string password_file;
};

enum class Urgency : std::uint8_t {
    at_once,        ///< waits for tables as long as the connection string says, else 2 s
    beside_service, ///< hardly waits, for everybody who wants a table waits behind it
};

struct UpgradeFailure {
    PostgresError error;
    /// The tables are there in an earlier form, with which a service can start, and the attempt may
    /// succeed later or under another role.
    bool may_wait = false;
};

/// Nothing is missing afterwards. An attempt that is stopped fails within moments.
[[nodiscard]] std::expected<void, UpgradeFailure>
upgrade_schema(const SchemaPlace& place, Urgency urgency, const std::stop_token& stop = {});

/// Tries again and again, on a thread of its own, until nothing is missing or the process ends.
void upgrade_schema_later(const SchemaPlace& place);

/// By default the session has the role's statement_timeout.
[[nodiscard]] std::expected<std::unique_ptr<Connection>, PostgresError>
connect_for_schema(const SchemaPlace& place, const std::stop_token& stop = {},
                   std::optional<std::chrono::milliseconds> statement_timeout = {});

} // namespace concordat::postgres
