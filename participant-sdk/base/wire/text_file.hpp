#pragma once

// Text files in UTF-8, also with the byte order mark and the line ends that Windows writes.
//
// Threading: any thread; reading blocks. Errors: sentences that begin with the file's name and tell
// the cause, never the content.

#include <cstddef>
#include <expected>
#include <string>
#include <string_view>

namespace concordat::wire {

/// In sentences about a file that may only be late: others write it, or mount its folder.
inline constexpr std::string_view cannot_be_read = " cannot be read";
inline constexpr std::string_view is_empty = " is empty";

/// Passwords may have bytes of an older encoding, and stay as they are.
enum class OtherBytes : bool { refused, kept };

inline constexpr std::size_t largest_text_file = 16UL << 20;

/// The bytes of a file, a pipe or a device. A larger one than `limit` is refused without being read
/// to its end.
[[nodiscard]] std::expected<std::string, std::string>
read_file(const std::string& path, std::size_t limit = largest_text_file);

/// The text in UTF-8, its lines ending in '\n', without a byte order mark. The error is the end of
/// a sentence: "is …".
[[nodiscard]] std::expected<std::string, std::string>
text_as_saved(std::string bytes, OtherBytes others = OtherBytes::refused);

/// Both of these.
[[nodiscard]] std::expected<std::string, std::string>
read_text_file(const std::string& path, OtherBytes others = OtherBytes::refused,
               std::size_t limit = largest_text_file);

/// False for an empty name, and for a pipe or a device, which may give its content only once or
/// block. True for a file that is missing now.
[[nodiscard]] bool can_be_read_again(const std::string& path);

/// The first line: a password.
[[nodiscard]] std::expected<std::string, std::string> read_first_line(const std::string& path);

/// The first word: a token.
[[nodiscard]] std::expected<std::string, std::string> read_first_word(const std::string& path);

} // namespace concordat::wire
