#include "participant-sdk/src/mysql/sql_text.hpp"

#include "participant-sdk/base/wire/hex.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace concordat::mysql {
namespace {

using Literal = std::expected<std::string, std::string>;
constexpr std::size_t unended = std::string_view::npos;

struct LiteralOf {
    Literal operator()(std::nullptr_t) const { return "NULL"; }
    Literal operator()(std::int64_t number) const { return std::to_string(number); }
    Literal operator()(std::uint64_t number) const { return std::to_string(number); }
    Literal operator()(double number) const {
        if (!std::isfinite(number)) {
            return std::unexpected("a value is infinite or not a number");
        }
        return fmt::format("{:.16e}", number); // 17 digits keep every double
    }
    Literal operator()(const std::string& text) const { return mysql::quoted(text); }
    Literal operator()(const MysqlBytes& value) const {
        return "_binary X'" + wire::to_hex(value.bytes) + "'";
    }
    Literal operator()(const MysqlDecimal& number) const {
        constexpr std::size_t most_digits = 65;
        std::string digits = number.digits.substr(number.digits.starts_with('-') ? 1 : 0);
        const std::size_t points = std::erase(digits, '.');
        if (points > 1 || digits.empty() || digits.size() > most_digits ||
            digits.find_first_not_of("0123456789") != std::string::npos) {
            return std::unexpected("a MysqlDecimal must have 1 to 65 digits, such as -12.50");
        }
        return number.digits;
    }
};

bool is_blank(char c) {
    return static_cast<unsigned char>(c) <= ' ' || c == '\x7f';
}

/// Length of the comment at the start of `text`; 0 if there is none.
std::size_t comment_length(std::string_view text) {
    if (text.starts_with("/*")) {
        const std::size_t end = text.find("*/", 2);
        return end == std::string_view::npos ? unended : end + 2;
    }
    const bool has_dashes = text.starts_with("--") && (text.size() == 2 || is_blank(text[2]));
    return has_dashes || text.starts_with('#') ? std::min(text.find('\n'), text.size()) : 0;
}

/// Length of the quoted part or the character at the start of `text`. A doubled quote counts as
/// the end of one part and the start of the next.
std::size_t token_length(std::string_view text) {
    const char quote = text.front();
    if (quote != '\'' && quote != '"' && quote != '`') {
        return 1;
    }
    for (std::size_t at = 1; at < text.size(); ++at) {
        if (text[at] == quote) {
            return at + 1;
        }
        if (text[at] == '\\' && quote != '`') {
            ++at;
        }
    }
    return unended;
}

std::string first_word(std::string_view text) {
    std::string word;
    for (const char c : text) {
        const char capital = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
        if (capital < 'A' || capital > 'Z') {
            break;
        }
        word += capital;
    }
    return word;
}

} // namespace

std::string quoted(std::string_view text) {
    std::string literal = "'";
    for (const char c : text) {
        if (c == '\0') {
            literal += "\\0";
        } else {
            literal.append(c == '\'' || c == '\\' ? 2 : 1, c);
        }
    }
    return literal + '\'';
}

std::expected<SqlText, std::string> text_of(const MysqlStatement& statement) {
    SqlText text;
    std::size_t marks = 0;
    bool has_begun = false;
    bool has_ended = false;
    for (std::string_view rest = statement.sql; !rest.empty();) {
        if (rest.starts_with("/*!") || rest.starts_with("/*M!")) {
            return std::unexpected("a statement must not have a comment that the server executes");
        }
        const std::size_t comment = comment_length(rest);
        const std::size_t length = comment > 0 ? comment : token_length(rest);
        if (length == unended) {
            return std::unexpected("a quote or a comment of the statement does not end");
        }
        const bool is_code = comment == 0 && !is_blank(rest.front());
        if (is_code && has_ended) {
            return std::unexpected("the text has several statements: pass each one by itself");
        }
        if (is_code && !has_begun && rest.front() != '(') {
            has_begun = true;
            text.verb = first_word(rest);
        }
        if (rest.front() == ';') {
            has_ended = true;
        } else if (rest.front() != '?') {
            text.sql += rest.substr(0, length);
        } else if (marks++ < statement.values.size()) {
            const Literal literal = std::visit(LiteralOf(), statement.values[marks - 1].content());
            if (!literal) {
                return std::unexpected(literal.error());
            }
            // Blanks keep a value apart from words. After "--" a blank would begin a comment.
            text.sql.append(text.sql.ends_with('-') ? "" : " ").append(*literal).append(" ");
        }
        rest.remove_prefix(length);
    }
    if (marks != statement.values.size()) {
        return std::unexpected(
            fmt::format("the statement has {} ? and {} values", marks, statement.values.size()));
    }
    if (text.verb.empty()) {
        return std::unexpected("the statement is empty, or does not begin with a keyword");
    }
    return text;
}

bool may_prepare(std::string_view statement, std::string_view id) {
    constexpr std::size_t shown_characters = 100;
    constexpr std::string_view verb = "XAPREPARE";
    const auto normalized = [](std::string_view text) {
        std::string letters;
        for (const char c : text) {
            if (c != ' ' && c != '\t' && c != '\n' && c != '\r' && c != '\'' && c != '"') {
                letters += c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
            }
        }
        return letters;
    };
    const std::string text = normalized(statement);
    const std::size_t at = text.find(verb);
    if (at == std::string::npos) {
        return false;
    }
    const std::string shown = text.substr(at + verb.size());
    const std::string wanted = normalized(id);
    if (shown.size() <= wanted.size()) {
        return statement.size() < shown_characters ? shown == wanted : wanted.starts_with(shown);
    }
    const char next = shown[wanted.size()];
    return shown.starts_with(wanted) && (next < '0' || next > '9');
}

} // namespace concordat::mysql
