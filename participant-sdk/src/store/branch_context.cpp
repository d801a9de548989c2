#include "participant-sdk/src/store/branch_context.hpp"

#include <utility>

namespace concordat::store {

std::string encode_context(const BranchContext& context, vocabulary::Operation operation) {
    wire::BranchRequest request;
    request.operation = operation;
    request.protocol = context.protocol;
    request.participant = context.participant;
    request.participants = context.peers;
    request.quorum = context.quorum;
    request.coordinator_is_acceptor = context.coordinator_is_acceptor;
    request.capability = context.capability;
    request.coordinators = context.coordinators;
    request.use = context.use;
    request.metadata = context.metadata;
    request.headers = context.headers;
    return wire::encode(request);
}

bool is_one_phase(std::string_view text) {
    const auto request = wire::decode_request("x", 0, text);
    return request && request->operation == wire::Operation::commit_one_phase;
}

std::optional<BranchContext> decode_context(std::string_view text) {
    auto request = wire::decode_request("x", 0, text);
    return request ? std::optional(take_context(*request)) : std::nullopt;
}

BranchContext take_context(wire::BranchRequest& request) {
    return {.participant = std::move(request.participant),
            .protocol = request.protocol,
            .peers = std::move(request.participants),
            .quorum = request.quorum,
            .coordinator_is_acceptor = request.coordinator_is_acceptor,
            .capability = std::move(request.capability),
            .coordinators = std::move(request.coordinators),
            .use = std::move(request.use),
            .metadata = std::move(request.metadata),
            .headers = std::move(request.headers)};
}

} // namespace concordat::store
