// Requests to a participant that belong to no transaction.

#include "coordinator/calls/participant_caller.hpp"

#include <utility>

namespace concordat::calls {

void ParticipantCaller::ask(const core::ParticipantName& name,
                            const core::ParticipantDefinition& participant,
                            transport::OutboundRequest request, transport::Client::Callback hear) {
    const TargetPtr target = target_of(name, participant);
    if (!target) {
        hear(std::unexpected(
            transport::TransportError{transport::TransportError::Kind::invalid_request,
                                      Effect::none, "the participant's base_url cannot be used"}));
        return;
    }
    add_secrets(name, participant, request.headers);
    request.target.insert(0, target->url.base_path);
    single_use_client_.send(target->url.origin, std::move(request), std::move(hear));
}

} // namespace concordat::calls
