#pragma once

// The privileges that a service, a relay and a backup job need in a participant's database, as SQL.
//
// Pure functions. A role's name is always quoted, so it cannot change a statement.

#include <expected>
#include <string>
#include <vector>

namespace concordat::cli {

struct Grant {
    enum class Purpose { service, relay, backup };

    Purpose purpose = Purpose::service;
    std::string role; ///< on MySQL and MariaDB, USER or USER@HOST
};

/// Reads the values of --grant, which are PURPOSE=ROLE. The error is a sentence.
[[nodiscard]] std::expected<std::vector<Grant>, std::string>
parse_grants(const std::vector<std::string>& arguments, bool is_postgres);

/// Statements without semicolons, which can be repeated. Those that may need an administrator come
/// last, so that the tables' owner can run all the others.
[[nodiscard]] std::vector<std::string> postgres_grants(const std::vector<Grant>& grants);
[[nodiscard]] std::vector<std::string> mysql_grants(const std::vector<Grant>& grants,
                                                    bool is_mariadb);

} // namespace concordat::cli
