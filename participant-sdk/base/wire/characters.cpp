#include "participant-sdk/base/wire/characters.hpp"

#include "participant-sdk/base/wire/json_text.hpp"

#include <algorithm>

namespace concordat::wire {
namespace {

/// Ends a line, commands a terminal, or turns the direction in which text is read.
bool is_control(std::string_view character) noexcept {
    const auto first = static_cast<unsigned char>(character.front());
    if (first < 0x80) {
        return first < 0x20 || first == 0x7F;
    }
    const auto within = [character](std::string_view least, std::string_view most) {
        return character.size() == least.size() && character >= least && character <= most;
    };
    return within("\u0080", "\u009F") || character == "\u061C" || within("\u200E", "\u200F") ||
           within("\u2028", "\u202E") || within("\u2066", "\u2069");
}

} // namespace

void append_utf8(std::string& out, std::uint32_t code) {
    const auto byte = [&out](std::uint32_t value) { out += static_cast<char>(value); };
    if (code < 0x80) {
        byte(code);
    } else if (code < 0x800) {
        byte(0xC0U | (code >> 6U));
        byte(0x80U | (code & 0x3FU));
    } else if (code < 0x10000) {
        byte(0xE0U | (code >> 12U));
        byte(0x80U | ((code >> 6U) & 0x3FU));
        byte(0x80U | (code & 0x3FU));
    } else {
        byte(0xF0U | (code >> 18U));
        byte(0x80U | ((code >> 12U) & 0x3FU));
        byte(0x80U | ((code >> 6U) & 0x3FU));
        byte(0x80U | (code & 0x3FU));
    }
}

std::size_t count_characters(std::string_view text) noexcept {
    std::size_t count = 0;
    for (std::size_t at = 0; at < text.size(); ++count) {
        at += std::max<std::size_t>(1, utf8_length(text, at));
    }
    return count;
}

std::string_view trimmed(std::string_view text) noexcept {
    const auto is_space = [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; };
    const auto* const end = std::find_if_not(text.rbegin(), text.rend(), is_space).base();
    return {std::find_if_not(text.begin(), end, is_space), end};
}

std::string in_lower_case(std::string_view text) {
    std::string lower(text);
    std::ranges::transform(lower, lower.begin(), [](char c) { return in_lower_case(c); });
    return lower;
}

std::string_view first_bytes(std::string_view text, std::size_t limit) noexcept {
    std::size_t end = 0;
    while (end < text.size()) {
        const std::size_t length = std::max<std::size_t>(1, utf8_length(text, end));
        if (end + length > limit) {
            break;
        }
        end += length;
    }
    return text.substr(0, end);
}

std::string plain_text(std::string_view text, std::size_t limit) {
    std::string out;
    std::size_t at = 0;
    for (std::size_t count = 0; at < text.size() && count < limit; ++count) {
        const std::size_t length = utf8_length(text, at);
        const std::string_view character = text.substr(at, std::max<std::size_t>(1, length));
        if (length == 0) {
            out += "\xEF\xBF\xBD";
        } else if (is_control(character)) {
            out += ' ';
        } else {
            out += character;
        }
        at += character.size();
    }
    return out;
}

} // namespace concordat::wire
