#pragma once

// Participants and the audit trail, as clients and operators ask for them.

#include "coordinator/core/coordinator_options.hpp"
#include "coordinator/core/name_rule.hpp"
#include "coordinator/core/participant_calls.hpp"
#include "coordinator/core/replicated_state.hpp"
#include "coordinator/core/turn.hpp"

#include <map>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

namespace concordat::core {

/// The attempt number of the calls that ask which database answers at a registered URL.
inline constexpr std::uint32_t database_probe_attempt = 0x7FFF'FFFE;

class Registry {
public:
    Registry(Turn& turn, const ReplicatedState& state, const CoordinatorOptions& options)
        : turn_(turn), state_(state), options_(options) {}

    void serve(RequestToken token, PutParticipantRequest&& request) {
        put({token, std::move(request), {}});
    }
    /// Of a participant that no unfinished transaction names.
    void serve(RequestToken token, RemoveParticipantRequest&& request);
    void serve(RequestToken token, PauseRequest&& request);
    void serve(RequestToken token, AuditRequest&& request);
    void serve(RequestToken token, PutRestorePointRequest&& request);
    void serve(RequestToken token, const GetRestorePointRequest& request);
    // Any node answers these from its own state.
    /// All participants.
    void serve(RequestToken token, ParticipantsHealth health, RecheckWindow rechecks);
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
    void end_leadership();

    // Who gets no new work: registry_pauses.cpp.

    /// As an operator would, but on evidence.
    void pause(const ParticipantName& name, PauseCause cause);
    /// The participant has shown its last commits at this URL.
    void confirm_address(const ParticipantName& name, const std::string& url);

    // Which database and address a name has: registry_databases.cpp.

    /// Binds a new branch to the databases that have its participants' names.
    void bind(BranchSpec& branch) const;
    void take_calls(std::vector<ParticipantCall>& calls);
    /// Gets the answers with database_probe_attempt.
    void answered(const CallResult& result);

private:
    struct Registration {
        RequestToken token;
        PutParticipantRequest request;
        name_rule::Answers answers; ///< of the probes for which it has waited
    };
    /// Each name has at most one at a time.
    struct Probe {
        ParticipantDefinition holder; ///< Answers count only while the registration is this one.
        ParticipantCall call;
        std::vector<Registration> waiting;
    };

    void put(Registration&& registration);
    void store(RequestToken token, PutParticipantRequest&& request, bool wants_secret);
    /// Sets the request's pause, and its wait for a spot check.
    void set_pause(PutParticipantRequest& request, const ParticipantDefinition* before);
    /// Sets database and address in the request's definition. False: it is refused, or waits.
    [[nodiscard]] bool apply_name_rule(Registration& registration,
                                       const ParticipantDefinition* before);
    void wait_for_probe(Registration&& registration, const ParticipantDefinition& holder,
                        const std::string& url);
    void refuse_database(RequestToken token, const PutParticipantRequest& request,
                         const ParticipantDefinition& holder);
    /// A registration that does not grow always has room.
    [[nodiscard]] bool has_room_for(const ParticipantName& name,
                                    const ParticipantDefinition& definition) const;
    /// False: the request has its refusal.
    [[nodiscard]] bool is_address_allowed(RequestToken token, const std::string& url,
                                          const ParticipantDefinition* before);
    void renew(const PutParticipantRequest& request, const ParticipantDefinition& before);
    /// See ParticipantDefinition::moved.
    [[nodiscard]] bool has_moved(const ParticipantDefinition& before,
                                 const ParticipantDefinition& now) const;
    /// Of a name that the group does not know.
    [[nodiscard]] bool proves_lost_cluster(const PutParticipantRequest& request) const;
    void follow_other_group(const ParticipantName& name);
    void answer_renewal(RequestToken token, const ParticipantName& name, bool wants_secret);
    void propose(const ParticipantName& name, const ParticipantDefinition& definition);
    void reply_later(RequestToken token, const ParticipantName& name,
                     const ParticipantDefinition& definition);
    void acknowledge_later(RequestToken token);

    Turn& turn_;
    const ReplicatedState& state_;
    const CoordinatorOptions& options_;
    std::unordered_set<ParticipantName> being_removed_;
    struct Proposed {
        ParticipantDefinition definition;
        Ticket ticket = 0;
    };
    std::unordered_map<ParticipantName, Proposed> being_added_;
    std::unordered_map<ParticipantName, Instant> resumed_at_;
    std::map<ParticipantName, Probe> probes_;
    std::vector<ParticipantCall> unsent_;
};

} // namespace concordat::core
