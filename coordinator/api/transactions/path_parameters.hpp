#pragma once

// The parameters in the paths of transactions. Each function refuses the request and returns
// nothing if its parameter is malformed.

#include "coordinator/api/api.hpp"

#include <optional>

namespace concordat::api {

[[nodiscard]] inline std::optional<core::Xid> path_xid(Api& api, Exchange& exchange) {
    auto xid = core::parse_xid(exchange.parameter);
    if (!xid) {
        exchange.parameter.clear();
        api.refuse(exchange, {.code = ProblemCode::invalid_request,
                              .detail = "an xid matches [A-Za-z0-9._-]{1,64}"});
    }
    return xid;
}

/// The stamp is empty if the path has none. The refusal is never 404, which a participant takes for
/// "the group has no record".
[[nodiscard]] inline std::optional<core::Stamp> path_stamp(Api& api, Exchange& exchange) {
    const auto text = stamp_in(exchange.request.path());
    auto stamp = text ? core::parse_stamp(*text) : core::Stamp{};
    if (!stamp) {
        api.refuse(exchange, {.code = ProblemCode::invalid_request,
                              .detail = "the stamp is malformed: use the URL that PREPARE named"});
    }
    return stamp;
}

} // namespace concordat::api
