#pragma once

// The headers, routes and documents of joined transactions (docs/internals/joining.md).
//
// Threading: pure functions.

#include "participant-sdk/src/participant/header_value.hpp"

#include <concordat/http_message.hpp>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace concordat::service {

using HeaderList = decltype(HttpRequest::headers);
using NameList = std::vector<std::string>;

inline constexpr std::string_view transaction_header = "Concordat-Transaction";
inline constexpr std::string_view callers_header = "Concordat-Callers";
inline constexpr std::string_view forwarded_header = "Concordat-Forwarded";

/// Without the spaces around each.
[[nodiscard]] NameList pieces_of(std::string_view text, char separator);

using participant::header_value;
void remove_header(HeaderList& headers, std::string_view name);

/// The first 16 names of participants in the header.
[[nodiscard]] NameList read_callers(std::string_view header);
[[nodiscard]] bool is_step_name(std::string_view name);
/// Nothing if the header is empty or malformed.
[[nodiscard]] std::optional<NameList> read_receipts(std::string_view header);
/// Separated by commas, or "-" for none.
[[nodiscard]] std::string write_names(const NameList& names);
[[nodiscard]] std::string write_joined_step(std::string_view name, std::string_view participant,
                                            const NameList& callers, std::string_view endpoint);
/// The step with the member that aborts its transaction.
[[nodiscard]] std::string with_failure(std::string step, std::string_view why);

/// True for GET and HEAD.
[[nodiscard]] bool only_reads(std::string_view method);
/// See JoinedRoute::pattern.
[[nodiscard]] bool is_route_pattern(std::string_view pattern);
[[nodiscard]] bool matches_route(std::string_view pattern, const HttpRequest& request);

struct SplitUrl {
    std::string origin; ///< empty if the URL is only a path
    std::string target; ///< path and query
};
[[nodiscard]] SplitUrl split_url(std::string_view url);
/// "POST /debit", for messages. User and query may be secret.
[[nodiscard]] std::string name_of_call(std::string_view method, std::string_view url);

} // namespace concordat::service
