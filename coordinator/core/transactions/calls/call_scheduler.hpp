#pragma once

// Which participant call may leave now. Every participant has a lane of its own with a cap on
// concurrent calls and its own queues, so a participant that hangs fills its own lane and delays
// nobody else. Work that waits for a row must not keep the row's holder from its calls: see
// docs/internals/places.md. Throttled calls repeat one that timed out. They get a sixteenth of the
// cap, so that they do not keep a slow service slow.
//
// All calls but holding and throttled ones wait in their flow's queues, which take Turns.

#include "coordinator/core/ids.hpp"
#include "coordinator/core/participant_health.hpp"
#include "coordinator/core/transactions/calls/lane_room.hpp"

#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

namespace concordat::core {

/// In the order in which calls leave.
enum class CallKind : std::uint8_t {
    ending,  ///< waits for no row, and has a cap of its own
    holding, ///< work of a transaction that holds rows there; it may exceed the cap
    urgent,  ///< work that goes first within its flow, such as an undo
    ordinary
};

/// The part of a branch that the scheduler links. It must not move while it is queued.
struct QueuedCall : FlowQueue<QueuedCall>::Entry {
    VolatileTransaction* transaction = nullptr;
    BranchNumber branch;
    CallLane* lane = nullptr;
    Share* share = nullptr; ///< null once the transaction has finished
    bool queued = false;
    CallKind kind = CallKind::ordinary;
    bool is_throttled = false;   ///< must not change while it is queued
    bool is_resumed = false;     ///< nor must this: an earlier leader may have prepared it
    bool frees_rows = false;     ///< nor this: if it is ending, prepared branches wait for it
    bool left_throttled = false; ///< and that call is in flight
    bool is_parked = false;      ///< see CallLane::parked
    std::uint16_t endings_in_flight = 0;
    std::uint16_t works_in_flight = 0;
    std::uint16_t holding_in_flight = 0; ///< part of `works_in_flight`
    std::uint32_t payload_bytes = 0;
};

using CallQueue = LinkedList<QueuedCall>;

/// The last transactions that a participant has committed, for a spot check (Rechecks).
struct RecentCommits {
    std::array<Xid, 4> xids; ///< a ring
    std::size_t count = 0;   ///< since the last check
    std::optional<Instant> last_at;
};

/// A new leader cannot tell which prepares hold rows, so they take their turns like other work. If
/// no work leaves a full lane meanwhile, the calls in flight may be waiting for a queued one. The
/// lane then lets some more calls leave.
struct Standstill {
    std::size_t resumed = 0; ///< queued calls with QueuedCall::is_resumed
    /// It doubles each time, so that slow handlers get only a few calls more.
    Duration patience = std::chrono::milliseconds{250};
    Instant from{};
    std::uint32_t extra_calls = 0; ///< that may still leave above the cap
    bool is_watched = false;
};

/// One participant: its queues and its calls in flight.
struct CallLane : LinkedList<CallLane>::Link {
    ParticipantName participant;
    std::uint32_t max_concurrent_calls = 1;
    std::uint32_t endings_in_flight = 0;
    std::uint32_t in_flight = 0;         ///< of all other kinds
    std::uint32_t holding_in_flight = 0; ///< part of `in_flight`
    Turns<Endings> endings;
    Turns<Share> work;
    CallQueue holding;
    CallQueue throttled;
    CallQueue parked; ///< steps that wait for the end of a cut or a pause
    bool is_cut = false;
    bool is_paused = false;
    bool is_awaited = false;               ///< see ParticipantDefinition
    std::uint32_t throttled_in_flight = 0; ///< part of `in_flight`
    std::size_t queued = 0;                ///< in all queues
    /// Not empty: no work leaves, not even that of running transactions.
    std::string why_held;
    ParticipantHealth health;
    RecentWork recent_work;
    /// Nothing came back from the last calls; when it was so before, and calls were made again.
    bool is_silent = false;
    std::optional<Instant> came_back{};
    /// It has refused for a lock a short time ago, see TwoPhaseDriver::start_voting().
    std::optional<Instant> contended_until{};
    /// Payloads of decided sagas, which it has not finished.
    std::size_t held_bytes = 0;
    RecentCommits recent_commits;
    LaneRoom room;
    Standstill standstill;
};

class CallScheduler {
public:
    /// The lane of this participant, created at its first use. Stable until clear().
    [[nodiscard]] CallLane& lane(const ParticipantName& participant);
    [[nodiscard]] std::size_t held_bytes(const ParticipantName& participant) const {
        const auto lane = lanes_.find(participant);
        return lane == lanes_.end() ? 0 : lane->second->held_bytes;
    }
    [[nodiscard]] bool is_silent(const ParticipantName& participant) const {
        const auto lane = lanes_.find(participant);
        return lane != lanes_.end() && lane->second->is_silent;
    }
    void set_limit(const ParticipantName& participant, std::uint32_t max_concurrent_calls);

    /// An ordinary call with a deadline may be skipped: see FlowQueue.
    void enqueue(QueuedCall& call, CallKind kind, std::optional<Instant> deadline = {});
    /// Takes the call out of its queue; nothing happens when it is not queued.
    void cancel(QueuedCall& call) noexcept;
    /// Call it before take(), at the latest at next_timer(): see Standstill.
    void end_standstills(Instant now);
    [[nodiscard]] std::optional<Instant> next_timer() const noexcept;
    /// The next call that may leave, counted as in flight from now on; lanes take turns.
    [[nodiscard]] QueuedCall* take(Instant now) noexcept;
    /// A call that take() gave does not leave.
    void finished(QueuedCall& call) noexcept { finished(call, call.kind == CallKind::ending); }
    /// It was answered. An abort and the prepare before it may both be in flight.
    void finished(QueuedCall& call, bool is_ending) noexcept;
    /// Queues a call that take() gave, where take() does not find it. cancel() does.
    void park(QueuedCall& call);
    /// Counts a call that belongs to no branch as in flight. False: the lane is full.
    [[nodiscard]] static bool borrow_slot(CallLane& lane) noexcept;
    void return_slot(CallLane& lane) noexcept;
    /// Forgets all calls, queued and in flight. The queued branches must be gone or not be used.
    void clear() noexcept;

    [[nodiscard]] std::size_t queued() const noexcept { return queued_; }
    /// About how many calls take() gives now.
    [[nodiscard]] std::size_t ready() const noexcept;
    [[nodiscard]] ParticipantsHealth health(Instant now) const;
    [[nodiscard]] WorkCounts recent_work(const ParticipantName& name, Instant now) const;

private:
    void make_ready_if_possible(CallLane& lane) noexcept;

    std::unordered_map<ParticipantName, std::unique_ptr<CallLane>> lanes_;
    LinkedList<CallLane> ready_;     ///< the lanes from which a call may leave
    std::vector<CallLane*> watched_; ///< the lanes with resumed calls
    std::size_t queued_ = 0;
};

} // namespace concordat::core
