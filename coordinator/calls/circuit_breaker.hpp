#pragma once

// Holds calls back from a participant that has stopped answering.
//
//   closed ──failures in a row──▶ open: one probe in each open time ──any success──▶ closed
//
// Why: a hung participant would otherwise collect calls that each wait for their time-out, and its
// recovery would be met by all of them at once.
// Why a probe that hangs holds no other one back: it may wait for a locked row, and a participant
// that answered anything since a call was made is there.
//
// Threading: any thread (a mutex inside). Source: Nygard, Release It!, ch. 5.

#include <chrono>
#include <cstdint>
#include <mutex>

namespace concordat::calls {

class CircuitBreaker {
public:
    using Clock = std::chrono::steady_clock;

    CircuitBreaker(std::uint32_t failures, std::chrono::milliseconds open_time) noexcept
        : failures_(failures), open_time_(open_time) {}

    /// True when a call may be made now. Its result must be reported.
    [[nodiscard]] bool allow(Clock::time_point now);
    void succeeded(Clock::time_point now);
    void failed(Clock::time_point called, Clock::time_point now);

private:
    const std::uint32_t failures_;
    const std::chrono::milliseconds open_time_;
    std::mutex mutex_;
    std::uint32_t in_a_row_ = 0;
    Clock::time_point next_probe_{};
    Clock::time_point answered_ = Clock::time_point::min();
};

} // namespace concordat::calls
