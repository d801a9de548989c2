#pragma once

// Keeps a transaction from its first call until all its participants have room. A transaction
// that waits here costs memory. In a database it would cost row locks and a prepared transaction.
// docs/internals/places.md has the rules, and derives the bound on prepared branches.
//
// A transaction waits in its flow, and the flow at one participant that has no room for it. There
// the callers take turns, and then a caller's flows. An answer wakes only the first flows of its
// own participant, so an admission costs the same however many wait.

#include "coordinator/core/transactions/volatile_transaction.hpp"

#include <cstddef>
#include <optional>

namespace concordat::core {

class WaitingRoom {
public:
    explicit WaitingRoom(const Turn& turn) : turn_(&turn) {}

    /// Whether the transaction may start. If not, it must wait().
    [[nodiscard]] bool lets_pass(VolatileTransaction& transaction);
    /// Keeps it until admit(). See FlowQueue::push() for the deadline.
    void wait(VolatileTransaction& transaction, std::optional<Instant> deadline);
    /// It waits no longer, but may ask again.
    void leave(VolatileTransaction& transaction);
    /// Counts the answers that its participants owe, after any change of its branches or its stage.
    void recount(VolatileTransaction& transaction);
    /// Wakes the drivers of the transactions that can go now.
    void admit();

    void set_places(LaneRoom& room, std::size_t places);
    /// The participant counts as failing after `patience`, and until no call has ended for `lapse`.
    void note_failure(LaneRoom& room, Duration patience, Duration lapse) const noexcept;
    void note_success(LaneRoom& room) noexcept;

    [[nodiscard]] std::optional<Instant> next_timer() const noexcept { return review_at_; }
    [[nodiscard]] std::size_t size() const noexcept { return size_; }

private:
    [[nodiscard]] const CallLane* what_holds(const Flow& flow) const;
    [[nodiscard]] Share* what_blocks(const Flow& flow) const;
    [[nodiscard]] Flow* next_at(const LaneRoom& room) const;
    void line_up(Flow& flow);
    void enter(Flow& flow, Flow::Size size);
    void withdraw(Flow& flow);
    void serve(LaneRoom& room);
    void serve(Flow& flow);
    void end_turn(Flow& flow, Share* from);
    void take_room(VolatileTransaction& transaction) const;
    void recount(VolatileBranch& branch);
    void cancel_bookings(Flow& flow);
    void wake(LaneRoom& room);
    void review();
    void review_by(Instant at) noexcept;

    const Turn* turn_;
    LinkedList<LaneRoom> woken_; ///< participants that may have room for their flows
    LinkedList<Flow> due_;       ///< flows that may be able to go
    // review() looks at these again, because time or a new limit can end their waits.
    LinkedList<Flow> held_; ///< flows that rule 4 or 5 stops
    LinkedList<Combination> at_bound_;
    LinkedList<LaneRoom> rationed_; ///< participants whose flows wait although places are free
    std::optional<Instant> review_at_;
    std::size_t size_ = 0;
};

} // namespace concordat::core
