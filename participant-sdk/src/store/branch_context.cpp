#include "participant-sdk/src/store/branch_context.hpp"

#include "participant-sdk/base/wire/participant_contract.hpp"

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
    return wire::encode(request);
}

bool is_one_phase(std::string_view text) {
    const auto request = wire::decode_request("x", 0, text);
    return request && request->operation == wire::Operation::commit_one_phase;
}

std::optional<BranchContext> decode_context(std::string_view text) {
    auto request = wire::decode_request("x", 0, text);
    if (!request) {
        return std::nullopt;
    }
    BranchContext context;
    context.participant = std::move(request->participant);
    context.protocol = request->protocol;
    context.peers = std::move(request->participants);
    context.quorum = request->quorum;
    context.coordinator_is_acceptor = request->coordinator_is_acceptor;
    context.capability = std::move(request->capability);
    context.coordinators = std::move(request->coordinators);
    context.use = std::move(request->use);
    return context;
}

} // namespace concordat::store
