#pragma once

// Participants and the audit trail, as clients and operators ask for them.

#include "coordinator/core/replicated_state.hpp"
#include "coordinator/core/turn.hpp"

#include <string>
#include <unordered_map>
#include <unordered_set>

namespace concordat::core {

class Registry {
public:
    Registry(Turn& turn, const ReplicatedState& state) : turn_(turn), state_(state) {}

    void serve(RequestToken token, PutParticipantRequest&& request);
    /// Of a participant that no unfinished transaction names.
    void serve(RequestToken token, RemoveParticipantRequest&& request);
    void serve(RequestToken token, PauseRequest&& request);
    void serve(RequestToken token, AuditRequest&& request);
    // Any node answers these from its own state.
    /// All participants.
    void serve(RequestToken token, ParticipantsHealth health);
    void serve(RequestToken token, const ListAuditRequest& request);

    /// To the audit trail.
    void audit(std::string who, std::string action, std::string object, std::string why);
    /// Registered, and nobody is removing it.
    [[nodiscard]] bool knows(const ParticipantName& name) const;

    /// As it will be when all is applied that this leader has proposed; null: it is not registered.
    [[nodiscard]] const ParticipantDefinition* latest(const ParticipantName& name) const;
    /// The request would make other calls of those that are repeated.
    [[nodiscard]] bool changes_requests(const PutParticipantRequest& request) const;

    void applied(const RemoveParticipant& removed) { being_removed_.erase(removed.name); }
    void end_leadership() {
        being_removed_.clear();
        being_added_.clear();
    }

private:
    /// A registration that does not grow always has room.
    [[nodiscard]] bool has_room_for(const ParticipantName& name,
                                    const ParticipantDefinition& definition) const;
    void renew(PutParticipantRequest&& request, ParticipantDefinition known);
    void propose(const ParticipantName& name, const ParticipantDefinition& definition);
    void acknowledge_later(RequestToken token);

    Turn& turn_;
    const ReplicatedState& state_;
    std::unordered_set<ParticipantName> being_removed_;
    struct Proposed {
        ParticipantDefinition definition;
        Ticket ticket = 0;
    };
    std::unordered_map<ParticipantName, Proposed> being_added_;
};

} // namespace concordat::core
