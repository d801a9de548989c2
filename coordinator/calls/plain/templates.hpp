#pragma once

// Requests and results of plain services, as an operator describes them: JSON in which
// {"$": "/payload/amount"} stands for a value, and paths in which {/result/id} does. Values stay
// the bytes that they were, so no number is rounded, and the same values give the same request.
//
// Threading: pure functions. Errors: the end of a sentence, "finds nothing at /payload/amount".
// Source: RFC 6901.

#include <cstddef>
#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::calls::plain {

/// Valid JSON texts, by the first part of the pointers that lead into them.
using Values = std::map<std::string, std::string, std::less<>>;
using Filled = std::expected<std::string, std::string>;

[[nodiscard]] bool is_pointer(std::string_view text) noexcept;
/// "payload" of "/payload/amount".
[[nodiscard]] std::string_view root_of(std::string_view pointer) noexcept;

[[nodiscard]] std::optional<std::string_view> find_value(std::string_view json,
                                                         std::string_view pointer);
/// The names in "headers" are in lower case, and a pointer finds them in any case.
[[nodiscard]] std::optional<std::string_view> find_value(const Values& values,
                                                         std::string_view pointer);
/// What a string says, or how a number, true or false is written. Nothing for all other values.
[[nodiscard]] std::optional<std::string> text_of_value(std::string_view json);

/// Those that stand in it, right or wrong. What is no string counts as the pointer "?".
[[nodiscard]] std::vector<std::string> pointers_in_json(std::string_view json);
[[nodiscard]] std::vector<std::string> pointers_in_path(std::string_view path);

/// The values of a template that are neither objects nor arrays, and each {"$": …}.
[[nodiscard]] std::vector<std::string_view> leaves_of(std::string_view json);

[[nodiscard]] Filled fill_json(std::string_view json, const Values& values);
/// Each value becomes one segment or one value of the query.
[[nodiscard]] Filled fill_path(std::string_view path, const Values& values);
/// The same, but the pointers that are not known yet stay in the path.
[[nodiscard]] Filled fill_known_segments(std::string_view path, const Values& values,
                                         bool (*is_known)(std::string_view pointer));
/// One value of a path.
[[nodiscard]] Filled fill_segment(std::string_view pointer, const Values& values);
/// An object as HTML forms send it: a=1&b[c]=2&d[0]=3. Null is left out.
[[nodiscard]] Filled as_form(std::string_view json);

} // namespace concordat::calls::plain
