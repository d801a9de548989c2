#pragma once

// Text that others wrote, counted and cut by characters as JSON Schema's maxLength is.
//
// A character is a Unicode code point; a byte that is not UTF-8 counts as one.
// Threading: pure functions.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace concordat::wire {

/// In UTF-8: what .NET and programs of Windows write before a text.
inline constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";

/// A code point, no half of a pair, as UTF-8.
void append_utf8(std::string& out, std::uint32_t code);

[[nodiscard]] std::size_t count_characters(std::string_view text) noexcept;

/// Empty, or only spaces, tabs and line breaks.
[[nodiscard]] constexpr bool is_blank(std::string_view text) noexcept {
    return text.find_first_not_of(" \t\r\n") == std::string_view::npos;
}

/// Without spaces, tabs and line breaks at either end.
[[nodiscard]] std::string_view trimmed(std::string_view text) noexcept;

/// Changes only ASCII letters, whatever the locale is.
[[nodiscard]] constexpr char in_lower_case(char c) noexcept {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}
[[nodiscard]] std::string in_lower_case(std::string_view text);

/// The begin of `text` that has at most so many bytes; never ends inside a character.
[[nodiscard]] std::string_view first_bytes(std::string_view text, std::size_t limit) noexcept;

/// Fit for logs, tables and terminals: one line of UTF-8 with at most `limit` characters. Control
/// characters become spaces, bytes that are not UTF-8 become U+FFFD.
[[nodiscard]] std::string plain_text(std::string_view text, std::size_t limit);

} // namespace concordat::wire
