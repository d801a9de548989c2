#pragma once

// The query of GET /v1/transactions, and its cursors.
//
// Threading: pure functions. Errors: complaints, added to the caller's list; nothing has happened.

#include "coordinator/api/problem.hpp"
#include "coordinator/core/client_requests.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::api {

void parse_list_query(std::string_view query, core::ListRequest& request,
                      std::vector<Complaint>& complaints);

/// RFC 3339: "2026-01-31T08:00:00Z", also with a fraction of a second or with an offset.
[[nodiscard]] std::optional<core::WallTime> parse_time(std::string_view text);

/// The opaque cursor of a list in the order of xids and back; nothing when it was not made here.
[[nodiscard]] std::string make_cursor(std::string_view last_xid);
[[nodiscard]] std::optional<std::string> read_cursor(std::string_view cursor);
/// The cursor of a list with the newest transactions first.
[[nodiscard]] std::string make_cursor(const core::ListPosition& position);

} // namespace concordat::api
