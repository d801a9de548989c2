#include "participant-sdk/base/wire/json_text.hpp"

#include "participant-sdk/base/wire/plain_bytes.hpp"

#include <algorithm>
#include <array>
#include <charconv>

namespace concordat::wire {

namespace {

constexpr std::string_view hex_digits = "0123456789abcdef";

bool is_continuation(char c) noexcept {
    return (static_cast<unsigned char>(c) & 0xC0U) == 0x80U;
}

void append_escaped(std::string& out, char c) {
    switch (c) {
    case '"':
        out += "\\\"";
        return;
    case '\\':
        out += "\\\\";
        return;
    case '\n':
        out += "\\n";
        return;
    case '\r':
        out += "\\r";
        return;
    case '\t':
        out += "\\t";
        return;
    default:
        break;
    }
    const auto value = static_cast<unsigned char>(c);
    out += "\\u00";
    out += hex_digits[value >> 4U];
    out += hex_digits[value & 0x0FU];
}

/// The text grows once: each append costs more than the few bytes that it copies.
void append_member(std::string& out, std::string_view name, std::string_view value,
                   bool is_quoted = false) {
    const bool needs_comma = out.back() != '{';
    const std::size_t begin = out.size();
    // Filled with quotes, so that only the rest has to be written.
    out.append((needs_comma ? 4 : 3) + name.size() + value.size() + (is_quoted ? 2 : 0), '"');
    char* at = out.data() + begin;
    if (needs_comma) {
        *at++ = ',';
    }
    // g++ 12 makes a loop over bytes of std::ranges::copy.
    at = std::copy(name.begin(), name.end(), at + 1) + 1;
    *at++ = ':';
    std::copy(value.begin(), value.end(), is_quoted ? at + 1 : at);
}

} // namespace

std::size_t utf8_length(std::string_view text, std::size_t at) noexcept {
    const auto lead = static_cast<unsigned char>(text[at]);
    const std::size_t length = lead < 0x80   ? 1
                               : lead < 0xC2 ? 0
                               : lead < 0xE0 ? 2
                               : lead < 0xF0 ? 3
                               : lead < 0xF5 ? 4
                                             : 0;
    if (length == 0 || at + length > text.size()) {
        return 0;
    }
    for (std::size_t i = 1; i < length; ++i) {
        if (!is_continuation(text[at + i])) {
            return 0;
        }
    }
    if (length >= 3) { // overlong forms, surrogates and what lies beyond U+10FFFF
        const auto second = static_cast<unsigned char>(text[at + 1]);
        if ((lead == 0xE0 && second < 0xA0) || (lead == 0xED && second > 0x9F) ||
            (lead == 0xF0 && second < 0x90) || (lead == 0xF4 && second > 0x8F)) {
            return 0;
        }
    }
    return length;
}

void append_json_string(std::string& out, std::string_view text) {
    out += '"';
    std::size_t plain = 0; // start of the run that needs no escape
    std::size_t at = 0;
    const auto flush = [&] { out.append(text.substr(plain, at - plain)); };
    while (at < text.size()) {
        const auto value = static_cast<unsigned char>(text[at]);
        if (const std::size_t count = count_plain_up_to<'~'>(text.substr(at)); count > 0) {
            at += count;
        } else if (value >= 0x80) {
            const std::size_t length = utf8_length(text, at);
            if (length == 0) {
                flush();
                out += "\\ufffd";
                plain = ++at;
            } else {
                at += length;
            }
        } else {
            flush();
            append_escaped(out, text[at]);
            plain = ++at;
        }
    }
    flush();
    out += '"';
}

void append_json_number(std::string& out, std::uint64_t number) {
    std::array<char, 20> digits{};
    const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), number).ptr;
    out.append(digits.data(), end);
}

void ObjectWriter::key(std::string_view name) {
    append_member(out_, name, {});
}

void ObjectWriter::text(std::string_view name, std::string_view value) {
    if (count_plain_up_to<'~'>(value) == value.size()) {
        append_member(out_, name, value, true);
    } else {
        key(name);
        append_json_string(out_, value);
    }
}

void ObjectWriter::number(std::string_view name, std::uint64_t value) {
    std::array<char, 20> digits{};
    const char* const end = std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr;
    append_member(out_, name, {digits.data(), end});
}

void ObjectWriter::boolean(std::string_view name, bool value) {
    append_member(out_, name, value ? "true" : "false");
}

} // namespace concordat::wire
