#pragma once

// What the SDK reads from the text of a service's statement.
//
// It goes by words, so it does not see what a function or a trigger does.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace concordat::postgres {

/// Whether it is a query, an INSERT, an UPDATE, a DELETE or a MERGE.
[[nodiscard]] bool is_about_rows(std::string_view sql);

/// Whether INSERT, UPDATE, DELETE or MERGE occurs outside its literals and comments.
[[nodiscard]] bool has_word_of_write(std::string_view sql);

/// Whether later names may mean other tables, or later literals other values. The server finds the
/// tables of a prepared statement again when search_path or role have changed, but keeps the types
/// of its parameters and the values of its literals.
[[nodiscard]] bool may_change_meaning(std::string_view sql);

/// It is also true for a text that begins with no word.
[[nodiscard]] bool may_end_transaction(std::string_view sql);

/// Whether it creates a savepoint.
[[nodiscard]] bool is_savepoint(std::string_view sql);

/// Whether it releases a savepoint.
[[nodiscard]] bool is_release(std::string_view sql);

/// Whether it rolls back, to a savepoint or altogether.
[[nodiscard]] bool is_rollback(std::string_view sql);

/// The name in a SAVEPOINT or a RELEASE. Names that differ only in case or quotes count as equal.
[[nodiscard]] std::string savepoint_name(std::string_view sql);

/// Whether a value has a word such as now or today, which a date or a time may take for the clock.
[[nodiscard]] bool names_moment(std::string_view value);

/// 'now' or 'today' as a literal, which the server reads when it prepares the statement.
[[nodiscard]] bool reads_clock_early(std::string_view sql);

/// The highest number among $1, $2, …
[[nodiscard]] std::size_t placeholders_in(std::string_view sql);

/// Part of the message of the error below, whose SQLSTATE is sqlstate::undefined_object.
inline constexpr std::string_view no_row_changed = "concordat: no row changed";

/// Wraps a write in a statement with the same parameters, which fails if no row changes. Returns
/// nothing if a server with this PQserverVersion() cannot nest the write in WITH.
[[nodiscard]] std::optional<std::string> failing_without_row(std::string_view sql, int version);

/// Whether it names pg_advisory_lock() or its kin, whose locks outlast a transaction.
[[nodiscard]] bool names_session_lock(std::string_view sql);
/// Whether it names pg_advisory_unlock() or its kin.
[[nodiscard]] bool names_unlock(std::string_view sql);
/// Whether it names statement_timeout.
[[nodiscard]] bool names_time_limit(std::string_view sql);
/// Whether it names currval() or lastval().
[[nodiscard]] bool names_last_number(std::string_view sql);

} // namespace concordat::postgres
