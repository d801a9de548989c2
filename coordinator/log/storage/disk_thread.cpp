#include "coordinator/log/storage/disk_thread.hpp"

#include "coordinator/log/failpoint_kinds.hpp"

#include <algorithm>
#include <chrono>

namespace concordat::log {
namespace {

constexpr std::chrono::milliseconds space_retry{200};
/// Quiet time after which the durable mark itself is synced.
constexpr std::chrono::milliseconds idle_sync{100};
constexpr std::chrono::seconds check_interval{1};

} // namespace

DiskThread::DiskThread(Storage& storage, std::chrono::milliseconds longest_wait,
                       std::function<void(std::vector<Completion>)> completed,
                       std::function<void(std::string)> fatal)
    : storage_(storage),
      longest_wait_(longest_wait),
      completed_(std::move(completed)),
      fatal_(std::move(fatal)) {}

DiskThread::~DiskThread() {
    stop();
}

void DiskThread::start() {
    thread_ = std::thread([this] {
        pthread_setname_np(pthread_self(), "disk");
        run();
    });
}

void DiskThread::add(Job job) {
    const auto* append = std::get_if<Append>(&job);
    const Clock::time_point due =
        append != nullptr && append->may_wait ? Clock::now() + longest_wait_ : Clock::time_point{};
    bool wakes_too_late = false;
    {
        const std::lock_guard lock{mutex_};
        due_ = jobs_.empty() ? due : std::min(due_, due);
        jobs_.push_back(std::move(job));
        wakes_too_late = due_ < wakes_at_;
    }
    if (wakes_too_late) {
        changed_.notify_one();
    }
}

void DiskThread::stop() {
    {
        const std::lock_guard lock{mutex_};
        stopping_ = true;
    }
    changed_.notify_one();
    if (thread_.joinable()) {
        thread_.join();
    }
}

void DiskThread::abandon() {
    {
        const std::lock_guard lock{mutex_};
        abandoned_ = true;
    }
    stop();
}

void DiskThread::run() {
    std::deque<Job> jobs; // taken and not yet done
    std::unique_lock lock{mutex_};
    while (!abandoned_) {
        if (!jobs.empty()) {
            // Out of space: what was taken stays in front of what arrived since.
            changed_.wait_for(lock, space_retry, [&] { return stopping_; });
        } else if (!wait_for_work(lock)) {
            lock.unlock();
            const bool fine = settle_mark() && check_files();
            lock.lock();
            if (!fine) {
                return;
            }
            continue;
        }
        const bool last_round = stopping_;
        std::move(jobs_.begin(), jobs_.end(), std::back_inserter(jobs));
        jobs_.clear();
        if (abandoned_) {
            return;
        }
        lock.unlock();
        const bool fine = perform(jobs) && (last_round ? settle_mark() : check_files());
        lock.lock();
        worked_at_ = Clock::now();
        if (!fine || (last_round && jobs_.empty())) {
            return;
        }
    }
}

/// False after a quiet time. After work the first sleep is short, so that under load an append
/// that may wait never has to wake the thread.
bool DiskThread::wait_for_work(std::unique_lock<std::mutex>& lock) {
    Clock::time_point now = Clock::now();
    const Clock::time_point idle_at = now + idle_sync;
    const Clock::time_point first_wakeup = std::min(idle_at, worked_at_ + longest_wait_);
    for (; !stopping_ && now < (jobs_.empty() ? idle_at : due_); now = Clock::now()) {
        const Clock::time_point next_wakeup = now < first_wakeup ? first_wakeup : idle_at;
        wakes_at_ = jobs_.empty() ? next_wakeup : due_;
        changed_.wait_until(lock, wakes_at_);
    }
    wakes_at_ = {};
    return stopping_ || !jobs_.empty();
}

/// False when the process is to end. Jobs left over wait for space.
bool DiskThread::perform(std::deque<Job>& jobs) {
    std::vector<Completion> done;
    bool fine = true;
    while (fine && !jobs.empty()) {
        Job& job = jobs.front();
        if (std::holds_alternative<Append>(job)) {
            fine = append(jobs, done);
            if (no_space_) {
                break;
            }
            continue;
        }
        if (const auto* save = std::get_if<SaveHardState>(&job)) {
            CONCORDAT_FAILPOINT("log.vote.before");
            const IoResult<void> result = storage_.save_hard_state(save->state);
            no_space_ = !result && result.error().is_no_space();
            if (no_space_) {
                break;
            }
            fine = settle(result);
            CONCORDAT_FAILPOINT("log.vote.after");
            done.emplace_back(HardStateSaved{});
        } else if (const auto* restart = std::get_if<RestartLog>(&job)) {
            const IoResult<void> result = storage_.restart_log(restart->next);
            if (!result && result.error().is_no_space()) {
                no_space_ = true;
                break;
            }
            no_space_ = false;
            fine = settle(result);
            done.emplace_back(LogRestarted{});
        } else if (const auto* compact = std::get_if<Compact>(&job)) {
            fine = settle(storage_.compact(compact->through));
        } else {
            fine = settle(storage_.close_segment());
        }
        jobs.pop_front();
    }
    if (fine) {
        report(done);
    }
    return fine;
}

/// Performs the appends at the front of the queue together.
bool DiskThread::append(std::deque<Job>& jobs, std::vector<Completion>& done) {
    std::vector<std::vector<Entry>> batches;
    for (Job& job : jobs) {
        auto* next = std::get_if<Append>(&job);
        if (next == nullptr) {
            break;
        }
        batches.push_back(next->entries);
    }
    CONCORDAT_FAILPOINT("log.persist.*.before", WrittenEntries::instance().add(batches));
    const AppendOutcome outcome = storage_.append(batches);
    CONCORDAT_FAILPOINT("log.persist.*.after", WrittenEntries::instance().add(batches));
    for (std::size_t i = 0; i < outcome.batches; ++i) {
        const auto& written = std::get<Append>(jobs.front());
        done.emplace_back(Appended{written.generation, written.entries.back().index});
        jobs.pop_front();
    }
    no_space_ = outcome.error && outcome.error->is_no_space();
    return !outcome.error || no_space_ || settle(std::unexpected(*outcome.error));
}

/// The mark is only as old as the last one that there was space for.
bool DiskThread::settle_mark() {
    const IoResult<void> result = storage_.flush_mark();
    return (!result && result.error().is_no_space()) || settle(result);
}

bool DiskThread::check_files() {
    const Clock::time_point now = Clock::now();
    if (now - checked_at_ < check_interval) {
        return true;
    }
    checked_at_ = now;
    return settle(storage_.check_files());
}

bool DiskThread::settle(const IoResult<void>& result) {
    if (!result) {
        fatal_(result.error().message);
    }
    return result.has_value();
}

void DiskThread::report(std::vector<Completion>& done) {
    if (!done.empty()) {
        completed_(std::move(done));
        done.clear();
    }
}

} // namespace concordat::log
