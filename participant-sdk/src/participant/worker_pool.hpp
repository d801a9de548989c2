#pragma once

// Named threads for work that blocks, behind a bounded queue.
//
// Threading: submit() from any thread, also from a worker. Ownership: stop() and the destructor run
// what is queued to its end and join. Errors: submit() is false when the queue is full or
// stopped; the task is then untouched.

#include "participant-sdk/src/participant/idle_threads.hpp"

#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace concordat::participant {

class WorkerPool {
public:
    using Task = std::move_only_function<void()>;

    /// `name`: at most 12 bytes of it become part of the threads' names.
    WorkerPool(const std::string& name, std::size_t threads, std::size_t max_queued);
    ~WorkerPool();
    WorkerPool(const WorkerPool&) = delete;
    WorkerPool& operator=(const WorkerPool&) = delete;

    [[nodiscard]] bool submit(Task&& task);
    /// Runs what is queued on the calling thread, for tasks that will now end at once.
    void run_queued();
    void stop();
    [[nodiscard]] std::size_t queued() const;

private:
    void run();

    const std::size_t max_queued_;
    mutable std::mutex mutex_;
    IdleThreads idle_;
    std::deque<Task> tasks_;
    bool stopping_ = false;
    std::vector<std::jthread> threads_;
};

} // namespace concordat::participant
