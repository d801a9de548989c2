#pragma once

// Arguments that several commands take. What is wrong with one is said on stderr.

#include <optional>
#include <string>
#include <vector>

namespace concordat::cli {

/// "name=value" in two; false otherwise.
[[nodiscard]] bool split_pair(const std::string& text, const char* option, std::string& name,
                              std::string& value);
/// A check for CLI11: the complaint about an empty value. A script whose variable is empty must not
/// run as if it had omitted the option.
[[nodiscard]] std::string not_empty(const std::string& value);
/// A transformation for CLI11: "2m" becomes 120 seconds. A plain number stays as it is.
[[nodiscard]] std::string as_seconds(const std::string& value);
/// The whole file, or standard input for "-".
[[nodiscard]] std::optional<std::string> read_all(const std::string& file);
/// It is one JSON value, and can stand in a body.
[[nodiscard]] bool is_json(const std::string& text, const std::string& source);

/// Returns the pieces between the separators, including empty ones.
[[nodiscard]] std::vector<std::string> split_at(const std::string& text, char separator);

} // namespace concordat::cli
