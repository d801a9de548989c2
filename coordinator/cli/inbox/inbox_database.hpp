#pragma once

// The database of a consumer. An inbox has no server of its own, so the commands work where it is.

#include "coordinator/cli/session.hpp"
#include "coordinator/cli/table.hpp"

#include <concordat/mysql.hpp>

#include <functional>
#include <string>
#include <vector>

namespace concordat::cli {

struct InboxAddress {
    std::string database;
    std::string password_file;
};

struct InboxDatabase {
    MysqlDatabase* mysql = nullptr; ///< none on PostgreSQL
    /// Runs and commits a statement with a `?` for each value. NULL is an empty cell. It throws.
    std::function<std::vector<Row>(const std::string& sql, const Row& values)> run;
};

/// Connects and calls `work`. Prints what that throws, and returns the exit code for it.
[[nodiscard]] ExitCode with_inbox(const InboxAddress& address, const Settings& settings,
                                  const std::function<ExitCode(const InboxDatabase&)>& work);

[[nodiscard]] ExitCode report_mysql_error(const MysqlError& error);

/// A record's bytes must not steer the terminal.
[[nodiscard]] std::string escaped_bytes(std::string_view bytes);

} // namespace concordat::cli
