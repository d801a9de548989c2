#pragma once

// Tells when this node has more to do than it can, so that new transactions are refused at once
// instead of making all others wait.
//
// How: probes go the way that every transaction goes several times, through a socket and the core
// thread, and back to an io thread. A node is overloaded when they take long again and again.
// Transactions that wait for participants keep no thread busy, so they never count. Why: a number
// of transactions at once says little, for they may wait for slow participants.
//
// Threading: any thread.

#include <chrono>
#include <mutex>
#include <optional>

namespace concordat::api {

class Overload {
public:
    using Clock = std::chrono::steady_clock;

    /// True when a probe should be sent now: there is one at a time. Its end must be told.
    [[nodiscard]] bool begin_probe(Clock::time_point now);
    void end_probe(Clock::time_point now);
    [[nodiscard]] bool is_on(Clock::time_point now) const;

private:
    mutable std::mutex mutex_; // guards what follows
    bool is_probing_ = false;
    bool is_on_ = false;
    Clock::time_point begun_;                     ///< the probe under way
    std::optional<Clock::time_point> slow_since_; ///< nothing: the last probe was quick
    Clock::time_point last_probe_;
    Clock::time_point last_on_;
};

} // namespace concordat::api
