#pragma once

// Requests that found no leader, kept until there may be one.
//
// Why: a leader that stops, moves or dies leaves the group without one for a moment. Its clients
// get their answer a little later, not an error that each of them has to handle.
// Why one patience for all requests: it counts from the moment in which the leader went missing. A
// group that stays without one refuses at once from then on.
//
// Threading: every member from any thread; a kept function runs on the first io thread. Ownership:
// make it with std::make_shared; gateway and threads must outlive it.

#include "coordinator/api/gateway.hpp"
#include "participant-sdk/base/transport/io_threads.hpp"
#include "participant-sdk/base/transport/timer.hpp"

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

namespace concordat::api {

class LeaderWait : public std::enable_shared_from_this<LeaderWait> {
public:
    using Again = std::move_only_function<void()>;

    /// No request is kept with a patience of zero.
    LeaderWait(const Gateway& gateway, transport::IoThreads& threads,
               std::chrono::milliseconds patience, std::size_t max_kept);

    /// Runs `again` when another node leads, or after a pause that grows with the tries so far.
    /// False: refuse the request; the leader is missing for too long, or too many requests wait.
    [[nodiscard]] bool keep(Again again, std::size_t tries);
    /// A request was answered; where a leader is known, the next one to go missing has the whole
    /// patience again.
    void answered();
    /// Drops what is kept.
    void stop();

private:
    using Clock = std::chrono::steady_clock;
    /// Who leads, as this node knows it. Another picture is worth another try.
    struct Picture {
        std::optional<core::NodeId> leader;
        std::uint64_t term = 0;
        bool serves = false; ///< false only where this node leads and is not ready

        friend bool operator==(const Picture&, const Picture&) = default;
    };
    struct Kept {
        Again again;
        Picture before;
        Clock::time_point until;
    };

    [[nodiscard]] Picture look() const;
    void look_later();
    void look_again();

    const Gateway& gateway_;
    const std::chrono::milliseconds patience_;
    const std::size_t max_kept_;
    std::atomic<bool> is_missing_{false};
    std::mutex mutex_; // guards what follows
    Clock::time_point missing_since_;
    std::vector<Kept> kept_;
    bool stopped_ = false;
    transport::Timer timer_;
};

} // namespace concordat::api
