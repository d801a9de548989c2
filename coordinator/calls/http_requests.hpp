#pragma once

// The HTTP requests that carry calls to a participant: one call, or a batch in either form. Their
// targets lack the participant's base path, and their headers lack its secret.
//
// Threading: pure.

#include "coordinator/calls/call_groups.hpp"
#include "participant-sdk/base/tracing/trace_headers.hpp"
#include "participant-sdk/base/transport/client.hpp"
#include "participant-sdk/base/wire/participant_contract.hpp"

#include <span>
#include <vector>

namespace concordat::calls {

void add_trace_headers(const TraceContext& trace, transport::Headers& headers);

[[nodiscard]] transport::OutboundRequest single_request(const core::ParticipantCall& call,
                                                        const wire::BranchRequest& body,
                                                        const TraceContext& trace);

/// The form of the C++ SDK. `bodies` and `traces` have one element for each call. Either all calls
/// belong to sagas, or none does.
[[nodiscard]] transport::OutboundRequest
batch_of_operations(CallSpan calls, const std::vector<wire::BranchRequest>& bodies,
                    std::span<const TraceContext> traces);

/// The form of the other libraries. It holds each call as single_request() makes it, so a library
/// passes it to the code that serves a single call.
[[nodiscard]] transport::OutboundRequest
batch_of_requests(CallSpan calls, const std::vector<wire::BranchRequest>& bodies,
                  std::span<const TraceContext> traces);

} // namespace concordat::calls
