#pragma once

// Turns a statement and its values into the text that the server gets.
//
// Why text: prepared statements cannot travel together in one round trip. The text is right for the
// character set and the sql_mode that Session sets.
//
// Threading: pure. Errors: a sentence, which quotes no value.

#include <concordat/mysql.hpp>

#include <expected>
#include <string>
#include <string_view>

namespace concordat::mysql {

struct SqlText {
    std::string sql;
    std::string verb; ///< the first word, in capitals
};

/// A string literal.
[[nodiscard]] std::string quoted(std::string_view text);

/// Replaces each ? outside quotes and comments by its value. Refuses a second statement, and
/// comments that the server executes.
[[nodiscard]] std::expected<SqlText, std::string> text_of(const MysqlStatement& statement);

/// Whether a statement in SHOW PROCESSLIST may be the XA PREPARE of `id`, which is 'xid','branch'.
/// Replicas in other languages spell it differently, and the list cuts it after 100 characters.
[[nodiscard]] bool may_prepare(std::string_view statement, std::string_view id);

} // namespace concordat::mysql
