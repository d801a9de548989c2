#pragma once

// The document of `concordat inbox status` for MySQL and MariaDB, whose inbox has no partitions.

#include "coordinator/cli/json_members.hpp"

#include <concordat/mysql.hpp>

#include <cstdint>
#include <expected>

namespace concordat::cli {

/// Counting stops at `limit` ids for each consumer and day.
[[nodiscard]] std::expected<Json, MysqlError> read_mysql_inbox(MysqlDatabase& database,
                                                               std::int64_t limit);

} // namespace concordat::cli
