#pragma once

// The request targets of the participant contract.

#include "participant-sdk/base/wire/participant_contract.hpp"

#include <concordat/identifiers.hpp>

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

namespace concordat::participant {

struct BranchRoute {
    enum class Kind : std::uint8_t { operation, status, promise, accept, batch, facts };
    Kind kind = Kind::batch;
    std::optional<BranchKey> key; ///< all but batch and facts
    wire::Operation operation = wire::Operation::prepare;
    std::string_view method = "POST"; ///< the only one that is allowed
    bool is_for_peers = false;        ///< see RoutePattern
};

struct RoutePattern {
    std::string_view method;
    std::string_view path; ///< with the segments {xid}, {branch} and {operation}
    BranchRoute::Kind kind;
    /// The route checks the transaction's capability. All other routes serve only coordinators.
    bool is_for_peers = false;
};

inline constexpr auto route_patterns = std::to_array<RoutePattern>({
    {"POST", "/v1/branches:batch", BranchRoute::Kind::batch},
    {"POST", "/v1/branches/{xid}/{branch}/{operation}", BranchRoute::Kind::operation},
    {"GET", "/v1/branches/facts", BranchRoute::Kind::facts},
    {"GET", "/v1/branches/{xid}/{branch}", BranchRoute::Kind::status, true},
    {"POST", "/v1/branches/{xid}/{branch}/ballots/promise", BranchRoute::Kind::promise, true},
    {"POST", "/v1/branches/{xid}/{branch}/ballots/accept", BranchRoute::Kind::accept, true},
});

/// Nothing when the path names nothing of the contract.
[[nodiscard]] std::optional<BranchRoute> branch_route(std::string_view path);

} // namespace concordat::participant
