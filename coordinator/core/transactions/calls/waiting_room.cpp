#include "coordinator/core/transactions/calls/waiting_room.hpp"

#include "coordinator/core/transactions/driver.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

bool all_have_room(const VolatileTransaction& transaction) {
    return std::ranges::all_of(transaction.branches, [](const VolatileBranch& branch) {
        return branch.lane->has_room() || branch.was_overtaken;
    });
}

/// Calls that only an operator or another service can end must not close a healthy service.
bool waits_for_others(const VolatileBranch& branch) {
    const bool is_stuck =
        branch.transaction->attention || branch.has_other_outcome || branch.meets_stranger;
    return branch.operation == Operation::learn ||
           (is_stuck && branch.operation != Operation::prepare);
}

/// A prepared branch counts while its next call waits for the log or for a cut, but not while it
/// waits for another participant. Otherwise a slow service would use up its neighbours' room.
bool owes_answer(const VolatileBranch& branch) {
    const VolatileTransaction& transaction = *branch.transaction;
    switch (branch.vote) {
    case VoteState::asked:
    case VoteState::accepting:
    case VoteState::committing:
    case VoteState::aborting:
        return true;
    case VoteState::yes:
        return transaction.decision || transaction.precommit_proposed;
    case VoteState::accepted:
        return transaction.decision.has_value();
    case VoteState::enlisted:
    case VoteState::read_only:
    case VoteState::no:
    case VoteState::committed:
    case VoteState::aborted:
        break;
    }
    return false;
}

} // namespace

bool WaitingRoom::lets_pass(VolatileTransaction& transaction) {
    if (transaction.room == Room::wanted && size_ == 0 && all_have_room(transaction)) {
        transaction.room = Room::taken;
    } else if (transaction.room == Room::wanted) { // an older one may be able to go too
        transaction.room = Room::awaited;
        transaction.arrival = ++arrivals_;
        ByArrival& queue = queues_[lanes_of(transaction)];
        queue.emplace(transaction.arrival, &transaction);
        may_have_room_ |= firsts_.insert(*queue.begin()).second;
        ++size_;
    }
    return transaction.room != Room::awaited;
}

void WaitingRoom::recount(VolatileTransaction& transaction) {
    if (transaction.room == Room::awaited &&
        (transaction.decision || transaction.stage != Stage::preparing)) {
        remove(transaction);
        transaction.room = Room::not_counted;
    }
    if (transaction.room != Room::taken) {
        return;
    }
    for (VolatileBranch& branch : transaction.branches) {
        const bool owes = transaction.is_live() && owes_answer(branch) && !waits_for_others(branch);
        if (owes != std::exchange(branch.is_owed, owes)) {
            owes ? ++branch.lane->owed : --branch.lane->owed;
            may_have_room_ |= !owes && branch.lane->owed + 1 == branch.lane->max_concurrent_calls;
        }
    }
}

// Each admission only takes room, so a queue that cannot go needs no second look. Two busy services
// seldom have room at the same moment. So room that a younger transaction takes still counts for
// the one that it has overtaken.
void WaitingRoom::admit() {
    if (!std::exchange(may_have_room_, false)) {
        return;
    }
    std::vector<VolatileBranch*> had_room;
    for (auto first = firsts_.begin(); first != firsts_.end();) {
        VolatileTransaction& transaction = *first->second;
        if (all_have_room(transaction)) {
            remove(transaction);
            transaction.room = Room::taken;
            transaction.driver->admitted(transaction);
            for (VolatileBranch* older : had_room) {
                older->was_overtaken |= std::ranges::count(transaction.branches, older->lane,
                                                           &VolatileBranch::lane) > 0;
            }
            first = firsts_.upper_bound(transaction.arrival);
            continue;
        }
        for (VolatileBranch& branch : transaction.branches) {
            if (branch.lane->has_room()) {
                had_room.push_back(&branch);
            }
        }
        ++first;
    }
}

WaitingRoom::Lanes WaitingRoom::lanes_of(const VolatileTransaction& transaction) {
    Lanes lanes;
    lanes.reserve(transaction.branches.size());
    for (const VolatileBranch& branch : transaction.branches) {
        lanes.push_back(branch.lane);
    }
    std::ranges::sort(lanes, {}, &CallLane::participant);
    lanes.erase(std::ranges::unique(lanes).begin(), lanes.end());
    return lanes;
}

void WaitingRoom::remove(VolatileTransaction& transaction) {
    const auto queue = queues_.find(lanes_of(transaction));
    queue->second.erase(transaction.arrival);
    firsts_.erase(transaction.arrival);
    --size_;
    if (queue->second.empty()) {
        queues_.erase(queue);
    } else {
        firsts_.insert(*queue->second.begin());
    }
}

} // namespace concordat::core
