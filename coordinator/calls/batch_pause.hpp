#pragma once

// When calls for a participant travel alone instead of in batches, because a call of a batch had to
// wait or the batch was rejected.
//
// Why it begins short and doubles: rows that everybody wants stay popular, and each batch that
// finds out costs all of its transactions a moment. A participant that was merely slow looks the
// same, and without batches it is slower still.
//
// Threading: any thread.

#include <algorithm>
#include <chrono>
#include <mutex>

namespace concordat::calls {

class BatchPause {
public:
    using Clock = std::chrono::steady_clock;
    static constexpr std::chrono::milliseconds shortest{250};
    static constexpr std::chrono::seconds longest{64};

    void begin(Clock::time_point now) {
        const std::lock_guard lock(mutex_);
        if (now < until_) {
            return; // the batch had left before
        }
        const bool is_soon = now - until_ <= length_;
        length_ = is_soon ? std::min<Clock::duration>(2 * length_, longest) : shortest;
        until_ = now + length_;
    }
    [[nodiscard]] bool is_on(Clock::time_point now) const {
        const std::lock_guard lock(mutex_);
        return now < until_;
    }

private:
    mutable std::mutex mutex_;
    Clock::duration length_{0};
    Clock::time_point until_{};
};

} // namespace concordat::calls
