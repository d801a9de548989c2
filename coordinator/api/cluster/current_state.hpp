#pragma once

// Waits until this node has applied everything that the group had decided when a request began.
//
// The node sends the leader two ordinary requests on behalf of the caller, so leaders of all
// versions take part. A linearizable read commits an entry, which proves that the leader has its
// majority. GET /v1/cluster then gives the leader's position. That answer is a cached copy and can
// be older than the read. The node therefore repeats both requests until the position changes: a
// changed position was copied after the first read.
//
// Threading: `done` runs once, on the io thread of the request. Ownership: the wait keeps itself
// alive, for ten seconds at most.

#include "coordinator/api/routes.hpp"

#include <functional>
#include <string>

namespace concordat::api {

/// `done` gets the reason why the node is not current, or an empty text.
void wait_until_current(Api& api, const ExchangePtr& exchange,
                        std::function<void(std::string why_not)> done);

} // namespace concordat::api
