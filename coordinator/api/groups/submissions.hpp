#pragma once

// Brings a new or repeated transaction to the one group that may have it. Only its home decides:
//
//   1. It looks the request up at its former homes. One that has it gets the repetition.
//   2. It claims each further name of the request at that name's home.
//   3. It admits the request. With locks it claims the name, and the first group admits it.
//
// docs/internals/protocols.md has the rules, and tests/models/several_groups.py checks them.
//
// Threading: on the io thread of the exchange.

#include "coordinator/api/routes.hpp"
#include "coordinator/core/client_requests.hpp"

namespace concordat::api::groups {

/// For an exchange with a list. True: this group admits the request now, under the xid that it has
/// afterwards. False: the exchange will be answered.
[[nodiscard]] bool admits(Api& api, const ExchangePtr& exchange, core::BeginRequest& request);

} // namespace concordat::api::groups
