#pragma once

// What a session has prepared, and whether that still fits the tables.
//
// Why: PostgreSQL analyses a prepared statement again when one of its tables has changed, but keeps
// the types that its parameters had. After `ALTER TABLE visit ALTER at TYPE timestamptz` an INSERT
// that was prepared before still reads '2026-01-05 14:30' as a date, and stores midnight. The
// server refuses only a statement whose result has other columns.
//
// How: the transaction that prepares a statement has locked its tables, and asks for the types of
// their columns (question()). From then on condition() travels with the end of each branch, in a
// statement that is itself prepared. It compares these types, and the server never evaluates it, so
// it costs nothing. But the server analyses it again after a change, and that fails when a type
// differs. The tables are still locked then, so nothing can change behind it.
//
// Only a service's statements need that: those of the SDK say the types of their values.
//
// Threading: one thread at a time.

#include "participant-sdk/src/postgres/connection.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

namespace concordat::postgres {

class PreparedStatements {
public:
    struct Choice {
        const std::string* name = nullptr; ///< of the prepared statement; none: send the text
        bool is_new = false;               ///< it must be prepared under this name first
    };
    /// For a command that is sent now. `may_use_names`: nobody else can have taken them away.
    [[nodiscard]] Choice choose(const Command& command, bool may_use_names);
    /// The server has refused to prepare it.
    void drop(const std::string& sql);
    /// Makes names for text that cannot carry values: "EXECUTE …", with its PREPARE if need be.
    struct Call {
        std::string text;
        std::size_t statements = 0;
    };
    [[nodiscard]] Call call(const std::string& sql);

    /// A statement of a service that prepares or deallocates others.
    [[nodiscard]] bool is_about_others(const std::string& sql) const;
    /// An error of this command may come from types that its table no longer has.
    [[nodiscard]] bool may_be_outdated(const Command& command, std::string_view sqlstate) const;
    /// The present branch uses a statement of an earlier one.
    [[nodiscard]] bool has_earlier() const noexcept { return has_earlier_; }
    /// It has prepared statements that condition() does not speak for yet.
    [[nodiscard]] bool has_unknown() const noexcept { return !unknown_.empty(); }
    /// What these were prepared for. To be sent in the transaction that has prepared them.
    [[nodiscard]] Command question() const;
    void take(const Rows& answer);
    /// " WHERE true OR …", for a SELECT without FROM; empty while no table is known.
    [[nodiscard]] const std::string& condition() const noexcept { return condition_; }

    /// They are out of date, and so is what was known of their tables.
    void forget();
    /// The server has statements that will not be used again: DEALLOCATE ALL is due.
    [[nodiscard]] bool has_leftovers() const noexcept { return has_leftovers_ || has_unknown(); }
    /// The server has none any more.
    void deallocated();
    void end_branch();

private:
    struct Prepared {
        std::string name;
        std::uint64_t branch = 0; ///< that has prepared it
        bool changes_meaning = false;
    };
    [[nodiscard]] std::string next_name();
    void note_use(const std::string& sql, const Prepared& prepared, bool is_new);

    std::unordered_map<std::string, Prepared> names_; ///< by its text
    std::uint64_t last_name_ = 0;
    std::uint64_t branch_ = 0;
    bool has_earlier_ = false;
    bool has_other_meaning_ = false; ///< the branch has changed what a text means
    bool has_leftovers_ = false;
    std::vector<std::string> unknown_;
    std::unordered_set<std::string> known_;     ///< texts that condition_ speaks for
    std::map<std::string, std::string> tables_; ///< and functions: what each was, as a condition
    std::string condition_;
    unsigned mistakes_ = 0;
};

} // namespace concordat::postgres
