#include "coordinator/core/transactions/calls/waiting_room.hpp"

#include "coordinator/core/transactions/driver.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

/// Rule 3: a flow is small while it has fewer transactions under way than this.
std::size_t small_size(const Combination& combination) {
    const CallLane* narrowest =
        std::ranges::min(combination.lanes, {}, &CallLane::max_concurrent_calls);
    return std::max(1U, narrowest->max_concurrent_calls / 8);
}

Line& line_of(const Flow& flow) {
    Combination& combination = *flow.combination;
    return flow.admitted < small_size(combination) ? combination.small : combination.large;
}

/// The bound is the sum of the participants' places. Large flows leave its last part to small ones.
bool is_at_bound(const Line& line) {
    const Combination& combination = *line.combination;
    std::size_t bound = 0;
    for (const CallLane* lane : combination.lanes) {
        bound += lane->max_concurrent_calls;
    }
    const bool leaves_some = !line.is_small && combination.lanes.size() > 1;
    return combination.admitted + (leaves_some ? small_size(combination) : 0) >= bound;
}

/// Keeps a count of the objects that have a property. Returns whether this one has just lost it.
bool count_as(bool has_it, bool& had_it, std::size_t& count) {
    if (has_it == std::exchange(had_it, has_it)) {
        return false;
    }
    has_it ? ++count : --count;
    return !has_it;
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

bool waits_for_room(const VolatileBranch& branch) noexcept {
    if (branch.transaction->room != Room::awaited) {
        return false;
    }
    const Flow& flow = *branch.transaction->flow;
    if (flow.held_by != nullptr) {
        return flow.held_by == branch.lane;
    }
    const LaneRoom& room = branch.lane->room;
    const Line& line = line_of(flow);
    return room.owed >= room.places || line.is_in(room.small) || line.is_in(room.large) ||
           (is_at_bound(line) && 2 * room.owed >= room.places);
}

// -------------------------------------------------------------------------------------- arriving

bool WaitingRoom::lets_pass(VolatileTransaction& transaction) {
    const Flow& flow = *transaction.flow;
    if (transaction.room == Room::resumed) { // rule 6
        transaction.room = is_at_bound(line_of(flow)) ? Room::wanted : Room::taken;
    } else if (transaction.room == Room::wanted && size_ == 0 && what_holds(flow) == nullptr) {
        const Line& line = line_of(flow);
        if (!is_at_bound(line) && what_blocks(line) == nullptr) {
            take_room(transaction);
        }
    }
    return transaction.room == Room::taken || transaction.room == Room::not_counted;
}

void WaitingRoom::wait(VolatileTransaction& transaction, std::optional<Instant> deadline) {
    if (std::exchange(transaction.room, Room::awaited) != Room::awaited) {
        transaction.flow->waiting.push(transaction, deadline);
        ++size_;
        line_up(*transaction.flow);
    }
}

// Rules 4 and 5 stop a flow whatever room its participants have.
const CallLane* WaitingRoom::what_holds(const Flow& flow) const {
    for (const Share& share : flow.shares) {
        const LaneRoom& room = share.lane->room;
        if ((share.approaching > 0 && room.is_failing(turn_->now())) ||
            flow.pace.fills_window(share.owed, room.places)) {
            return share.lane;
        }
    }
    return nullptr;
}

LaneRoom* WaitingRoom::what_blocks(const Line& line) const {
    for (CallLane* lane : line.combination->lanes) {
        if (!lane->room.has_room(line.is_small, turn_->now()) &&
            std::ranges::count(line.booked, &lane->room) == 0) {
            return &lane->room;
        }
    }
    return nullptr;
}

// Puts the flow where it belongs now. If it is there already, it keeps its turn.
void WaitingRoom::line_up(Flow& flow) {
    flow.held_by = what_holds(flow);
    if (flow.waiting.empty()) {
        flow.unlink();
    } else if (flow.held_by != nullptr) {
        held_.push_back(flow);
        if (flow.held_by->room.is_failing(turn_->now())) {
            review_by(flow.held_by->room.fails_until);
        }
    } else if (Line& line = line_of(flow); !flow.is_in(line.flows)) {
        line.flows.push_back(flow);
    }
    for (Line* line : {&flow.combination->small, &flow.combination->large}) {
        if (line->flows.empty()) {
            line->unlink();
            cancel_bookings(*line);
        } else if (!line->is_linked() || line->is_in(at_bound_)) {
            due_.push_back(*line);
        }
    }
}

// ------------------------------------------------------------------------------------- admitting

// Lines that have waited at a participant go before those that have just arrived.
void WaitingRoom::admit() {
    if (review_at_ && turn_->now() >= *review_at_) {
        review();
    }
    while (!woken_.empty() || !due_.empty()) {
        if (!woken_.empty()) {
            serve(*woken_.first());
        } else {
            serve(*due_.first(), nullptr);
        }
    }
}

// Small flows go first. That starves no large one, because it becomes small while it waits.
void WaitingRoom::serve(LaneRoom& room) {
    Line* line = room.small.empty() ? room.large.first() : room.small.first();
    if (line != nullptr && room.has_room(line->is_small, turn_->now())) {
        serve(*line, &room);
    } else if (line != nullptr && room.owed < room.places) {
        rationed_.push_back(room);
        review_by(room.rationed_until);
    } else {
        room.unlink();
    }
}

// Admits one transaction, or moves the line or its first flow to what stops it.
void WaitingRoom::serve(Line& line, LaneRoom* from) {
    const auto lines_at = [&line](LaneRoom& room) -> LinkedList<Line>& {
        return line.is_small ? room.small : room.large;
    };
    Flow& flow = *line.flows.first();
    if (what_holds(flow) != nullptr) {
        line_up(flow);
    } else if (is_at_bound(line)) {
        at_bound_.push_back(line);
    } else if (LaneRoom* full = what_blocks(line)) {
        // Two busy participants seldom have room at the same moment.
        if (from != nullptr && line.is_small && from->reserved < from->places) {
            ++from->reserved;
            line.booked.push_back(from);
        }
        lines_at(*full).push_back(line);
        wake(*full);
    } else {
        (from != nullptr ? lines_at(*from) : due_).push_back(line); // rule 1
        line.flows.push_back(flow);
        cancel_bookings(line);
        VolatileTransaction& transaction = flow.waiting.next(turn_->now(), flow.pace);
        flow.waiting.erase(transaction);
        --size_;
        transaction.is_backlog = !line.is_small;
        take_room(transaction);
        transaction.driver->admitted(transaction);
        line_up(flow);
    }
}

void WaitingRoom::take_room(VolatileTransaction& transaction) const {
    transaction.room = Room::taken;
    for (VolatileBranch& branch : transaction.branches) {
        if (LaneRoom& room = branch.lane->room; branch.is_first_in_lane) {
            count_as(!room.has_place(turn_->now()), branch.is_reserved, room.reserved);
            room.ration -= room.ration > 0 ? 1 : 0;
        }
    }
}

void WaitingRoom::cancel_bookings(Line& line) {
    for (LaneRoom* room : line.booked) {
        --room->reserved;
        wake(*room);
    }
    line.booked.clear();
}

// -------------------------------------------------------------------------------------- counting

void WaitingRoom::recount(VolatileTransaction& transaction) {
    if (transaction.room == Room::awaited &&
        (transaction.decision || transaction.stage != Stage::preparing)) {
        transaction.flow->waiting.erase(transaction);
        --size_;
        transaction.room = Room::not_counted;
        line_up(*transaction.flow);
    }
    if (transaction.room != Room::taken || transaction.flow == nullptr) {
        return;
    }
    bool is_owed = false;
    for (VolatileBranch& branch : transaction.branches) {
        recount(branch);
        is_owed |= branch.is_owed;
    }
    Flow& flow = *transaction.flow;
    flow.combination->admitted -= flow.admitted;
    count_as(is_owed, transaction.is_owed, flow.admitted);
    flow.combination->admitted += flow.admitted;
    if (size_ > 0) {
        line_up(flow);
    }
}

void WaitingRoom::recount(VolatileBranch& branch) {
    const VolatileTransaction& transaction = *branch.transaction;
    LaneRoom& room = branch.lane->room;
    const bool approaches = !transaction.decision && branch.vote == VoteState::enlisted;
    const bool owes = transaction.is_live() && owes_answer(branch) && !waits_for_others(branch);
    count_as(approaches, branch.approaches, branch.share->approaching);
    room.owed += owes && !branch.is_owed ? 1 : 0;
    if (count_as(owes, branch.is_owed, branch.share->owed)) {
        room.note_answer(turn_->now());
        wake(room);
    }
    if (!owes && !approaches && count_as(false, branch.is_reserved, room.reserved)) {
        wake(room);
    }
}

// ---------------------------------------------------------------------------------------- waking

void WaitingRoom::set_places(LaneRoom& room, std::size_t places) {
    if (std::exchange(room.places, places) != places) {
        wake(room);
        review();
    }
}

void WaitingRoom::note_failure(LaneRoom& room, Duration patience, Duration lapse) const noexcept {
    const Instant now = turn_->now();
    room.fails_from =
        now < room.fails_until ? std::min(room.fails_from, now + patience) : now + patience;
    room.fails_until = now + lapse;
}

void WaitingRoom::note_success(LaneRoom& room) noexcept {
    if (room.is_failing(turn_->now())) {
        review_by(turn_->now());
    }
    room.fails_until = {};
}

void WaitingRoom::wake(LaneRoom& room) {
    if (!(room.small.empty() && room.large.empty()) && !room.is_in(woken_)) {
        woken_.push_back(room);
    }
}

void WaitingRoom::review() {
    review_at_.reset();
    woken_.take_all(rationed_);
    due_.take_all(at_bound_);
    LinkedList<Flow> held;
    held.take_all(held_);
    while (Flow* flow = held.first()) {
        line_up(*flow);
    }
}

void WaitingRoom::review_by(Instant at) noexcept {
    review_at_ = std::min(review_at_.value_or(at), at);
}

} // namespace concordat::core
