#include "participant-sdk/src/participant/worker_pool.hpp"

#include <pthread.h>

#include <utility>

namespace concordat::participant {

WorkerPool::WorkerPool(const std::string& name, std::size_t threads, std::size_t max_queued)
    : max_queued_(max_queued) {
    threads_.reserve(threads);
    for (std::size_t index = 0; index < threads; ++index) {
        threads_.emplace_back([this] { run(); });
        const std::string thread_name = name.substr(0, 12) + '-' + std::to_string(index);
        pthread_setname_np(threads_.back().native_handle(), thread_name.substr(0, 15).c_str());
    }
}

WorkerPool::~WorkerPool() {
    stop();
}

bool WorkerPool::submit(Task&& task) {
    std::unique_lock lock(mutex_);
    if (stopping_ || tasks_.size() >= max_queued_) {
        return false;
    }
    tasks_.push_back(std::move(task));
    idle_.unlock_and_wake(lock, true);
    return true;
}

void WorkerPool::run_queued() {
    std::deque<Task> queued;
    {
        const std::lock_guard lock(mutex_);
        queued.swap(tasks_);
    }
    for (Task& task : queued) {
        task();
    }
}

void WorkerPool::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    idle_.wake_all();
    for (std::jthread& thread : threads_) {
        if (thread.joinable()) {
            thread.join();
        }
    }
}

std::size_t WorkerPool::queued() const {
    const std::lock_guard lock(mutex_);
    return tasks_.size();
}

void WorkerPool::run() {
    for (;;) {
        std::unique_lock lock(mutex_);
        while (!stopping_ && tasks_.empty()) {
            idle_.wait(lock);
        }
        if (tasks_.empty()) {
            return;
        }
        Task task = std::move(tasks_.front());
        tasks_.pop_front();
        idle_.unlock_and_wake(lock, !tasks_.empty());
        task();
    }
}

} // namespace concordat::participant
