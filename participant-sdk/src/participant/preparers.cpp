#include "participant-sdk/src/participant/preparers.hpp"

#include <pthread.h>

#include <string>
#include <utility>

namespace concordat::participant {

Preparers::Preparers(Resource& resource, std::size_t places, std::size_t max_queued)
    : resource_(resource), max_queued_(max_queued), places_(places, resource.holds_locks()) {
    threads_.reserve(places_.most_running());
    for (std::size_t index = 0; index < places_.most_running(); ++index) {
        threads_.emplace_back([this] { run(); });
        const std::string name = "prepare-" + std::to_string(index);
        pthread_setname_np(threads_.back().native_handle(), name.substr(0, 15).c_str());
    }
}

bool Preparers::submit(std::string_view xid, Places::Task&& task) {
    std::unique_lock lock(mutex_);
    if (is_stopping_ || is_paused_ || places_.waiting() >= max_queued_) {
        return false;
    }
    places_.add(xid, std::move(task));
    idle_.unlock_and_wake(lock, needs_thread());
    return true;
}

void Preparers::note_prepared(std::string_view xid) {
    const std::lock_guard lock(mutex_);
    places_.note_prepared(xid);
}

void Preparers::pause(std::chrono::milliseconds patience) {
    std::unique_lock lock(mutex_);
    is_paused_ = true;
    ended_.wait_for(lock, patience, [this] { return places_.waiting() + places_.running() == 0; });
}

void Preparers::resume() {
    const std::lock_guard lock(mutex_);
    is_paused_ = false;
}

void Preparers::stop() {
    {
        const std::lock_guard lock(mutex_);
        is_stopping_ = true;
    }
    idle_.wake_all();
    for (std::jthread& thread : threads_) {
        if (thread.joinable()) {
            thread.join();
        }
    }
}

std::size_t Preparers::queued() const {
    const std::lock_guard lock(mutex_);
    return places_.waiting();
}

bool Preparers::needs_thread() const {
    return places_.has_next() || (!is_watched_ && places_.question_due());
}

void Preparers::run() {
    std::unique_lock lock(mutex_);
    while (!is_stopping_ || places_.waiting() > 0) {
        if (places_.has_next()) {
            run_next(lock);
        } else if (needs_thread()) {
            watch(lock);
        } else {
            idle_.wait(lock);
        }
    }
    idle_.wake_all(); // the others have waited for the queue to empty
}

void Preparers::run_next(std::unique_lock<std::mutex>& lock) {
    Places::Task task = places_.next(Clock::now());
    idle_.unlock_and_wake(lock, needs_thread());
    task();
    task = {}; // what it holds goes before it counts as ended
    lock.lock();
    places_.leave(Clock::now());
    if (places_.waiting() + places_.running() == 0) {
        ended_.notify_all();
    }
}

void Preparers::watch(std::unique_lock<std::mutex>& lock) {
    is_watched_ = true;
    if (const auto due = places_.question_due().value_or(Clock::now()); Clock::now() < due) {
        idle_.wait(lock, due);
    } else {
        lock.unlock();
        const Blockers blockers = resource_.blockers();
        lock.lock();
        places_.hear(blockers, Clock::now());
    }
    is_watched_ = false;
}

} // namespace concordat::participant
