#pragma once

// The threads of a pool that wait for work. They wake one after another: each wakes the next if it
// leaves work behind. A batch of short tasks then costs few context switches.
//
// Threading: wait() and unlock_and_wake() need the pool's mutex.

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <optional>
#include <utility>

namespace concordat::participant {

class IdleThreads {
public:
    using Lock = std::unique_lock<std::mutex>;

    /// It may return without a cause. The caller must then look for work.
    void wait(Lock& lock, std::optional<std::chrono::steady_clock::time_point> until = {}) {
        ++count_;
        if (until) {
            woken_.wait_until(lock, *until);
        } else {
            woken_.wait(lock);
        }
        --count_;
        is_waking_ = false;
    }

    /// Wakes a thread if work is left, unless one is already on its way.
    void unlock_and_wake(Lock& lock, bool has_work) {
        const bool wakes = has_work && count_ > 0 && !std::exchange(is_waking_, true);
        lock.unlock();
        if (wakes) {
            woken_.notify_one();
        }
    }

    void wake_all() { woken_.notify_all(); }

private:
    std::condition_variable woken_;
    std::size_t count_ = 0;
    bool is_waking_ = false;
};

} // namespace concordat::participant
