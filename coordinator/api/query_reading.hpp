#pragma once

// What the query parameters of all objects share.
//
// Threading: pure functions. Errors: complaints, added to the caller's list; nothing has happened.

#include "coordinator/api/problem.hpp"
#include "coordinator/calls/fields.hpp"

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::api {

using calls::parse_number;

// What is wrong with a parameter.
inline constexpr const char* unknown_parameter = "is not a known parameter";
inline constexpr const char* not_a_cursor = "is not a cursor of this API";

/// Calls `on_parameter(name, value)` for the decoded parameters, each name at most once; it returns
/// what is wrong, or an empty text.
using OnParameter = std::function<std::string(const std::string& name, const std::string& value)>;
void for_each_parameter(std::string_view query, std::vector<Complaint>& complaints,
                        const OnParameter& on_parameter);

/// The parameter `limit` of a page; returns what is wrong with it.
[[nodiscard]] std::string page_limit(std::size_t& out, const std::string& value);

/// The parameter `consistency` of what a follower may ask the leader for; returns what is wrong.
[[nodiscard]] std::string consistency_parameter(bool& stale_allowed, const std::string& value);

/// The one parameter `reason` of DELETE requests, which have no body.
[[nodiscard]] std::string parse_reason_query(std::string_view query,
                                             std::vector<Complaint>& complaints);
/// For routes that take no parameters.
void refuse_query(std::string_view query, std::vector<Complaint>& complaints);

} // namespace concordat::api
