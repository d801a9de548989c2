#pragma once

// The answer of GET /v1/history.
//
// Threading: pure function.

#include "coordinator/core/history.hpp"
#include "participant-sdk/base/transport/message.hpp"

namespace concordat::api {

/// The last `range` of the history, its intervals joined to about 120 points at most. `is_stale`:
/// the answering node is not the serving leader.
[[nodiscard]] transport::Response render_history(const core::History& history, core::Duration range,
                                                 bool is_stale);

} // namespace concordat::api
