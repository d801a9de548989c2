#include "coordinator/core/transactions/calls/waiting_room.hpp"

#include "coordinator/core/transactions/driver.hpp"
#include "coordinator/core/transactions/saga/steps.hpp"

#include <algorithm>
#include <utility>

namespace concordat::core {
namespace {

using Size = Flow::Size;

/// Flows that need the same room move together between the participants that lack it. So only this
/// many small ones of a combination compete at a time. The bound limits the large ones.
constexpr std::size_t most_competing = 16;

/// Rule 3: a flow is small while it has fewer transactions under way than this.
std::size_t small_size(const Combination& combination) {
    const CallLane* narrowest =
        std::ranges::min(combination.lanes, {}, &CallLane::max_concurrent_calls);
    return std::max(1U, narrowest->max_concurrent_calls / 8);
}

Size size_of(const Flow& flow) {
    return flow.admitted < small_size(*flow.combination) ? Size::small : Size::large;
}

/// The bound is the sum of the participants' places. Large flows leave its last part to small ones.
bool is_at_bound(const Combination& combination, Size size) {
    std::size_t bound = 0;
    for (const CallLane* lane : combination.lanes) {
        bound += lane->max_concurrent_calls;
    }
    const bool leaves_some = size == Size::large && combination.lanes.size() > 1;
    return combination.admitted + (leaves_some ? small_size(combination) : 0) >= bound;
}

bool is_at_bound(const Flow& flow) {
    return is_at_bound(*flow.combination, size_of(flow));
}

/// Puts the flow behind the others of its caller. A caller that waits there already keeps its turn.
void wait_at(Share& share) {
    LaneRoom& room = share.lane->room;
    CallerShare& caller = *share.caller;
    Flow& flow = *share.flow;
    flow.waits_at = &share;
    ++room.flows;
    (flow.waits_as == Size::small ? caller.small : caller.large).push_back(flow);
    if (!caller.is_linked()) {
        room.callers.push_back(caller);
    }
    if (!caller.small.empty() && !caller.small_turn.is_linked()) {
        room.with_small_flows.push_back(caller.small_turn);
    }
}

/// Takes the flow out of the list that it is in.
void unlink(Flow& flow) {
    flow.unlink();
    if (Share* share = std::exchange(flow.waits_at, nullptr)) {
        CallerShare& caller = *share->caller;
        --share->lane->room.flows;
        if (caller.small.empty()) {
            caller.small_turn.unlink();
        }
        if (caller.small.empty() && caller.large.empty()) {
            caller.unlink();
        }
    }
}

/// Keeps a count of the objects that have a property. Returns whether this one has just lost it.
bool count_as(bool has_it, bool& had_it, std::size_t& count) {
    if (has_it == std::exchange(had_it, has_it)) {
        return false;
    }
    has_it ? ++count : --count;
    return !has_it;
}

/// The same for a place of the reserve.
bool count_reserved(bool has_it, bool& had_it, const Share& share) {
    LaneRoom& room = share.lane->room;
    share.caller->reserved -= had_it ? 1 : 0;
    share.caller->reserved += has_it ? 1 : 0;
    return count_as(has_it, had_it, room.reserved);
}

/// Calls that only an operator or another service can end must not close a healthy service.
bool waits_for_others(const VolatileBranch& branch) {
    const bool is_stuck =
        branch.transaction->attention || branch.has_other_outcome || branch.meets_stranger;
    return branch.operation == Operation::learn ||
           (is_stuck && branch.operation != Operation::prepare);
}

/// After the decision only steps on hold count, because the others leave nothing prepared.
bool step_owes_answer(const VolatileBranch& branch) {
    const bool is_decided = branch.transaction->decision.has_value();
    if (undoes(branch) || (is_decided && !branch.spec.step->hold)) {
        return false;
    }
    const StepState state = branch.step;
    return state == StepState::running || state == StepState::closing ||
           state == StepState::confirming || (state == StepState::held && is_decided) ||
           (state == StepState::reserving && paused_step_beside(branch) == nullptr);
}

/// The transaction needs this branch for its decision, and has not called it yet.
bool is_ahead(const VolatileBranch& branch) {
    const VolatileTransaction& transaction = *branch.transaction;
    if (!transaction.saga) {
        return branch.vote == VoteState::enlisted;
    }
    return !undoes(branch) && branch.step == StepState::waiting &&
           (transaction.saga->plan.decisive() & step_bit(step_of(branch))) != 0;
}

/// A prepared branch counts while its next call waits for the log or for a cut, but not while it
/// waits for another participant. Otherwise a slow service would use up its neighbours' room.
bool owes_answer(const VolatileBranch& branch) {
    const VolatileTransaction& transaction = *branch.transaction;
    if (transaction.saga) {
        return step_owes_answer(branch);
    }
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
    const VolatileTransaction& transaction = *branch.transaction;
    if (transaction.room != Room::awaited || (transaction.saga && undoes(branch))) {
        return false;
    }
    const Flow& flow = *transaction.flow;
    if (flow.held_by != nullptr) {
        return flow.held_by == branch.lane;
    }
    const LaneRoom& room = branch.lane->room;
    return room.owed >= room.places || flow.waits_at == branch.share ||
           (flow.is_in(flow.combination->behind) && room.flows > 0) ||
           (is_at_bound(flow) && 2 * room.owed >= room.places);
}

std::string why_no_room(const VolatileBranch& branch) {
    const ParticipantHealth& health = branch.lane->health;
    const bool has_failed =
        health.state != ParticipantHealth::State::ok && !health.last_error.empty();
    return "it had no room for the transaction before the deadline" +
           (has_failed ? "; its last call failed: " + health.last_error : "");
}

// -------------------------------------------------------------------------------------- arriving

bool WaitingRoom::lets_pass(VolatileTransaction& transaction) {
    const Flow& flow = *transaction.flow;
    if (transaction.room == Room::resumed) { // rule 6
        transaction.room = is_at_bound(flow) ? Room::wanted : Room::taken;
    } else if (transaction.room == Room::wanted && size_ == 0 && what_holds(flow) == nullptr &&
               !is_at_bound(flow) && what_blocks(flow) == nullptr) {
        take_room(transaction);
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

void WaitingRoom::leave(VolatileTransaction& transaction) {
    if (transaction.room == Room::awaited) {
        transaction.flow->waiting.erase(transaction);
        --size_;
        transaction.room = Room::wanted;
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

// Rule 3: a small flow may enter a full participant.
Share* WaitingRoom::what_blocks(const Flow& flow) const {
    for (Share* share : flow.named) {
        const LaneRoom& room = share->lane->room;
        if (!share->is_booked && !room.has_place(turn_->now()) &&
            !(size_of(flow) == Size::small && room.has_reserve_for(*share->caller))) {
            return share;
        }
    }
    return nullptr;
}

// Puts the flow where it belongs now. If it is there already, it keeps its turn.
void WaitingRoom::line_up(Flow& flow) {
    flow.held_by = what_holds(flow);
    if (flow.waiting.empty()) {
        withdraw(flow);
    } else if (flow.held_by != nullptr) {
        withdraw(flow);
        held_.push_back(flow);
        if (flow.held_by->room.is_failing(turn_->now())) {
            review_by(flow.held_by->room.fails_until);
        }
    } else if (const Size size = size_of(flow); size != flow.waits_as) {
        withdraw(flow);
        enter(flow, size);
    }
    Combination& combination = *flow.combination;
    if (!combination.at_bound.empty() && !is_at_bound(combination, Size::small)) {
        due_.take_all(combination.at_bound);
    }
}

void WaitingRoom::enter(Flow& flow, Size size) {
    Combination& combination = *flow.combination;
    flow.waits_as = size;
    if (size == Size::small && combination.competing == most_competing) {
        combination.behind.push_back(flow);
        return;
    }
    combination.competing += size == Size::small ? 1 : 0;
    due_.push_back(flow);
}

void WaitingRoom::withdraw(Flow& flow) {
    Combination& combination = *flow.combination;
    const bool has_competed = flow.waits_as == Size::small && !flow.is_in(combination.behind);
    flow.waits_as = Size::none;
    unlink(flow);
    cancel_bookings(flow);
    if (has_competed) {
        --combination.competing;
        if (Flow* next = combination.behind.first()) {
            enter(*next, Size::small);
        }
    }
}

// ------------------------------------------------------------------------------------- admitting

// Flows that have waited at a participant go before those that have just arrived.
void WaitingRoom::admit() {
    if (review_at_ && turn_->now() >= *review_at_) {
        review();
    }
    while (!woken_.empty() || !due_.empty()) {
        if (!woken_.empty()) {
            serve(*woken_.first());
        } else {
            serve(*due_.first());
        }
    }
}

Flow* WaitingRoom::next_at(const LaneRoom& room) const {
    const CallerShare* first = room.callers.first();
    if (first != nullptr && room.has_place(turn_->now())) {
        // Otherwise a caller would get its turns in addition to what it has from the reserve.
        if (const CallerShare* second = first->successor(); second && second->owed < first->owed) {
            first = second;
        }
        // That starves no large flow, because it becomes small while it waits.
        return first->small.empty() ? first->large.first() : first->small.first();
    }
    // This skips only callers that have a place of the reserve, so it is short.
    for (const auto* turn = room.with_small_flows.first();
         turn != nullptr && room.reserved < room.places; turn = turn->successor()) {
        if (room.has_reserve_for(*turn->caller)) {
            return turn->caller->small.first();
        }
    }
    return nullptr;
}

void WaitingRoom::serve(LaneRoom& room) {
    if (Flow* flow = next_at(room)) {
        serve(*flow);
    } else if (room.flows > 0 && room.owed < room.places) {
        rationed_.push_back(room);
        review_by(room.rationed_until);
    } else {
        room.unlink();
    }
}

// Admits one transaction, or moves the flow to what stops it.
void WaitingRoom::serve(Flow& flow) {
    if (what_holds(flow) != nullptr || size_of(flow) != flow.waits_as) {
        line_up(flow);
        return;
    }
    Combination& combination = *flow.combination;
    Share* const from = flow.waits_at;
    unlink(flow);
    if (is_at_bound(flow)) {
        combination.at_bound.push_back(flow);
        at_bound_.push_back(combination);
        return;
    }
    if (Share* full = what_blocks(flow)) {
        // Two busy participants seldom have room at the same moment.
        if (from != nullptr && flow.waits_as == Size::small &&
            from->lane->room.has_reserve_for(*from->caller)) {
            count_reserved(true, from->is_booked, *from);
        }
        wait_at(*full);
        wake(full->lane->room);
        return;
    }
    cancel_bookings(flow);
    VolatileTransaction& transaction = flow.waiting.next(turn_->now(), flow.pace);
    flow.waiting.erase(transaction);
    --size_;
    take_room(transaction);
    transaction.driver->admitted(transaction);
    end_turn(flow, from);
}

// Rule 1: the flow and its caller go behind the others. `from` is where it has had its turn.
void WaitingRoom::end_turn(Flow& flow, Share* from) {
    if (from != nullptr && from->caller->is_linked()) {
        CallerShare& caller = *from->caller;
        from->lane->room.callers.push_back(caller);
        if (caller.small_turn.is_linked()) {
            from->lane->room.with_small_flows.push_back(caller.small_turn);
        }
    }
    withdraw(flow);
    line_up(flow);
    // At the bound, it must not pass the flows of its combination that have waited there.
    if (from != nullptr && flow.is_in(due_) && !is_at_bound(flow)) {
        wait_at(*from);
        wake(from->lane->room);
    }
}

void WaitingRoom::take_room(VolatileTransaction& transaction) const {
    transaction.room = Room::taken;
    for (VolatileBranch& branch : transaction.branches) {
        if (LaneRoom& room = branch.lane->room; branch.is_first_in_lane) {
            count_reserved(!room.has_place(turn_->now()), branch.is_reserved, *branch.share);
            room.ration -= room.ration > 0 ? 1 : 0;
        }
    }
}

void WaitingRoom::cancel_bookings(Flow& flow) {
    for (Share* share : flow.named) {
        if (count_reserved(false, share->is_booked, *share)) {
            wake(share->lane->room);
        }
    }
}

// -------------------------------------------------------------------------------------- counting

void WaitingRoom::recount(VolatileTransaction& transaction) {
    if (transaction.room != Room::taken &&
        (transaction.decision || transaction.stage == Stage::sealing)) {
        leave(transaction);
        transaction.room = Room::not_counted;
    }
    if (transaction.room != Room::taken || transaction.flow == nullptr) {
        return;
    }
    // A saga keeps its holds until the decision, also while it waits for a pause or an operator.
    bool is_owed = transaction.saga && !transaction.decision;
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
    const bool approaches = !transaction.decision && is_ahead(branch);
    const bool owes = transaction.is_live() && owes_answer(branch) && !waits_for_others(branch);
    count_as(approaches, branch.approaches, branch.share->approaching);
    if (owes && !branch.is_owed) {
        ++room.owed;
        ++branch.share->caller->owed;
    }
    if (count_as(owes, branch.is_owed, branch.share->owed)) {
        --branch.share->caller->owed;
        room.note_answer(turn_->now());
        wake(room);
    }
    if (!owes && !approaches && count_reserved(false, branch.is_reserved, *branch.share)) {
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
    if (room.flows > 0 && !room.is_in(woken_)) {
        woken_.push_back(room);
    }
}

void WaitingRoom::review() {
    review_at_.reset();
    woken_.take_all(rationed_);
    while (Combination* combination = at_bound_.first()) {
        combination->unlink();
        due_.take_all(combination->at_bound);
    }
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
