#include "coordinator/calls/call_requests.hpp"

#include "coordinator/calls/call_payloads.hpp"
#include "coordinator/calls/header_fields.hpp"

#include <boost/algorithm/string/case_conv.hpp>
#include <boost/algorithm/string/replace.hpp>

#include <utility>

namespace concordat::calls {
namespace {

/// Participants of all versions store these URLs, and append their own path.
std::vector<std::string> stamped(const std::vector<std::string>& nodes, const core::Stamp& stamp) {
    if (stamp.empty()) {
        return nodes;
    }
    thread_local core::Stamp latest; // it changes only when all nodes restart
    thread_local std::string ending;
    if (std::exchange(latest, stamp) != stamp) {
        ending = "/v1/g/" + core::to_text(stamp);
    }
    std::vector<std::string> urls(nodes.size());
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        urls[i].reserve(nodes[i].size() + ending.size());
        urls[i].append(nodes[i], 0, nodes[i].find_last_not_of('/') + 1).append(ending);
    }
    return urls;
}

/// A branch stores the body of its prepare, so its recovery has the same values as its calls.
void add_metadata(const core::ParticipantCall& call, wire::BranchRequest& request) {
    const core::Operation operation = call.key.operation;
    const bool brings_work =
        operation == core::Operation::prepare || operation == core::Operation::commit_one_phase;
    if (!call.target || (!brings_work && operation != core::Operation::commit &&
                         operation != core::Operation::abort)) {
        return;
    }
    for (const std::string& key : call.target->metadata_keys) {
        std::optional<std::string>& value = request.metadata[key];
        if (const auto found = call.metadata.find(key); found != call.metadata.end()) {
            // PostgreSQL cannot store a NUL, so the branch could not even be aborted.
            value =
                boost::algorithm::replace_all_copy(found->second, std::string(1, '\0'), "\uFFFD");
        }
    }
    for (const auto& [key, header] : call.target->metadata_headers) {
        if (const auto found = call.metadata.find(key);
            brings_work && found != call.metadata.end()) {
            request.headers[boost::algorithm::to_lower_copy(header, std::locale::classic())] =
                header_value(found->second);
        }
    }
}

} // namespace

transport::OutboundRequest ballot_request(const core::ParticipantCall& call) {
    const wire::BallotRequest body{call.key.xid.value(), call.key.branch.value(),
                                   call.ballot.value_or(Ballot{}), call.value, call.capability};
    transport::OutboundRequest request;
    request.target = "/v1/branches/" + body.xid + "/" + std::to_string(body.branch) +
                     (call.value ? "/ballots/accept" : "/ballots/promise");
    request.body = wire::encode(body);
    request.timeout = std::chrono::ceil<std::chrono::milliseconds>(call.timeout);
    return request;
}

wire::BranchRequest branch_request(const core::ParticipantCall& call,
                                   const std::vector<std::string>& coordinators) {
    wire::BranchRequest request;
    request.xid = call.key.xid.value();
    request.branch = call.key.branch.value();
    request.operation = call.key.operation;
    request.epoch = call.epoch.value();
    request.attempt = call.key.attempt;
    request.protocol = call.protocol == core::Protocol::saga ? core::Protocol::two_phase // a step
                                                             : call.protocol;
    request.participant = call.participant.value();
    if (call.payload) {
        request.payload = payload_of(call);
    }
    if (call.key.operation == core::Operation::prepare) {
        request.participants.reserve(call.peers.size());
        for (const core::Peer& peer : call.peers) {
            request.participants.emplace_back(
                peer.branch.value(), peer.participant.value(), peer.base_url,
                call.tells_use && peer.database != core::DatabaseId{} ? core::to_text(peer.database)
                                                                      : std::string());
        }
        request.quorum = call.quorum;
        request.coordinator_is_acceptor = call.coordinator_is_acceptor;
        request.joined = call.joined;
        request.capability = call.capability;
        request.coordinators = stamped(coordinators, call.use.stamp);
    }
    // An xid of the leader has no other use. Without URLs, the use still brings the stamp.
    if (call.tells_use && (call.use.nonce != 0 || coordinators.empty())) {
        request.use = core::to_text(call.use);
    }
    if (const auto* undo = std::get_if<core::UndoInput>(&call.input);
        undo != nullptr && undo->step_age) {
        request.step_age = std::chrono::ceil<std::chrono::seconds>(*undo->step_age);
    }
    request.reason = call.reason;
    request.wants_result = call.wants_result;
    add_metadata(call, request);
    return request;
}

} // namespace concordat::calls
