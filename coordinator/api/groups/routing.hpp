#pragma once

// Takes a request to the groups that its route declares (Reach in routes.hpp). This runs before the
// handler of the route.
//
// Threading: on the io thread of the exchange.

#include "coordinator/api/routes.hpp"

namespace concordat::api::groups {

/// Gives the exchange its list. False: the handler must serve it in this group.
[[nodiscard]] bool route(Api& api, const ExchangePtr& exchange);

} // namespace concordat::api::groups
