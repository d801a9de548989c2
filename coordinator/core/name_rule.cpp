#include "coordinator/core/name_rule.hpp"

#include <algorithm>

namespace concordat::core::name_rule {
namespace {

bool has_id(const std::vector<DatabaseId>& ids, DatabaseId id) {
    return std::ranges::find(ids, id) != ids.end();
}

/// An operator, or a service without a library.
Verdict judge_without_ids(const Facts& facts, const ParticipantDefinition& holder) {
    const PutParticipantRequest& request = facts.request;
    if (request.is_renewal) {
        return Accept{holder.database, holder.awaited};
    }
    // Without an id the name would go to the next database that asks for it.
    if (request.definition.base_url == holder.base_url || (holder.pinned && request.by_operator)) {
        return Accept{holder.database, true};
    }
    return holder.pinned ? Verdict(Refuse{}) : Accept{DatabaseId{}, true};
}

Verdict judge_replica(const Facts& facts, const ParticipantDefinition& holder) {
    const std::string& url = facts.request.definition.base_url;
    const bool starts = !facts.request.is_renewal;
    const Accept moves{holder.database, true};
    const Accept stays{holder.database, false};
    // A restored group must not call an awaited service, so it cannot probe either.
    if (url == holder.base_url || holder.awaited) {
        return moves;
    }
    if (!starts && !holder.announced) {
        return stays; // a renewal never undoes an operator's choice
    }
    if (!facts.answers.contains(holder.base_url)) {
        return Probe{holder.base_url};
    }
    if (has_id(facts.answers.at(holder.base_url), holder.database)) {
        return stays;
    }
    if (starts) {
        return moves; // it may not listen yet
    }
    // Otherwise two replicas that the leader cannot reach would take turns for ever.
    if (!facts.answers.contains(url)) {
        return Probe{url};
    }
    return has_id(facts.answers.at(url), holder.database) ? moves : stays;
}

Verdict judge_other_database(const Facts& facts, const ParticipantDefinition& holder) {
    const PutParticipantRequest& request = facts.request;
    const DatabaseId own = request.databases.front();
    const bool is_unheld = holder.database == DatabaseId{};
    if (holder.pinned) {
        return Refuse{};
    }
    if (holder.awaited ||
        (is_unheld && (request.definition.base_url == holder.base_url || !request.is_renewal))) {
        return Accept{own, true};
    }
    if (!facts.answers.contains(holder.base_url)) {
        return Probe{holder.base_url};
    }
    const std::vector<DatabaseId>& found = facts.answers.at(holder.base_url);
    if (has_id(found, holder.database)) {
        return Refuse{};
    }
    if (has_id(found, own) && request.is_renewal) {
        return Accept{own, false}; // an operator may have chosen the address
    }
    // If the registered URL leads to an unknown database, a renewal does not change it.
    return is_unheld ? Accept{DatabaseId{}, false} : Accept{own, true};
}

} // namespace

Verdict judge(const Facts& facts) {
    const std::vector<DatabaseId>& ids = facts.request.databases;
    if (facts.holder == nullptr || facts.holder->plain) {
        return Accept{ids.empty() ? DatabaseId{} : ids.front(), true};
    }
    if (ids.empty()) {
        return judge_without_ids(facts, *facts.holder);
    }
    return has_id(ids, facts.holder->database) ? judge_replica(facts, *facts.holder)
                                               : judge_other_database(facts, *facts.holder);
}

} // namespace concordat::core::name_rule
