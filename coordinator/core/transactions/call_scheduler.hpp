#pragma once

// Which participant call may leave now. Every participant has a lane of its own with a cap on
// concurrent calls and its own queues, so a participant that hangs fills its own lane and delays
// nobody else. Calls that end a branch (commit, abort) go before those that start one: they free
// locks. Throttled calls repeat one that timed out. They get a sixteenth of the cap, so that they
// do not keep a slow service slow.
//
// Queued calls are linked through the branch itself: no allocation, removal in O(1).

#include "coordinator/core/ids.hpp"
#include "coordinator/core/participant_health.hpp"

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <unordered_map>

namespace concordat::core {

struct VolatileTransaction;
struct CallLane;

/// The part of a branch that the scheduler links. It must not move while it is queued.
struct QueuedCall {
    VolatileTransaction* transaction = nullptr;
    BranchNumber branch;
    CallLane* lane = nullptr;
    bool queued = false;
    bool urgent = false;
    bool is_throttled = false;   ///< must not change while it is queued
    bool left_throttled = false; ///< and that call is in flight
    bool is_parked = false;      ///< see CallLane::parked
    QueuedCall* previous = nullptr;
    QueuedCall* next = nullptr;
};

struct CallQueue {
    QueuedCall* first = nullptr;
    QueuedCall* last = nullptr;
};

/// The last transactions that a participant has committed, for a spot check (Rechecks).
struct RecentCommits {
    std::array<Xid, 4> xids; ///< a ring
    std::size_t count = 0;   ///< since the last check
    std::optional<Instant> last_at;
};

/// One participant: its queues and its calls in flight.
struct CallLane {
    ParticipantName participant;
    std::uint32_t max_concurrent_calls = 1;
    std::uint32_t in_flight = 0;
    CallQueue urgent;
    CallQueue ordinary;
    CallQueue throttled;
    CallQueue parked; ///< steps that wait for the end of a cut or a pause
    bool is_cut = false;
    bool is_paused = false;
    bool is_awaited = false;               ///< see ParticipantDefinition
    std::uint32_t throttled_in_flight = 0; ///< part of `in_flight`
    std::size_t queued = 0;                ///< in all queues
    ParticipantHealth health;
    /// Nothing came back from the last calls; when it was so before, and calls were made again.
    bool is_silent = false;
    std::optional<Instant> came_back{};
    /// It has refused for a lock a short time ago, see TwoPhaseDriver::start_voting().
    std::optional<Instant> contended_until{};
    /// Payloads of decided sagas, which it has not finished.
    std::size_t held_bytes = 0;
    bool ready = false; ///< is in the list of lanes from which a call may leave
    CallLane* next_ready = nullptr;
    RecentCommits recent_commits;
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

    void enqueue(QueuedCall& call, bool urgent) noexcept;
    /// Takes the call out of its queue; nothing happens when it is not queued.
    void cancel(QueuedCall& call) noexcept;
    /// The next call that may leave, counted as in flight from now on; lanes take turns.
    [[nodiscard]] QueuedCall* take() noexcept;
    /// A call that take() gave was answered, or does not leave.
    void finished(QueuedCall& call) noexcept;
    /// Queues a call that take() gave, where take() does not find it. cancel() does.
    void park(QueuedCall& call) noexcept;
    /// Counts a call that belongs to no branch as in flight. False: the lane is full.
    [[nodiscard]] static bool borrow_slot(CallLane& lane) noexcept;
    void return_slot(CallLane& lane) noexcept;
    /// Forgets all calls, queued and in flight. The queued branches must be gone or not be used.
    void clear() noexcept;

    [[nodiscard]] std::size_t queued() const noexcept { return queued_; }
    /// How many calls take() gives now, at most.
    [[nodiscard]] std::size_t ready() const noexcept;
    [[nodiscard]] ParticipantsHealth health() const;

private:
    void make_ready_if_possible(CallLane& lane) noexcept;

    std::unordered_map<ParticipantName, std::unique_ptr<CallLane>> lanes_;
    CallLane* first_ready_ = nullptr;
    CallLane* last_ready_ = nullptr;
    std::size_t queued_ = 0;
};

} // namespace concordat::core
