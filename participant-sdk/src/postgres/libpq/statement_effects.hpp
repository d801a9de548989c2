#pragma once

// What a service's statement does to those that follow it in its session.
//
// Why: a text that is prepared means what its names and literals meant then. The server finds the
// tables again when search_path or role have changed, but keeps the types of parameters and the
// values of literals.
//
// By its words, so a function that does the same unseen is not found.

#include <algorithm>
#include <array>
#include <cctype>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

namespace concordat::postgres {

enum class Effect : std::uint8_t {
    none,
    changes_meaning,    ///< names may mean other tables, or literals other values
    changes_statements, ///< it prepares or deallocates statements
};

/// In lower case, behind spaces, parentheses and comments.
[[nodiscard]] inline std::string first_word(std::string_view text) {
    for (;;) {
        text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n("), text.size()));
        const bool is_line = text.starts_with("--");
        if (!is_line && !text.starts_with("/*")) {
            break;
        }
        const std::size_t end = text.find(is_line ? "\n" : "*/");
        text.remove_prefix(end == std::string_view::npos ? text.size() : end + (is_line ? 1 : 2));
    }
    std::string word;
    for (const char c : text) {
        const auto code = static_cast<unsigned char>(c);
        if (std::isalpha(code) == 0 && c != '_') {
            break;
        }
        word += static_cast<char>(std::tolower(code));
    }
    return word;
}

/// `words` in lower case.
[[nodiscard]] inline bool has_any(std::string_view text,
                                  std::initializer_list<std::string_view> words) {
    const auto is_same = [](char c, char lower) {
        return std::tolower(static_cast<unsigned char>(c)) == lower;
    };
    return std::ranges::any_of(words, [&](std::string_view word) {
        return !std::ranges::search(text, word, is_same).empty();
    });
}

[[nodiscard]] inline Effect effect_of(std::string_view sql) {
    constexpr std::array<std::string_view, 12> about_data{
        "select", "insert", "update", "delete",    "with",    "merge",
        "values", "table",  "lock",   "savepoint", "release", "notify"};
    const std::string word = first_word(sql);
    const bool is_about_data = std::ranges::find(about_data, word) != about_data.end();
    if (is_about_data ? has_any(sql, {"set_config"}) : word == "set") {
        // The name of the setting may be a parameter.
        return has_any(sql, {"search_path", "schema", "role", "authorization", "zone", "datestyle",
                             "intervalstyle", "set_config($"})
                   ? Effect::changes_meaning
                   : Effect::none;
    }
    if (is_about_data) {
        return Effect::none;
    }
    return has_any(sql, {"prepare", "deallocate", "discard"}) ? Effect::changes_statements
                                                              : Effect::changes_meaning;
}

/// For one statement. It is also true for a text whose first word cannot be found.
[[nodiscard]] inline bool may_end_transaction(std::string_view sql) {
    constexpr std::array<std::string_view, 6> words{"commit", "end",     "rollback",
                                                    "abort",  "prepare", ""};
    return std::ranges::find(words, first_word(sql)) != words.end();
}

/// 'now' or 'today' as a literal, which the server reads when it prepares the statement.
[[nodiscard]] inline bool reads_clock_early(std::string_view sql) {
    constexpr std::array<std::string_view, 4> words{"now", "today", "tomorrow", "yesterday"};
    for (std::size_t at = sql.find('\''); at != std::string_view::npos;
         at = sql.find('\'', at + 1)) {
        if (std::ranges::find(words, first_word(sql.substr(at + 1))) != words.end()) {
            return true;
        }
    }
    return false;
}

} // namespace concordat::postgres
