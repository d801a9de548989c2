#pragma once

// Holds new work for a busy participant back for a moment, so that it travels in one batch.
//
// A node is faster than a library, so it would send each transaction's work in a request of its
// own. Such a request costs the library about a sixth of the work. While the participant has a
// queue anyway, the wait costs nothing. But on a hot row each batch stalls all orders until the
// library answers it early. So nothing is gathered for a while after work had to wait.
//
// Threading: any thread.

#include "coordinator/calls/call_groups.hpp"
#include "coordinator/core/participant_calls.hpp"

#include <chrono>
#include <cstddef>
#include <mutex>
#include <optional>
#include <vector>

namespace concordat::calls {

class Gathering {
public:
    using Clock = std::chrono::steady_clock;
    using Duration = Clock::duration;
    /// Twice the places that a library has by default.
    static constexpr std::size_t busy_calls = 16;
    /// The wait is this part of the time that the last answer took.
    static constexpr int parts = 4;
    static constexpr std::chrono::milliseconds longest{20};
    static constexpr std::chrono::minutes pause{1};

    /// Both count only calls of work.
    void note_sent(std::size_t calls);
    /// True if the caller should `release` now, because the participant is no longer busy.
    bool note_answered(std::size_t calls, Duration took);
    void note_waiting(Clock::time_point now);
    /// Takes the new work out of `calls`, if the participant is busy. The first calls that it takes
    /// return the time after which the caller must `release`.
    [[nodiscard]] std::optional<Duration> hold(std::vector<core::ParticipantCall*>& calls,
                                               BatchForm form, Clock::time_point now);
    [[nodiscard]] std::vector<core::ParticipantCall> release();

private:
    std::mutex mutex_;
    std::size_t in_flight_ = 0;
    Duration last_answer_{};
    Clock::time_point paused_until_{};
    std::vector<core::ParticipantCall> held_;
};

} // namespace concordat::calls
