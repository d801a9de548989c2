#include "coordinator/core/transactions/cuts/cuts.hpp"

#include "coordinator/core/transactions/two_phase/plan.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

/// K6: cuts hold commits for at most a fifth of the time.
constexpr int pause_per_hold = 4;
constexpr std::size_t max_queued_cuts = 64;
constexpr Duration saved_state_lifetime = std::chrono::minutes{1};

constexpr const char* cuts_are_busy =
    "other callers are cutting, and each cut is followed by a pause: cut less often";

/// All of its effects follow the decision. Steps of other sagas commit one after another.
bool commits_as_a_whole(const VolatileTransaction& transaction) {
    return !transaction.saga || (transaction.begin.joined &&
                                 transaction.saga->plan.on_hold() == transaction.saga->plan.all());
}

/// K2: a branch at a chosen participant that may commit although decisions are held back.
const VolatileBranch* committing_branch(const VolatileTransaction& transaction) {
    const bool may_commit = transaction.decision ? transaction.decision == Outcome::committed
                                                 : transaction.precommit_proposed;
    if (!may_commit || !commits_as_a_whole(transaction)) {
        return nullptr;
    }
    const auto found =
        std::ranges::find_if(transaction.branches, [&](const VolatileBranch& branch) {
            const bool is_prepared = transaction.saga ? branch.step == StepState::held ||
                                                            branch.step == StepState::confirming
                                                      : needs_delivery(branch, Outcome::committed);
            return branch.lane->is_cut && is_prepared;
        });
    return found == transaction.branches.end() ? nullptr : &*found;
}

std::string is_behind(const VolatileBranch& branch) {
    return "participant '" + branch.spec.participant.value() + "' has not committed " +
           branch.transaction->xid.value() + " within the limit of the cut" +
           (branch.last_error.empty() ? "" : ": " + branch.last_error);
}

} // namespace

// ------------------------------------------------------------------------------------- requests

void Cuts::serve(RequestToken token, BeginCutRequest&& request) {
    for (const ParticipantName& name : request.participants) {
        if (state_.find_participant(name) == nullptr) {
            turn_.reject(token, RejectCode::unknown_participant,
                         "participant '" + name.value() + "' is not registered");
            return;
        }
    }
    if (queue_.size() == max_queued_cuts) {
        refuse(token, RejectCode::cut_busy, cuts_are_busy);
    } else {
        queue_.push_back({token, std::move(request), turn_.now() + max_cut_wait});
    }
}

/// K4: a later leader may have committed during the hold, unless this one still commits an entry.
void Cuts::serve(RequestToken token, const EndCutRequest& request) {
    if (hold_ && !hold_->caller && hold_->cut == request.cut) {
        if (request.caller != hold_->owner && !request.by_operator) {
            turn_.reject(token, RejectCode::forbidden, "the cut belongs to another caller");
            return;
        }
        ended_by_ = request.caller;
        const auto state = hold_->state;
        unbroken_ = {.cut = request.cut, .held = release()};
        turn_.after_commit([this, cut = request.cut, state] {
            ++figures_.cuts.confirmed;
            if (state) {
                saved_ = {.cut = cut, .state = state};
                saved_until_ = turn_.now() + saved_state_lifetime;
            }
        });
    }
    if (unbroken_.cut != request.cut) {
        turn_.reject(token, RejectCode::cut_broken,
                     "its limit has passed, or the leader has changed: discard the snapshots, and "
                     "try again");
    } else if (ended_by_ != request.caller) { // its snapshots may be later than the end
        turn_.reject(token, RejectCode::cut_broken,
                     "another caller has ended it: discard the snapshots, and try again");
    } else if (turn_.has_room(token)) {
        turn_.after_commit(token, IfLost::nothing, Xid{},
                           [this, token, reply = unbroken_] { turn_.reply(token, reply); });
    }
}

void Cuts::serve(RequestToken token, const CutStateRequest& request) {
    if (saved_.state && saved_.cut == request.cut) {
        turn_.reply(token, saved_);
    } else {
        turn_.reject(token, RejectCode::cut_broken, "this node has no state of the cut");
    }
}

void Cuts::forget(RequestToken token) {
    std::erase_if(queue_, [token](const Queued& queued) { return queued.token == token; });
    if (hold_ && hold_->caller == token) {
        ++figures_.cuts.broken;
        release();
    }
}

void Cuts::refuse(RequestToken token, RejectCode code, std::string detail) {
    ++figures_.cuts.refused;
    turn_.reject(token, code, std::move(detail));
}

// ------------------------------------------------------------------------------------- the hold

void Cuts::advance() {
    while (!queue_.empty()) {
        if (!hold_ && turn_.now() >= next_hold_at_) {
            begin(queue_.front());
        } else if (turn_.now() >= queue_.front().gives_up_at) {
            refuse(queue_.front().token, RejectCode::cut_busy, cuts_are_busy);
        } else {
            break;
        }
        queue_.pop_front();
    }
    if (hold_) {
        drain(*hold_);
    }
    if (hold_ && turn_.now() >= hold_->ends_at) {
        ++figures_.cuts.broken;
        release();
    }
    if (saved_.state && turn_.now() >= saved_until_) {
        saved_ = {};
    }
}

void Cuts::begin(const Queued& next) {
    const BeginCutRequest& request = next.request;
    hold_ = std::make_unique<Hold>(
        Hold{.cut = std::to_string(state_.epoch().value()) + "-" + std::to_string(++sequence_),
             .caller = next.token,
             .began_at = turn_.now(),
             .ends_at = turn_.now() + request.limit,
             .saves = request.saves,
             .owner = request.caller});
    const auto choose = [this](const ParticipantName& name) {
        hold_->lanes.emplace_back(&calls_.lane(name))->is_cut = true;
    };
    std::ranges::for_each(request.participants, choose);
    if (request.participants.empty()) {
        for (const auto& [name, definition] : state_.registry().participants()) {
            choose(name);
        }
    }
    for (const VolatileTransaction* each = live_.oldest(); each != nullptr; each = each->younger) {
        const VolatileBranch* branch = committing_branch(*each);
        if (branch == nullptr) {
            continue;
        }
        if (branch->operation != Operation::prepare &&
            turn_.now() - branch->since > request.limit) {
            refuse(next.token, RejectCode::participant_behind, is_behind(*branch)); // K3
            release();
            return;
        }
        hold_->draining.push_back(each->xid);
    }
}

void Cuts::drain(Hold& hold) {
    if (!hold.caller) {
        return;
    }
    const RequestToken caller = *hold.caller;
    const VolatileBranch* awaited = awaited_branch(hold);
    if (awaited == nullptr) {
        hold.caller.reset();
        if (hold.saves) { // before the caller's marks: a later state has steps that they lack
            hold.state = std::make_shared<const SnapshotContent>(state_.capture());
        }
        turn_.reply(caller, CutReply{hold.cut, running_sagas(), state_.is_restored()});
    } else if (turn_.now() >= hold.ends_at) {
        refuse(caller, RejectCode::participant_behind, is_behind(*awaited));
        release();
    }
}

const VolatileBranch* Cuts::awaited_branch(Hold& hold) const {
    for (; !hold.draining.empty(); hold.draining.pop_back()) {
        const VolatileTransaction* transaction = live_.find(hold.draining.back());
        if (const auto* branch =
                transaction == nullptr ? nullptr : committing_branch(*transaction)) {
            return branch;
        }
    }
    return nullptr;
}

std::vector<Xid> Cuts::running_sagas() const {
    std::vector<Xid> sagas;
    for (const VolatileTransaction* each = live_.oldest(); each != nullptr; each = each->younger) {
        if (!commits_as_a_whole(*each) && !each->end_proposed &&
            std::ranges::any_of(each->branches, &CallLane::is_cut, &VolatileBranch::lane)) {
            sagas.push_back(each->xid);
        }
    }
    return sagas;
}

Duration Cuts::release() {
    const std::unique_ptr<Hold> hold = std::move(hold_);
    for (CallLane* lane : hold->lanes) {
        lane->is_cut = false;
        calls_.release_steps(*lane);
    }
    life_.release_commits();
    const Duration held = turn_.now() - hold->began_at;
    figures_.cuts.held += held;
    next_hold_at_ = turn_.now() + pause_per_hold * std::min(held, max_cut_limit);
    return held;
}

std::optional<Instant> Cuts::next_timer() const {
    if (hold_) {
        return queue_.empty() ? hold_->ends_at
                              : std::min(hold_->ends_at, queue_.front().gives_up_at);
    }
    if (!queue_.empty()) {
        return std::min(next_hold_at_, queue_.front().gives_up_at);
    }
    return saved_.state ? std::optional{saved_until_} : std::nullopt;
}

void Cuts::end_leadership() {
    for (const Queued& queued : std::exchange(queue_, {})) {
        turn_.reject_without_leader(queued.token);
    }
    if (const std::unique_ptr<Hold> hold = std::move(hold_)) {
        ++figures_.cuts.broken;
        if (const auto caller = hold->caller) {
            turn_.reject_without_leader(*caller);
        }
    }
    unbroken_ = {};
    saved_ = {};
}

} // namespace concordat::core
