#pragma once

// The text of migrations/functions/postgresql/clean_up.sql, for schemas that lack its functions.
// EmbedMigrations.cmake generates the definition.

#include <string_view>

namespace concordat::postgres {

[[nodiscard]] std::string_view clean_up_sql() noexcept;

} // namespace concordat::postgres
