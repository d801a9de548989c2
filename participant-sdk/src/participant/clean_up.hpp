#pragma once

// Removes the records of ended branches, and knows whether it keeps up.
//
// A run calls Resource::forget_finished() until no backlog is left. It has a thread of its own, so
// that a slow run never delays recovery.
//
// Threading: one thread calls run(), and any thread status(). Errors: logged, and kept in status().

#include <concordat/resource.hpp>

#include <chrono>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>

namespace concordat::participant {

class CleanUp {
public:
    using Clock = std::chrono::steady_clock;

    struct Status {
        std::chrono::seconds behind{}; ///< since the start of the first run that has not succeeded
        std::string error;             ///< of the last batch
    };

    /// The resource must outlive it.
    explicit CleanUp(Resource& resource) : resource_(resource) {}

    /// Returns when the backlog is gone, after an error, or after the batch that meets a stop.
    void run(const std::stop_token& stop);
    [[nodiscard]] Status status(Clock::time_point now = Clock::now()) const;

private:
    /// True if another batch should follow at once.
    bool remove_batch();

    Resource& resource_;
    bool has_logged_delay_ = false;
    mutable std::mutex mutex_; ///< guards the members below
    std::optional<Clock::time_point> unfinished_since_;
    std::string error_;
};

} // namespace concordat::participant
