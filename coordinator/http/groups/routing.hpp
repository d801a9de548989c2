#pragma once

// Which groups a request concerns. This runs before the handler of its route.
//
//   a new or repeated transaction     its home: submissions.hpp, which the handler calls
//   an existing transaction           the group that has it
//   sessions and locks                the first group
//   participants, cuts, the check,
//   a search, a restore point         all groups: all_groups.hpp
//   anything else                     this group, or the one that Concordat-Group names
//
// Inquiries and ballots of a branch are never routed: only the group that it names may answer them.
//
// Threading: on the io thread of the exchange.

#include "coordinator/http/routes.hpp"

namespace concordat::http::groups {

/// Gives the exchange its list. False: the handler must serve it in this group.
[[nodiscard]] bool route(Api& api, const ExchangePtr& exchange);

} // namespace concordat::http::groups
