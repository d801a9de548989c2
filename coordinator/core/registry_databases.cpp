// A database keeps a participant's name while it answers. When a service registers or renews:
//
//   it has the holder's id                       nothing changes
//   an operator has pinned the name              409
//   the holder answers at the registered URL     409
//   otherwise                                    its database takes the name, for new branches

#include "coordinator/core/registry.hpp"
#include "coordinator/core/transactions/refusals.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace concordat::core {
namespace {

constexpr Duration probe_timeout = std::chrono::seconds{3};
constexpr std::size_t most_waiting_for_probe = 256;
constexpr Duration refused_is_gone_after = std::chrono::seconds{30};

bool has_id(const std::vector<DatabaseId>& ids, DatabaseId id) {
    return std::ranges::find(ids, id) != ids.end();
}

ParticipantCall probe_of(const ParticipantName& name, SharedDefinition target, DatabaseId named,
                         Epoch epoch) {
    ParticipantCall call;
    call.key = {Xid{name.value()}, BranchNumber{UINT16_MAX}, Operation::learn,
                database_probe_attempt};
    call.participant = name;
    call.target = std::move(target);
    call.epoch = epoch;
    call.timeout = probe_timeout;
    call.database = named;
    return call;
}

} // namespace

void Registry::bind(BranchSpec& branch) const {
    const auto database_of = [this](const ParticipantName& name) {
        const ParticipantDefinition* known = state_.find_participant(name);
        return known == nullptr ? DatabaseId{} : known->database;
    };
    branch.database = database_of(branch.participant);
    if (const Step* step = branch.step.get(); step != nullptr && step->undo) {
        const ParticipantName& other = step->undo->participant;
        branch.undo_database = other.empty() ? branch.database : database_of(other);
    }
}

bool Registry::choose_database(RequestToken token, PutParticipantRequest& request,
                               const ParticipantDefinition* before, const Probe* probe) {
    ParticipantDefinition& wanted = request.definition;
    const std::vector<DatabaseId>& ids = request.databases;
    if (request.sets_pin) {
        refusals_.erase(request.name);
        if (!wanted.pinned && !wanted.plain && before != nullptr && before->renews) {
            wanted.database = before->database;
        }
        if (state_.stamp().empty()) {
            turn_.reject(token, RejectCode::invalid_request,
                         "a pin needs level 6: run `concordat cluster raise-level --reason TEXT "
                         "--yes` first");
        }
        return !state_.stamp().empty();
    }
    if (state_.stamp().empty() || wanted.plain) {
        return true;
    }
    wanted.database = ids.empty() ? DatabaseId{} : ids.front();
    if (before == nullptr || before->plain) {
        return true;
    }
    const DatabaseId held = before->database;
    const bool is_in_place = wanted.base_url == before->base_url;
    // Without an id the name would go to the next database that asks for it.
    const bool keeps_id =
        is_in_place || (before->pinned ? request.by_operator : refusals_.contains(request.name));
    if (ids.empty() ? request.is_renewal || keeps_id : has_id(ids, held)) {
        wanted.database = held;
        wanted.pinned = before->pinned;
        return true;
    }
    if (before->pinned) {
        refuse_database(token, request, *before);
        return false;
    }
    // A restored group must not call an awaited service.
    if (ids.empty() || before->awaited ||
        (held == DatabaseId{} && (is_in_place || !request.is_renewal))) {
        return true;
    }
    if (probe == nullptr || *probe->asked != *before) {
        ask_holder(token, std::move(request), *before);
        return false;
    }
    if (has_id(probe->found, held)) {
        refuse_database(token, request, *before);
        return false;
    }
    refusals_.erase(request.name);
    if (has_id(probe->found, wanted.database) && request.is_renewal) {
        wanted.base_url = before->base_url; // an operator may have chosen it
    } else if (held == DatabaseId{}) {
        wanted
            .database = {}; // the registered URL leads elsewhere, and a renewal does not change it
    }
    return true;
}

void Registry::ask_holder(RequestToken token, PutParticipantRequest&& request,
                          const ParticipantDefinition& holder) {
    Probe& probe = probes_[request.name];
    if (probe.waiting.size() >= most_waiting_for_probe) {
        turn_.reply(token, overloaded(Limit::requests, "other registrations of this name wait"));
        return;
    }
    if (!probe.asked) {
        probe.asked = std::make_shared<const ParticipantDefinition>(holder);
        unsent_.push_back(probe_of(request.name, probe.asked, impossible_database, state_.epoch()));
    }
    probe.waiting.emplace_back(token, std::move(request));
}

void Registry::take_calls(std::vector<ParticipantCall>& calls) {
    std::ranges::move(std::exchange(unsent_, {}), std::back_inserter(calls));
}

void Registry::answered(const CallResult& result) {
    auto node = probes_.extract(ParticipantName{result.key.xid.value()});
    if (node.empty()) {
        return; // an earlier leadership has sent it
    }
    Probe& probe = node.mapped();
    const auto* unknown = std::get_if<CallResult::Unknown>(&result.answer);
    const DatabaseId held = probe.asked->database;
    if (probe.names_holder && !is_from_stranger(result)) {
        probe.found = {held};
    } else if (unknown != nullptr && unknown->stranger) {
        probe.found = *unknown->stranger;
        // A proxy, or a program that serves the routes itself, may drop the header with the ids.
        if (probe.found.empty() && held != DatabaseId{} &&
            !std::exchange(probe.names_holder, true)) {
            unsent_.push_back(probe_of(node.key(), probe.asked, held, state_.epoch()));
            probes_.insert(std::move(node));
            return;
        }
    }
    for (auto& [token, request] : probe.waiting) {
        put(token, std::move(request), &probe);
    }
}

void Registry::refuse_database(RequestToken token, const PutParticipantRequest& request,
                               const ParticipantDefinition& holder) {
    if (!holder.pinned) { // the refused one would take the name when the holder stops
        const auto [place, is_new] = refusals_.try_emplace(request.name);
        Refusals& refused = place->second;
        if (is_new || turn_.now() >= refused.last + refused_is_gone_after) {
            refused.first = turn_.now();
        }
        refused.last = turn_.now();
        refused.latest = {request.definition.database, request.definition.base_url};
    }
    turn_.reject(token, RejectCode::database_mismatch,
                 "'" + request.name.value() + "' belongs to database " + to_text(holder.database) +
                     (holder.pinned ? ", which an operator has pinned" : ", which still answers") +
                     ". This service has " +
                     (request.databases.empty()
                          ? "no database id"
                          : "database " + to_text(request.databases.front())) +
                     ". To choose one, run `concordat participant set " + request.name.value() +
                     " --url URL --database ID`");
}

void Registry::list_waits(std::vector<ListedWait>& waits) const {
    for (const auto& [name, refused] : refusals_) {
        if (knows(name) && turn_.now() < refused.last + refused_is_gone_after) {
            waits.push_back(
                {.cause = ListedWait::Cause::second_database,
                 .service = name,
                 .database = latest(name)->database,
                 .age = refused.last - refused.first,
                 .rivals = {{latest(name)->database, latest(name)->base_url}, refused.latest}});
        }
    }
}

} // namespace concordat::core
