#pragma once

// How a participant's transactions have fared lately. `concordat check`, the console and an alert
// all judge by these figures.

#include "coordinator/core/ids.hpp"

#include <chrono>
#include <cstdint>

namespace concordat::core {

struct WorkCounts {
    std::uint64_t decided = 0;   ///< transactions that name the participant
    std::uint64_t conflicts = 0; ///< those of them that it has refused for a lock or a deadlock
    std::uint64_t deadlines = 0; ///< those whose deadline passed while they waited for it
    std::uint64_t answers = 0;   ///< to prepares and steps
    Duration time_to_answer{};   ///< the sum over those answers

    /// A refusal such as "out of stock" is no failure. One or two aborts are too few to judge.
    [[nodiscard]] double abort_ratio() const noexcept {
        const std::uint64_t aborts = conflicts + deadlines;
        return aborts < 3 ? 0 : static_cast<double>(aborts) / static_cast<double>(decided);
    }
    [[nodiscard]] std::chrono::milliseconds latency() const noexcept {
        return std::chrono::ceil<std::chrono::milliseconds>(
            answers == 0 ? Duration{} : time_to_answer / static_cast<Duration::rep>(answers));
    }
};

/// Keeps the counts of this minute and of the one before.
class RecentWork {
public:
    [[nodiscard]] WorkCounts& current(Instant now) noexcept {
        const auto minute = std::chrono::floor<std::chrono::minutes>(now - Instant{});
        if (minute != minute_) {
            previous_ = minute == minute_ + std::chrono::minutes{1} ? current_ : WorkCounts{};
            current_ = {};
            minute_ = minute;
        }
        return current_;
    }

    [[nodiscard]] WorkCounts total(Instant now) const noexcept {
        RecentWork aged = *this;
        const WorkCounts& newer = aged.current(now);
        const WorkCounts& older = aged.previous_;
        return {newer.decided + older.decided, newer.conflicts + older.conflicts,
                newer.deadlines + older.deadlines, newer.answers + older.answers,
                newer.time_to_answer + older.time_to_answer};
    }

private:
    std::chrono::minutes minute_{};
    WorkCounts current_;
    WorkCounts previous_;
};

} // namespace concordat::core
