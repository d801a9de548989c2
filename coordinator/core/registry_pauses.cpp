// Who gets no new work: pauses by operators and on evidence, and the wait at a new address.

#include "coordinator/core/registry.hpp"

#include <utility>

namespace concordat::core {
namespace {

constexpr const char* pause_action = "pause-participant";

} // namespace

void Registry::serve(RequestToken token, PauseRequest&& request) {
    if (!knows(request.name)) {
        turn_.reject(token, RejectCode::participant_not_found,
                     "participant '" + request.name.value() + "' is not registered");
        return;
    }
    if (!turn_.has_room(token)) {
        return;
    }
    ParticipantDefinition definition = *latest(request.name);
    if (!request.paused) {
        definition.moved &= definition.paused; // the end of a planned move needs its check too
        definition.awaited = false;
        definition.pause_cause = PauseCause::none;
        resumed_at_[request.name] = turn_.now();
    }
    definition.paused = request.paused;
    audit(std::move(request.who), request.paused ? pause_action : "resume-participant",
          request.name.value(), std::move(request.why));
    propose(request.name, definition);
    reply_later(token, request.name, definition);
}

void Registry::set_pause(PutParticipantRequest& request, const ParticipantDefinition* before) {
    ParticipantDefinition& wanted = request.definition;
    if (before != nullptr) {
        wanted.paused = before->paused;
        wanted.pause_cause = before->pause_cause;
        wanted.moved = has_moved(*before, wanted);
        wanted.awaited = before->awaited && wanted.plain; // a rehearsal may run the deploy scripts
    } else if (proves_lost_cluster(request)) {
        wanted.paused = true;
        wanted.pause_cause = PauseCause::lost_cluster;
        audit("leader", pause_action, request.name.value(), "it has worked with another cluster");
    }
}

bool Registry::has_moved(const ParticipantDefinition& before,
                         const ParticipantDefinition& now) const {
    return !options_.is_dev && options_.recheck_after != Duration::zero() && !before.plain &&
           !now.plain && (before.moved || before.base_url != now.base_url);
}

/// A service renews only what a cluster has accepted. A restored group and a new shard may lack
/// the name for a good reason. Without an access file every caller is an operator, which leaves
/// out developers who delete a node's folder.
bool Registry::proves_lost_cluster(const PutParticipantRequest& request) const {
    return request.is_renewal && !request.by_operator && !options_.is_dev &&
           !state_.is_restored() && !state_.registry().groups();
}

/// A resume reaches the groups one after the other, so the news may be older than it.
void Registry::follow_other_group(const ParticipantName& name) {
    constexpr Duration resume_takes = std::chrono::seconds{10};
    const auto resumed = resumed_at_.find(name);
    if (latest(name)->pause_cause == PauseCause::none &&
        (resumed == resumed_at_.end() || turn_.now() - resumed->second >= resume_takes)) {
        pause(name, PauseCause::lost_in_other_group);
    }
}

void Registry::pause(const ParticipantName& name, PauseCause cause) {
    if (options_.is_dev || !knows(name) || latest(name)->pause_cause == cause) {
        return; // tests empty their tables under a node with --dev
    }
    ParticipantDefinition definition = *latest(name);
    definition.paused = true;
    definition.pause_cause = cause;
    definition.moved = false;
    audit("leader", pause_action, name.value(), "its database has lost commits");
    propose(name, definition);
}

void Registry::confirm_address(const ParticipantName& name, const std::string& url) {
    if (knows(name) && latest(name)->moved && latest(name)->base_url == url) {
        ParticipantDefinition definition = *latest(name);
        definition.moved = false;
        propose(name, definition);
    }
}

} // namespace concordat::core
