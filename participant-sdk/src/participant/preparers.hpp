#pragma once

// The threads for prepares and steps. They take their tasks from Places, and an idle one asks the
// store for blockers when that is due.
//
// Threading: any thread. Ownership: stop() and the destructor run what is queued to its end and
// join. Errors: submit() is false when the queue is full, paused or stopped. The task is then
// untouched.

#include "participant-sdk/src/participant/idle_threads.hpp"
#include "participant-sdk/src/participant/places.hpp"

#include <concordat/resource.hpp>

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <string_view>
#include <thread>
#include <vector>

namespace concordat::participant {

class Preparers {
public:
    Preparers(Resource& resource, std::size_t places, std::size_t max_queued);
    ~Preparers() { stop(); }
    Preparers(const Preparers&) = delete;
    Preparers& operator=(const Preparers&) = delete;

    [[nodiscard]] bool submit(std::string_view xid, Places::Task&& task);
    /// By the task that has prepared the branch.
    void note_prepared(std::string_view xid);
    /// Takes nothing new until resume(), and waits so long at most until all tasks have ended.
    void pause(std::chrono::milliseconds patience);
    void resume();
    void stop();
    [[nodiscard]] std::size_t queued() const;

private:
    using Clock = std::chrono::steady_clock;

    void run();
    void run_next(std::unique_lock<std::mutex>& lock);
    void watch(std::unique_lock<std::mutex>& lock);
    [[nodiscard]] bool needs_thread() const;

    Resource& resource_;
    const std::size_t max_queued_;
    mutable std::mutex mutex_;
    IdleThreads idle_;
    std::condition_variable ended_;
    Places places_;
    bool is_watched_ = false;
    bool is_paused_ = false;
    bool is_stopping_ = false;
    std::vector<std::jthread> threads_;
};

} // namespace concordat::participant
