#include "coordinator/calls/http_requests.hpp"

#include "coordinator/calls/header_fields.hpp"
#include "participant-sdk/base/wire/characters.hpp"
#include "participant-sdk/base/wire/json_text.hpp"
#include "participant-sdk/base/wire/json_value.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>

namespace concordat::calls {
namespace {

std::chrono::milliseconds longest_timeout(CallSpan calls) {
    core::Duration longest{std::chrono::milliseconds{1}};
    for (const core::ParticipantCall* call : calls) {
        longest = std::max(longest, call->timeout);
    }
    return std::chrono::ceil<std::chrono::milliseconds>(longest);
}

void append_request(std::string& out, const transport::OutboundRequest& request) {
    wire::ObjectWriter object(out);
    object.text("path", request.target);
    object.key("headers");
    wire::ObjectWriter headers(out);
    for (const auto& [name, value] : request.headers) {
        headers.text(wire::in_lower_case(name), value);
    }
    headers.end();
    object.text("body", request.body);
    object.end();
}

} // namespace

void add_trace_headers(const TraceContext& trace, transport::Headers& headers) {
    if (!trace.traceparent.empty()) {
        headers.add(tracing::parent_header, trace.traceparent);
    }
    if (!trace.tracestate.empty()) {
        headers.add(tracing::state_header, trace.tracestate);
    }
}

transport::OutboundRequest single_request(const core::ParticipantCall& call,
                                          const wire::BranchRequest& body,
                                          const TraceContext& trace) {
    transport::OutboundRequest request;
    request.target = wire::target_of(body);
    request.body = wire::encode(body);
    request.timeout = std::chrono::ceil<std::chrono::milliseconds>(call.timeout);
    add_trace_headers(trace, request.headers);
    add_metadata_headers(call, request.headers);
    if (is_of_saga(call)) {
        request.headers.add(wire::results_header, "1");
    }
    if (body.operation == wire::Operation::prepare) {
        request.headers.add(wire::work_header, wire::digest_of_value(body.payload));
    }
    return request;
}

transport::OutboundRequest batch_of_operations(CallSpan calls,
                                               const std::vector<wire::BranchRequest>& bodies,
                                               std::span<const TraceContext> traces) {
    transport::OutboundRequest batch;
    batch.target = "/v1/branches:batch";
    batch.body = wire::encode_batch(bodies);
    batch.timeout = longest_timeout(calls);
    if (is_of_saga(*calls.front())) {
        batch.headers.add(wire::results_header, "1");
    }
    if (const std::string all = tracing::write_traces(traces); !all.empty()) {
        batch.headers.add(tracing::batch_traces_header, all);
    }
    return batch;
}

transport::OutboundRequest batch_of_requests(CallSpan calls,
                                             const std::vector<wire::BranchRequest>& bodies,
                                             std::span<const TraceContext> traces) {
    transport::OutboundRequest batch;
    batch.target = "/v1/branches/batch";
    batch.timeout = longest_timeout(calls);
    batch.body = R"({"requests":[)";
    for (std::size_t i = 0; i < calls.size(); ++i) {
        batch.body += i == 0 ? "" : ",";
        append_request(batch.body, single_request(*calls[i], bodies[i], traces[i]));
    }
    batch.body += "]}";
    return batch;
}

} // namespace concordat::calls
