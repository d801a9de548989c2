#pragma once

// Where the steps of one batch meet after their handlers, to share a commit.
//
// The first step to arrive keeps its thread, and waits briefly for the others. These leave their
// threads at once. Steps that come too late form the next group, so a slow handler delays no other.
//
// Threading: any thread.

#include "participant-sdk/src/store/shared_commits.hpp"

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <mutex>
#include <utility>
#include <vector>

namespace concordat::participant {

class StepGroup {
public:
    struct Member {
        store::BegunStep* step = nullptr;         ///< `finish` owns it
        std::move_only_function<void()> finish{}; ///< ends the step if need be, and answers
    };

    /// Each of these steps must call leave() or join() once.
    explicit StepGroup(std::size_t steps) : expected_(steps) {}

    void leave() {
        const std::lock_guard lock(mutex_);
        arrive();
    }

    /// Returns the members that the caller must commit and finish. Empty: another thread will.
    [[nodiscard]] std::vector<Member> join(Member member) {
        constexpr std::chrono::milliseconds longest_wait{2};
        std::unique_lock lock(mutex_);
        members_.push_back(std::move(member));
        arrive();
        if (members_.size() > 1) {
            return {};
        }
        complete_.wait_for(lock, longest_wait, [this] { return expected_ == 0; });
        return std::exchange(members_, {});
    }

private:
    void arrive() {
        if (--expected_ == 0) {
            complete_.notify_one();
        }
    }

    std::mutex mutex_;
    std::condition_variable complete_;
    std::size_t expected_;
    std::vector<Member> members_;
};

} // namespace concordat::participant
