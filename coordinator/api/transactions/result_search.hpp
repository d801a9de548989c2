#pragma once

// What a search finds in the results of branches and steps, such as an order's number.

#include <string>
#include <string_view>

namespace concordat::api {

/// Whether the result, or a member of it, is a number or a short text that is written as `wanted`.
/// `wanted` may also be `member=value`.
[[nodiscard]] bool result_matches(const std::string& result, std::string_view wanted);

} // namespace concordat::api
