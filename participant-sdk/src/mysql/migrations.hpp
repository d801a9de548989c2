#pragma once

// The forward migrations of migrations/participant-mysql, compiled in. The definition is generated
// by EmbedMigrations.cmake.

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

namespace concordat::mysql {

/// DDL commits by itself, so each statement can be repeated.
struct Migration {
    int version;
    std::string_view name; ///< up to version 6, that of its table after "concordat_"
    std::string_view sql;
};

/// The first migrations have the tables of branches, and the next ones outbox and inbox. The rest
/// serves other languages.
inline constexpr std::size_t branch_migrations = 4;
/// The name of a later migration, whose table the C++ SDK needs too.
inline constexpr std::string_view identity_migration = "identity";

/// In the order in which they are applied.
[[nodiscard]] std::span<const Migration> migrations() noexcept;

/// migrations/participant-mysql.sql: all migrations as one text.
[[nodiscard]] std::string_view participant_mysql_sql() noexcept;

/// Each without its semicolon.
[[nodiscard]] std::vector<std::string_view> statements_of(const Migration& migration);

} // namespace concordat::mysql
