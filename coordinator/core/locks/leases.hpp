#pragma once

// Who has renewed his session, as the leader knows it: the log has no renewals. A session ends by
// a command of its own, once it was not renewed for its time to live and its delay.
//
// A client counts its time to live from when it has sent its last renewal, by its own clock. While
// clocks are corrected they may run slower or faster by a twelfth each. So a lease lasts a fifth
// longer here than there.
//
// A new leader has not heard the renewals of the one before, so all leases begin anew, and somewhat
// longer. So they do when this node stood still. That a client notices in time what it has lost
// rests on clocks; that a lock has one holder does not.
//
// Delayed acknowledgements can keep a deposed leader in its role for any time. So an answer that
// starts or extends a lease needs a committed entry that was sent at most half a second before the
// request came. The next leader is elected after that entry, and adds at least a second.
//
// The session of a lost group is never renewed. The leader writes into its metadata for how long it
// has waited, and the next leader waits only for the rest. No wall clock plays a part in that.

#include "coordinator/core/coordinator_options.hpp"
#include "coordinator/core/timer_queue.hpp"
#include "coordinator/core/turn.hpp"

#include <cstddef>
#include <optional>
#include <unordered_map>

namespace concordat::core {

class Leases {
public:
    Leases(Turn& turn, const ReplicatedState& state, const CoordinatorOptions& options)
        : turn_(turn), state_(state), options_(options) {}

    void advance();
    void begin_leadership();
    void end_leadership();
    [[nodiscard]] std::optional<Instant> next_timer() const;

    void opened(const LockTable::Session& session);
    /// The first lock of a restored group has brought it.
    void await_lost_group();
    /// The command that tells later leaders how long the lost group was awaited, when one is due.
    [[nodiscard]] std::optional<DescribeSession> take_waited_time();
    void ended(const SessionId& session);
    /// Nothing when its end may be logged already: only what is committed tells.
    [[nodiscard]] const LockTable::Session* renew(const SessionId& session);
    /// Whether another node may have led for longer than it adds to leases. An answer must then
    /// wait for Turn::after_commit().
    [[nodiscard]] bool is_in_doubt() const noexcept;
    [[nodiscard]] std::size_t expired() const noexcept { return expired_; }

private:
    struct Lease {
        /// The table has it for as long as there is a lease.
        const LockTable::Session* session = nullptr;
        TimerHandle timer = 0; ///< none: the lease is over
    };

    void begin_all_anew();
    void begin(const LockTable::Session& session, Duration longer);
    [[nodiscard]] TimerHandle time(const OpenSession& session, Duration longer);

    Turn& turn_;
    const ReplicatedState& state_;
    const CoordinatorOptions& options_;
    std::unordered_map<SessionId, Lease> leases_;
    TimerQueue<SessionId> timers_;
    Instant last_turn_{};
    Instant waits_since_{}; ///< for the lost group, as if this leader had done all the waiting
    Instant told_at_{};     ///< when take_waited_time() last gave a command
    std::size_t expired_ = 0;
};

} // namespace concordat::core
