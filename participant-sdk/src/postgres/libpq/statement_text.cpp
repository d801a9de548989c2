#include "participant-sdk/src/postgres/libpq/statement_text.hpp"

#include "participant-sdk/base/wire/characters.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <initializer_list>

namespace concordat::postgres {
namespace {

using Words = std::initializer_list<std::string_view>;

bool is_digit(char c) {
    return c >= '0' && c <= '9';
}

bool is_letter(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' ||
           static_cast<unsigned char>(c) >= 0x80;
}

bool is_same_letter(char c, char lower) {
    return wire::in_lower_case(c) == lower;
}

// Here and below, `words` are in lower case.
bool is_any(std::string_view token, Words words) {
    return std::ranges::any_of(words, [token](std::string_view word) {
        return std::ranges::equal(token, word, is_same_letter);
    });
}

bool has_any(std::string_view text, Words words) {
    return std::ranges::any_of(words, [text](std::string_view word) {
        return !std::ranges::search(text, word, is_same_letter).empty();
    });
}

// Splits SQL as PostgreSQL does with standard_conforming_strings. A token is a word, a placeholder,
// a quoted text with its quotes, or one other character. An unclosed comment is a token too.
class Tokens {
public:
    explicit Tokens(std::string_view sql) : rest_(sql) {}

    // The token is empty at the end.
    std::string_view next() {
        for (;;) {
            take(rest_.find_first_not_of(" \t\r\n\f\v"));
            if (rest_.starts_with("--")) {
                take(rest_.find_first_of("\r\n"));
            } else if (!rest_.starts_with("/*")) {
                return take(rest_.empty() ? 0 : end_of_token());
            } else if (const std::size_t end = end_of_comment(); end != unclosed) {
                take(end);
            } else {
                return take(unclosed);
            }
        }
    }

private:
    static constexpr std::size_t unclosed = std::string_view::npos;

    std::string_view take(std::size_t length) {
        const std::string_view taken = rest_.substr(0, length);
        rest_.remove_prefix(taken.size());
        return taken;
    }

    [[nodiscard]] std::size_t end_of_comment() const {
        for (std::size_t at = 0, depth = 0; at < rest_.size();) {
            const std::string_view pair = rest_.substr(at, 2);
            at += pair == "/*" || pair == "*/" ? 2U : 1U;
            if (pair == "/*") {
                ++depth;
            } else if (pair == "*/" && --depth == 0) {
                return at;
            }
        }
        return unclosed;
    }

    [[nodiscard]] std::size_t end_of_token() const {
        const char first = rest_.front();
        if (first == '\'' || first == '"' || is_any(rest_.substr(0, 2), {"e'"})) {
            return end_of_quotes();
        }
        if (first != '$' && !is_letter(first)) {
            return 1;
        }
        std::size_t end = 1;
        while (end < rest_.size() && (is_letter(rest_[end]) || is_digit(rest_[end]) ||
                                      (rest_[end] == '$' && first != '$'))) {
            ++end;
        }
        if (!rest_.substr(end).starts_with('$')) {
            return end;
        }
        const std::string_view tag = rest_.substr(0, end + 1); // as in $tag$ text $tag$
        const std::size_t closing = rest_.find(tag, tag.size());
        return closing == unclosed ? unclosed : closing + tag.size();
    }

    [[nodiscard]] std::size_t end_of_quotes() const {
        const bool has_escapes = is_letter(rest_.front());
        const char quote = has_escapes ? '\'' : rest_.front();
        for (std::size_t at = has_escapes ? 2 : 1; at < rest_.size(); ++at) {
            if (rest_[at] == quote && !rest_.substr(at + 1).starts_with(quote)) {
                return at + 1;
            }
            if (rest_[at] == quote || (has_escapes && rest_[at] == '\\')) {
                ++at;
            }
        }
        return unclosed;
    }

    std::string_view rest_;
};

std::string_view first_word(std::string_view sql) {
    Tokens tokens(sql);
    std::string_view token = tokens.next();
    while (token == "(") {
        token = tokens.next();
    }
    return !token.empty() && is_letter(token.front()) ? token : std::string_view();
}

bool is_write(std::string_view word) {
    return is_any(word, {"insert", "update", "delete", "merge"});
}

bool is_read(std::string_view word) {
    return is_any(word, {"select", "values", "table"});
}

} // namespace

bool is_about_rows(std::string_view sql) {
    const std::string_view word = first_word(sql);
    return is_read(word) || is_write(word) || is_any(word, {"with"});
}

bool has_word_of_write(std::string_view sql) {
    Tokens tokens(sql);
    std::string_view token = tokens.next();
    while (!token.empty() && !is_write(token)) {
        token = tokens.next();
    }
    return !token.empty();
}

bool may_change_meaning(std::string_view sql) {
    const std::string_view word = first_word(sql);
    if (is_about_rows(sql) ? has_any(sql, {"set_config"}) : is_any(word, {"set"})) {
        // The name of the setting may be a parameter.
        return has_any(sql, {"search_path", "schema", "role", "authorization", "zone", "datestyle",
                             "intervalstyle", "set_config($"});
    }
    return !is_about_rows(sql) &&
           !is_any(word, {"lock", "savepoint", "release", "rollback", "notify"});
}

bool names_session_lock(std::string_view sql) {
    return has_any(sql, {"advisory_lock"});
}

bool names_unlock(std::string_view sql) {
    return has_any(sql, {"advisory_unlock"});
}

bool names_time_limit(std::string_view sql) {
    return has_any(sql, {"statement_timeout"});
}

bool names_last_number(std::string_view sql) {
    return has_any(sql, {"currval", "lastval"});
}

bool may_end_transaction(std::string_view sql) {
    return is_any(first_word(sql), {"commit", "end", "rollback", "abort", "prepare", ""});
}

bool is_savepoint(std::string_view sql) {
    return is_any(first_word(sql), {"savepoint"});
}

bool is_release(std::string_view sql) {
    return is_any(first_word(sql), {"release"});
}

bool is_rollback(std::string_view sql) {
    return is_any(first_word(sql), {"rollback"});
}

std::string savepoint_name(std::string_view sql) {
    constexpr std::size_t longest_identifier = 63; // PostgreSQL cuts off the rest
    Tokens tokens(sql);
    std::string name;
    for (auto token = tokens.next(); !token.empty() && token != ";"; token = tokens.next()) {
        name = token;
    }
    std::erase(name, '"');
    name = wire::in_lower_case(name);
    return name.substr(0, longest_identifier);
}

// The word can stand anywhere, as in '[now,)' or '10:00 today'.
bool names_moment(std::string_view value) {
    for (auto at = value.begin(); at != value.end();) {
        const auto word = std::find_if(at, value.end(), is_letter);
        at = std::find_if_not(word, value.end(), is_letter);
        if (is_any({word, at}, {"now", "today", "tomorrow", "yesterday"})) {
            return true;
        }
    }
    return false;
}

bool reads_clock_early(std::string_view sql) {
    Tokens tokens(sql);
    for (std::string_view token = tokens.next(); !token.empty(); token = tokens.next()) {
        if ((token.ends_with('\'') || token.ends_with('$')) && names_moment(token)) {
            return true;
        }
    }
    return false;
}

std::size_t placeholders_in(std::string_view sql) {
    std::size_t highest = 0;
    Tokens tokens(sql);
    for (std::string_view token = tokens.next(); !token.empty(); token = tokens.next()) {
        if (std::size_t number = 0; token.starts_with('$')) {
            std::from_chars(token.data() + 1, token.data() + token.size(), number);
            highest = std::max(highest, number);
        }
    }
    return highest;
}

// Plain SQL has no command that raises an error, but reading an unknown setting does. PostgreSQL
// runs the write to its end, although EXISTS reads only one row.
std::optional<std::string> failing_without_row(std::string_view sql, int version) {
    constexpr int nests_merge = 170000;
    std::string_view verb; // of the main statement
    std::string_view last; // the token before this one, and the one before that
    std::string_view before_last;
    bool returns = false;
    int depth = 0;
    Tokens tokens(sql);
    std::string_view token = tokens.next();
    for (; !token.empty() && token != ";"; token = tokens.next()) {
        depth += static_cast<int>(token == "(") - static_cast<int>(token == ")");
        const bool writes_in_with =
            last == "(" && is_write(token) && is_any(before_last, {"as", "materialized"});
        if (depth < 0 || writes_in_with) {
            return std::nullopt;
        }
        if (depth == 0 && verb.empty() && (is_write(token) || is_read(token))) {
            verb = token;
        }
        returns |= depth == 0 && is_any(token, {"returning"}) && !is_any(last, {".", "as"});
        before_last = last;
        last = token;
    }
    while (token == ";") {
        token = tokens.next();
    }
    if (!token.empty() || !is_about_rows(sql) || !is_write(verb) ||
        (is_any(verb, {"merge"}) && version < nests_merge)) {
        return std::nullopt;
    }
    return fmt::format("WITH changed AS ({}{}) SELECT pg_catalog.current_setting('{}') "
                       "WHERE NOT EXISTS (SELECT FROM changed)",
                       std::string_view(sql.begin(), last.end()), returns ? "" : " RETURNING 1",
                       no_row_changed);
}

} // namespace concordat::postgres
