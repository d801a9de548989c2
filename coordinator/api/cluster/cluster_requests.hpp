#pragma once

// Bodies of requests about the cluster and its nodes.
//
// Threading: pure functions. Errors: all complaints found; the request had no effect.

#include "coordinator/api/body_reading.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace concordat::api {

/// {to?, reason?}; an empty body is {}.
struct TransferBody {
    std::optional<core::NodeId> to;
    std::string reason;
};
[[nodiscard]] Decoded<TransferBody> decode_transfer(std::string_view body);

/// {id, reason?}
struct MemberBody {
    core::NodeId id;
    std::string reason;
};
[[nodiscard]] Decoded<MemberBody> decode_member(std::string_view body);

/// {level, reason?}; returns the reason.
[[nodiscard]] Decoded<std::string> decode_level(std::string_view body);

} // namespace concordat::api
