#pragma once

// Notices threads that stand still while the core thread goes on. Heartbeats come from the core
// thread, so a leader whose other threads do nothing would keep its office and serve nobody. (The
// disk has a watch of its own in Replica; when the core stands still, so do the heartbeats.)
//
// A thread that still uses its processor only has a backlog, which the next leader would get too.
// It gets much longer, in case it is in an endless loop.
//
// Time is counted in looks of the core thread, not by a clock: on a busy machine, and in a process
// that was stopped, the core looks less often, too.
//
// Threading: look() on the core thread; answers come on the threads that are watched, which end
// before the watch does.

#include "participant-sdk/base/transport/io_threads.hpp"

#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

namespace concordat::app {

class WorkWatch {
public:
    /// Has the thread of that number call `answer` as soon as it gets to it.
    using Ask = std::function<void(std::size_t thread, std::function<void()> answer)>;
    /// The processor time that the thread has used.
    using Used = std::function<std::chrono::nanoseconds(std::size_t thread)>;

    static constexpr std::chrono::milliseconds interval{100}; ///< of looks; earlier ones do nothing
    static constexpr int patience = 20;                       ///< looks without an answer or work
    static constexpr int patience_with_backlog = 600;         ///< looks without an answer

    WorkWatch(std::size_t threads, Ask ask, Used used)
        : threads_(threads), ask_(std::move(ask)), used_(std::move(used)) {}
    [[nodiscard]] static std::unique_ptr<WorkWatch> of(transport::IoThreads& threads);

    /// True: a thread stands still. Says it again when it still does after as many looks.
    [[nodiscard]] bool look(std::chrono::steady_clock::time_point now);

private:
    struct Watched {
        std::atomic<bool> has_answered = true;
        int missed = 0;
        int idle = 0; ///< the last of those looks, since `used` has grown
        std::chrono::nanoseconds used{};
    };
    std::vector<Watched> threads_;
    Ask ask_;
    Used used_;
    std::chrono::steady_clock::time_point looked_at_{};
};

} // namespace concordat::app
