#pragma once

// What a session has prepared, and whether that still fits the tables.
//
// Why: PostgreSQL analyses a prepared statement again when one of its tables has changed, but keeps
// the types that its parameters had. After `ALTER TABLE visit ALTER at TYPE timestamptz` an INSERT
// that was prepared before still reads '2026-01-05 14:30' as a date, and stores midnight. The
// server refuses only a statement whose result has other columns.
//
// How: preparing a statement locks its tables, and types_query() then reads the types of their
// columns. From then on condition() travels with the end of each transaction, in a statement that
// is itself prepared. It compares these types, and the server never evaluates it, so it costs
// nothing. But the server analyses it again after a change, and that fails when a type differs.
// The tables are still locked then, so nothing can change behind it. It also fails if another
// transaction has locked a table that only earlier work has used, so that it never waits.
//
// Only a service's statements need that: those of the SDK say the types of their values.
//
// The cache also remembers which statements only read tables, and run no code of the service in the
// server. They leave nothing in the session, and need a check of their own tables alone.
//
// Threading: one thread at a time.

#include "participant-sdk/src/postgres/connection.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

namespace concordat::postgres {

/// A query for the functions that a text may name and that may have effects, with their languages.
/// `text` is an SQL expression.
[[nodiscard]] std::string sql_functions_with_effects(std::string_view text);

class StatementCache {
public:
    /// The name under which the text is prepared, or null.
    [[nodiscard]] const std::string* find(const std::string& sql) const;
    /// Returns the name under which the caller must prepare the text, or null if it must not.
    [[nodiscard]] const std::string* add(const std::string& sql, bool is_of_service);
    /// The server has not prepared it after all.
    void remove(const std::string& sql) { names_.erase(sql); }

    /// Reads the types for which the text was prepared. It must run in the same transaction.
    [[nodiscard]] static Command types_query(const std::string& sql);
    void add_types(const Rows& answer);
    /// " WHERE true OR …", for a SELECT without FROM; empty while no table is known.
    [[nodiscard]] const std::string& condition() const noexcept { return condition_; }

    /// Whether the text is a prepared query, and reading_query() has not been answered for it.
    [[nodiscard]] bool may_only_read(const std::string& sql) const;
    /// Asks whether the text only reads. It must follow it in a transaction without other work.
    [[nodiscard]] static Command reading_query(const std::string& sql);
    void add_reading(const std::string& sql, const Rows& answer);
    /// Null unless the text only reads. Else the statement that checks its types, or an empty one.
    [[nodiscard]] const std::string* check_of_read(const std::string& sql) const;

    /// Forgets all statements, and takes no new ones until deallocated().
    void clear();
    /// clear(), because a table has changed.
    void outdate();
    /// clear() for the rest of the session, because something else changes its statements.
    void disable();
    [[nodiscard]] bool needs_deallocation() const noexcept { return needs_deallocation_; }
    /// Call it after DEALLOCATE ALL.
    void deallocated() noexcept { needs_deallocation_ = false; }

private:
    std::unordered_map<std::string, std::string> names_; ///< by their texts
    /// The answers of check_of_read() by their texts, or nothing if the text does more than read.
    std::unordered_map<std::string, std::optional<std::string>> reads_;
    std::string condition_;
    bool needs_deallocation_ = true; ///< a pooler may pass on a session with statements of others
    bool is_disabled_ = false;
    unsigned times_outdated_ = 0;
};

} // namespace concordat::postgres
