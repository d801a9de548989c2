#pragma once

// Requests that concern every group. Each function sends them to all, and answers as one group
// would. It succeeds only if all groups confirm.
//
// Threading: on the io thread of the exchange. False: this request concerns only the own group.

#include "coordinator/api/routes.hpp"

#include <vector>

namespace concordat::api::groups {

// changes.cpp

/// Shards have no credentials for each other, so a pause for lost commits spreads with the
/// service's renewals. In an answer this field has the cause of the shard's pause. In a renewal it
/// says that another shard has found a loss.
inline constexpr const char* pause_header = "Concordat-Pause";

/// Registrations, pauses and restore points.
bool change_all(Api& api, const ExchangePtr& exchange);
/// A hook has no credentials for a lookup, but only one group knows its token.
bool pass_hook(Api& api, const ExchangePtr& exchange);
/// Answers with the first refusal that `harmless` lacks. False: there is none, and one group or
/// more has confirmed.
bool passes_refusal_on(Api& api, const ExchangePtr& exchange,
                       std::vector<transport::Response>& answers, std::string_view harmless = {});

// rechecks.cpp

bool recheck_all(Api& api, const ExchangePtr& exchange);
bool repair_all(Api& api, const ExchangePtr& exchange);

// cuts.cpp

bool open_cuts(Api& api, const ExchangePtr& exchange);
bool close_cuts(Api& api, const ExchangePtr& exchange);

// lists.cpp

/// Only a list with the parameter `search`.
bool search_lists(Api& api, const ExchangePtr& exchange);

// checks.cpp

bool check_all(Api& api, const ExchangePtr& exchange);

} // namespace concordat::api::groups
