#include "participant-sdk/base/wire/json_reader.hpp"

#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/base/wire/plain_bytes.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <system_error>

namespace concordat::wire {
namespace {

/// Of members in an object: one allocation holds them.
constexpr std::size_t usual_count = 8;

bool is_digit(char c) noexcept {
    return c >= '0' && c <= '9';
}

bool is_between(std::uint32_t code, std::uint32_t least, std::uint32_t most) noexcept {
    return code >= least && code <= most;
}

/// Lines and columns count from 1, as in editors. A column is a character, not a byte.
std::string position_in(std::string_view text, std::size_t offset) {
    std::string_view before = text.substr(0, offset);
    before.remove_prefix(before.starts_with(byte_order_mark) ? byte_order_mark.size() : 0);
    const auto line = std::ranges::count(before, '\n') + 1;
    const auto begins_character = [](char c) {
        return (static_cast<unsigned char>(c) & 0xc0U) != 0x80U;
    };
    const auto column =
        std::ranges::count_if(before.substr(before.rfind('\n') + 1), begins_character) + 1;
    return "line " + std::to_string(line) + ", column " + std::to_string(column) + " (byte " +
           std::to_string(offset) + ")";
}

} // namespace

char JsonReader::next_after_space() noexcept {
    while (at_ < text_.size() &&
           (text_[at_] == ' ' || text_[at_] == '\n' || text_[at_] == '\r' || text_[at_] == '\t')) {
        ++at_;
    }
    return broken_ ? '\0' : peek();
}

void JsonReader::complain(std::string detail) {
    if (complaints_.size() >= most_complaints_) {
        return;
    }
    std::string pointer;
    for (const Step* step = innermost_; step != nullptr; step = step->outer) {
        std::string part = "/";
        for (const char c : step->name ? std::string(*step->name) : std::to_string(step->index)) {
            if (c == '~' || c == '/') {
                part += c == '~' ? "~0" : "~1";
            } else {
                part += c;
            }
        }
        pointer.insert(0, part);
    }
    complaints_.push_back({Complaint::Place::body, std::move(pointer), std::move(detail)});
    broken_ = broken_ || complaints_.size() == most_complaints_;
}

void JsonReader::complain_about(std::string_view member, std::string detail) {
    const Step step{*this, member, 0};
    complain(std::move(detail));
}

bool JsonReader::fail(std::string detail) {
    if (!broken_) {
        broken_ = true;
        complain(std::move(detail));
    }
    return false;
}

bool JsonReader::syntax_error(std::string_view detail) {
    return !broken_ &&
           fail("is not valid JSON: " + std::string(detail) + " at " + position_in(text_, at_));
}

std::nullopt_t JsonReader::expected(std::string_view type) {
    if (raw()) {
        complain("must be " + std::string(type));
    }
    return std::nullopt;
}

bool JsonReader::open(char bracket, std::string_view type) {
    if (next() != bracket) {
        expected(type);
        return false;
    }
    if (depth() > max_depth) {
        return fail("is nested deeper than " + std::to_string(max_depth) + " levels");
    }
    ++at_;
    return true;
}

// Goes to the next member or element. False at the closing bracket, which is consumed, and after an
// error.
bool JsonReader::next_item(std::size_t index, char closing) {
    const char c = next();
    if (broken_) {
        return false;
    }
    if (c != closing && index == 0) {
        return true;
    }
    if (c != closing && c != ',') {
        return syntax_error(closing == '}' ? "expected ',' or '}'" : "expected ',' or ']'");
    }
    ++at_;
    return c == ',';
}

bool JsonReader::next_member(std::string& decoded, std::vector<std::string>* seen) {
    if (!read_name(&decoded) || seen == nullptr) {
        return !broken_;
    }
    if (seen->size() == max_members) {
        return fail("has too many members");
    }
    if (std::find(seen->begin(), seen->end(), content_) != seen->end()) {
        complain_about(content_, "appears more than once");
    }
    seen->reserve(usual_count);
    seen->emplace_back(content_);
    return true;
}

std::optional<std::string_view> JsonReader::string(std::string& decoded) {
    if (next() != '"') {
        return expected("a string");
    }
    return read_string(&decoded) ? std::optional(content_) : std::nullopt;
}

std::optional<std::string> JsonReader::string() {
    std::string decoded;
    const auto content = string(decoded);
    return content ? std::optional<std::string>(*content) : std::nullopt;
}

std::optional<std::uint64_t> JsonReader::integer(std::uint64_t minimum, std::uint64_t maximum) {
    if (next() != '-' && !is_digit(peek())) {
        return expected("an integer");
    }
    const auto digits = raw();
    if (!digits) {
        return std::nullopt;
    }
    std::uint64_t value = 0;
    const auto [end, error] =
        std::from_chars(digits->data(), digits->data() + digits->size(), value);
    if (error != std::errc{} || end != digits->data() + digits->size() || value < minimum ||
        value > maximum) {
        complain("must be an integer from " + std::to_string(minimum) + " to " +
                 std::to_string(maximum));
        return std::nullopt;
    }
    return value;
}

std::optional<bool> JsonReader::boolean() {
    if (next() != 't' && peek() != 'f') {
        return expected("true or false");
    }
    const auto word = raw();
    return word ? std::optional(*word == "true") : std::nullopt;
}

std::optional<std::string_view> JsonReader::raw() {
    next();
    const std::size_t begin = at_;
    if (broken_ || !skip_value(depth())) {
        return std::nullopt;
    }
    return text_.substr(begin, at_ - begin);
}

void JsonReader::unknown_member() {
    if (raw()) {
        complain("is not a known member");
    }
}

bool JsonReader::finish() {
    next();
    if (at_ != text_.size()) {
        syntax_error("unexpected text after the value");
    }
    return complaints_.empty();
}

bool JsonReader::skip_value(std::size_t level) {
    if (level > max_depth) {
        return fail("is nested deeper than " + std::to_string(max_depth) + " levels");
    }
    switch (next()) {
    case '{':
    case '[':
        return skip_items(level);
    case '"':
        return read_string(nullptr);
    case 't':
        return skip_word("true");
    case 'f':
        return skip_word("false");
    case 'n':
        return skip_word("null");
    default:
        return skip_number();
    }
}

bool JsonReader::skip_items(std::size_t level) {
    const char closing = text_[at_++] == '{' ? '}' : ']';
    for (std::size_t index = 0; next_item(index, closing); ++index) {
        if ((closing == '}' && !read_name(nullptr)) || !skip_value(level + 1)) {
            return false;
        }
    }
    return !broken_;
}

bool JsonReader::skip_word(std::string_view word) {
    if (text_.substr(at_, word.size()) != word) {
        return syntax_error("expected a value");
    }
    at_ += word.size();
    return true;
}

bool JsonReader::take(char c) noexcept {
    const bool is_next = at_ < text_.size() && text_[at_] == c;
    at_ += is_next ? 1 : 0;
    return is_next;
}

bool JsonReader::skip_number() {
    const auto digits = [this] {
        const std::size_t begin = at_;
        while (is_digit(peek())) {
            ++at_;
        }
        return at_ > begin;
    };
    take('-');
    bool is_valid = take('0') || digits();
    if (is_valid && take('.')) {
        is_valid = digits();
    }
    if (is_valid && (take('e') || take('E'))) {
        if (!take('+')) {
            take('-');
        }
        is_valid = digits();
    }
    return is_valid || syntax_error("expected a value");
}

bool JsonReader::read_name(std::string* decoded) {
    if (next() != '"') {
        return syntax_error("expected a member name");
    }
    if (!read_string(decoded) || next() != ':') {
        return syntax_error("expected ':'");
    }
    ++at_;
    return true;
}

// What stands between the quotes becomes content_: a piece of the text, or `decoded` if there are
// escapes. Without `decoded` it is only checked.
bool JsonReader::read_string(std::string* decoded) {
    const std::string_view rest{text_.data() + at_ + 1, text_.size() - at_ - 1};
    const std::size_t count = count_plain_up_to<0x7F>(rest);
    if (count == rest.size() || rest[count] != '"') {
        return read_any_string(decoded);
    }
    content_ = {text_.data() + at_ + 1, count};
    at_ += count + 2;
    return true;
}

bool JsonReader::read_any_string(std::string* decoded) {
    if (decoded != nullptr) {
        decoded->clear();
    }
    std::size_t begin = ++at_;
    while (true) {
        at_ += count_plain_up_to<0x7F>(text_.substr(at_));
        const auto c = static_cast<unsigned char>(peek());
        if (const std::size_t length = c < 0x80 ? 0 : utf8_length(text_, at_); length != 0) {
            at_ += length;
            continue;
        }
        content_ = text_.substr(begin, at_ - begin);
        if (c != '"' && c != '\\') {
            return syntax_error(at_ == text_.size() ? "unterminated string"
                                : c < 0x20          ? "control character in a string"
                                                    : "invalid UTF-8");
        }
        if (decoded != nullptr && (c == '\\' || !decoded->empty())) {
            content_ = decoded->append(content_);
        }
        ++at_;
        if (c == '"') {
            return true;
        }
        if (!read_escape(decoded)) {
            return false;
        }
        begin = at_;
    }
}

bool JsonReader::read_escape(std::string* decoded) {
    static constexpr std::string_view escapes = "\"\\/bfnrt";
    static constexpr std::string_view meanings = "\"\\/\b\f\n\r\t";
    std::optional<std::uint32_t> code;
    if (take('u')) {
        code = read_hex();
        if (code && is_between(*code, 0xD800, 0xDBFF) && take('\\') && take('u')) {
            const auto low = read_hex();
            if (low && is_between(*low, 0xDC00, 0xDFFF)) {
                code = 0x10000 + ((*code - 0xD800) << 10U) + (*low - 0xDC00);
            }
        }
    } else if (const std::size_t which = escapes.find(peek()); which != std::string_view::npos) {
        code = static_cast<unsigned char>(meanings[which]);
        ++at_;
    }
    if (!code || is_between(*code, 0xD800, 0xDFFF)) {
        return syntax_error("invalid escape in a string");
    }
    if (decoded != nullptr) {
        append_utf8(*decoded, *code);
    }
    return true;
}

std::optional<std::uint32_t> JsonReader::read_hex() {
    const std::string_view digits = text_.substr(at_, 4);
    std::uint32_t value = 0;
    const auto end = std::from_chars(digits.data(), digits.data() + digits.size(), value, 16).ptr;
    if (end - digits.data() != 4) {
        return std::nullopt;
    }
    at_ += 4;
    return value;
}

std::string why_no_value(std::string_view text) {
    if (text.starts_with(byte_order_mark)) {
        return "begins with a byte order mark, which belongs only before a whole document";
    }
    JsonReader reader(text);
    reader.raw();
    return reader.finish() ? std::string{} : reader.complaints().front().detail;
}

} // namespace concordat::wire
