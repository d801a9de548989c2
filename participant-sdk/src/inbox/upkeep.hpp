// The consumer's database work between batches: it stores failures, reads the figures for the
// gauges, and expires old ids.
//
// Threading: one thread, except for health(). Errors: they are reported as events and close the
// store, so they never fail a record.
#pragma once

#include "participant-sdk/src/inbox/functions.hpp"

#include <mutex>

namespace concordat::inbox {

class Upkeep {
public:
    Upkeep(const Options& options, Store& store) noexcept
        : options_(options), store_(store), functions_(options, store) {}

    // The next run() stores the failure, because the store may be closed now.
    void note(const Partition& partition, const Failure& failure) {
        failures_[partition] = failure;
    }
    // Does what is due, as long as the store is open.
    void run();
    // The figures that were read last.
    [[nodiscard]] std::optional<Health> health() const;

private:
    using Clock = std::chrono::steady_clock;

    // If `due` has passed, moves it by `interval` and runs the task, which may move it again.
    void every(Clock::duration interval, Clock::time_point& due, const std::function<void()>& task);
    void maintain();
    void complain(const std::string& text) const;

    const Options& options_;
    Store& store_;
    Functions functions_;
    std::map<Partition, Failure> failures_;
    Clock::time_point next_failures_{};
    Clock::time_point next_health_{};
    Clock::time_point next_trim_{};
    Clock::time_point next_maintenance_{};
    mutable std::mutex mutex_; // guards health_
    std::optional<Health> health_;
};

} // namespace concordat::inbox
