#include "participant-sdk/src/postgres/connection.hpp"

#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/src/store/service_work.hpp"

#include <concordat/vocabulary.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>

namespace concordat::postgres {

namespace {

std::uint64_t parse_number(std::string_view text) {
    std::uint64_t value = 0;
    std::from_chars(text.data(), text.data() + text.size(), value);
    return value;
}

} // namespace

bool Rows::is_null(std::size_t row, int column) const {
    return result_ ? PQgetisnull(result_.get(), static_cast<int>(row), column) != 0
                   : !table_[row][static_cast<std::size_t>(column)];
}

std::string_view Rows::modelled_text(std::size_t row, int column) const {
    const Cell& cell = table_[row][static_cast<std::size_t>(column)];
    return cell ? std::string_view(*cell) : std::string_view{};
}

std::uint64_t Rows::number(std::size_t row, int column) const {
    return parse_number(text(row, column));
}

// The count is the last word of the tag: "INSERT 0 1", "DELETE 3".
std::uint64_t Rows::affected() const {
    if (result_) {
        return parse_number(PQcmdTuples(result_.get()));
    }
    return parse_number(std::string_view(tag_).substr(tag_.rfind(' ') + 1));
}

void append(Commands& commands, Commands more) {
    std::ranges::move(more, std::back_inserter(commands));
}

std::string_view primary_message(std::string_view error) {
    // "ERROR:  …", in whatever language.
    constexpr std::string_view behind_severity = ":  ";
    const std::string_view line = error.substr(0, error.find('\n'));
    const std::size_t severity = line.find(behind_severity);
    const bool is_there = severity != std::string_view::npos &&
                          line.substr(0, severity).find(' ') == std::string_view::npos;
    return is_there ? line.substr(severity + behind_severity.size()) : line;
}

std::string reason_of(std::string_view state, std::string_view text) {
    text = primary_message(text);
    if (state.empty() || text == work_has_ended_transaction) {
        return std::string(text);
    }
    // The holder of a lock may wait for this transaction in another database, which no server sees.
    const bool is_conflict =
        state == sqlstate::serialization_failure || state == sqlstate::deadlock_detected ||
        state == sqlstate::lock_not_available || state == sqlstate::query_canceled;
    return fmt::format("{}SQLSTATE {}: {}", is_conflict ? vocabulary::conflict_mark : "", state,
                       text);
}

std::string reason_of(const SqlError& error) {
    return error.source == SqlError::Source::refusal ? store::text_of(store::Refusal(error.message))
                                                     : reason_of(error.sqlstate, error.message);
}

std::string readable(std::string_view text) {
    std::string result;
    for (std::size_t at = 0; at < text.size();) {
        const std::size_t length = wire::utf8_length(text, at);
        if (length == 0 || text[at] == '\0') {
            result += '?';
            ++at;
            continue;
        }
        result.append(text.substr(at, length));
        at += length;
    }
    return result;
}

std::string quoted_literal(std::string_view text) {
    std::string literal = "'";
    for (const char byte : readable(text)) {
        literal.append(byte == '\'' ? 2 : 1, byte);
    }
    literal += '\'';
    return literal;
}

} // namespace concordat::postgres
