#pragma once

// What a part needs before its work: admission to a service that is not stopping, and a place.
//
// Threading: any thread. Ownership: each object outlives the handles that it returns.

#include "participant-sdk/src/store/joined_work.hpp"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <expected>
#include <memory>
#include <mutex>

namespace concordat::service {

/// Counts the transactions that run in this process.
class Admissions {
public:
    struct Leave {
        void operator()(Admissions* self) const {
            const std::lock_guard lock(self->mutex_);
            --self->running_;
            self->left_.notify_all();
        }
    };
    using Admission = std::unique_ptr<Admissions, Leave>;

    /// Counts until the result is destroyed. Null after close(), unless the work `has_begun`.
    [[nodiscard]] Admission enter(bool has_begun = false) {
        const std::lock_guard lock(mutex_);
        const bool admits = has_begun || !is_closed_;
        running_ += admits ? 1 : 0;
        return Admission(admits ? this : nullptr);
    }

    void close(std::chrono::milliseconds patience) {
        std::unique_lock lock(mutex_);
        is_closed_ = true;
        left_.wait_for(lock, patience, [this] { return running_ == 0; });
    }

private:
    std::mutex mutex_;
    std::condition_variable left_;
    int running_ = 0;
    bool is_closed_ = false;
};

/// The places of JoiningOptions::max_prepares.
class PartPlaces {
public:
    struct Leave {
        bool is_open;
        bool is_caller;
        void operator()(PartPlaces* self) const {
            const std::lock_guard lock(self->mutex_);
            --self->taken_;
            self->open_ -= is_open ? 1 : 0;
            self->callers_ -= is_caller ? 1 : 0;
            self->changed_at_ = Clock::now();
            self->changed_.notify_all();
        }
    };
    using Place = std::unique_ptr<PartPlaces, Leave>;

    explicit PartPlaces(std::size_t count) : count_(count) {}

    /// While callers have all places, one request of another service may run too, because they may
    /// be waiting for that service. A service with one place may rely on one function at a time.
    [[nodiscard]] static std::size_t with_spare(std::size_t count) noexcept {
        return count > 1 ? count + 1 : count;
    }

    [[nodiscard]] std::expected<Place, store::PartFailure> take(std::chrono::milliseconds patience,
                                                                bool is_caller) {
        // Open parts wait for their callers, which may be the very requests that wait here.
        constexpr std::chrono::milliseconds standstill{500};
        const auto end = Clock::now() + patience;
        std::unique_lock lock(mutex_);
        while (taken_ >= (!is_caller && callers_ == count_ ? with_spare(count_) : count_)) {
            const bool are_open = open_ == count_;
            const auto until = are_open ? std::min(end, changed_at_ + standstill) : end;
            if (Clock::now() >= until) {
                return store::part_failure(store::PartFailure::Kind::unavailable,
                                           are_open
                                               ? "open parts have all places: raise max_prepares"
                                               : "all places are in use: raise max_prepares");
            }
            changed_.wait_until(lock, until);
        }
        ++taken_;
        if (is_caller && ++callers_ == count_) {
            changed_.notify_all();
        }
        changed_at_ = Clock::now();
        return Place(this, Leave{false, is_caller});
    }

    void mark_as_open(Place& place) {
        const std::lock_guard lock(mutex_);
        place.get_deleter().is_open = true;
        if (++open_ == count_) {
            changed_.notify_all();
        }
    }

private:
    using Clock = std::chrono::steady_clock;

    const std::size_t count_;
    std::mutex mutex_;
    std::condition_variable changed_;
    std::size_t taken_ = 0;
    std::size_t open_ = 0;    ///< of those
    std::size_t callers_ = 0; ///< of those too
    Clock::time_point changed_at_;
};

} // namespace concordat::service
