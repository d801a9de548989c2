#include "participant-sdk/src/participant/clean_up.hpp"

#include "participant-sdk/base/wire/log_lines.hpp"

#include <utility>

namespace concordat::participant {

void CleanUp::run(const std::stop_token& stop) {
    {
        const std::lock_guard lock(mutex_);
        unfinished_since_ = unfinished_since_.value_or(Clock::now());
    }
    while (remove_batch() && !stop.stop_requested()) {
    }
}

CleanUp::Status CleanUp::status(Clock::time_point now) const {
    const std::lock_guard lock(mutex_);
    return {std::chrono::duration_cast<std::chrono::seconds>(now - unfinished_since_.value_or(now)),
            error_};
}

bool CleanUp::remove_batch() {
    // Some records of a busy service expire at any moment, so zero cannot be the goal.
    constexpr std::size_t full_batch = 1000;
    const auto removed = resource_.forget_finished();
    const Status before = status();
    if (!removed && removed.error().reason != before.error) {
        wire::log({LogLevel::warning, "clean_up_failed",
                   "old records of branches were not removed: " + removed.error().reason});
    }
    if (before.behind > std::chrono::hours(1) && !std::exchange(has_logged_delay_, true)) {
        wire::log({LogLevel::warning, "clean_up_behind",
                   "clean-up has not finished for an hour: see docs/operating/clean-up.md"});
    }
    const std::lock_guard lock(mutex_);
    error_ = removed ? "" : removed.error().reason;
    if (removed && *removed < full_batch) {
        unfinished_since_.reset();
        has_logged_delay_ = false;
    }
    return removed && *removed >= full_batch;
}

} // namespace concordat::participant
