#include "participant-sdk/src/store/branch_hooks.hpp"

#include "participant-sdk/base/wire/log_lines.hpp"

#include <algorithm>
#include <cstddef>
#include <exception>
#include <iterator>
#include <string_view>

namespace concordat::store {
namespace {

constexpr std::size_t most_branches_with_hooks = 10'000;
constexpr std::chrono::seconds pause_between_polls{1};

void log_hook_failure(const BranchKey& key, std::string_view detail) {
    wire::log({LogLevel::error, "hook_failed", detail, key.xid.value()});
}

} // namespace

void BranchHooks::keep(const BranchKey& key, Hooks hooks, std::optional<Outcome> outcome) {
    if (hooks.empty()) {
        return;
    }
    std::unique_lock lock(mutex_);
    if (kept_.size() + due_.size() >= most_branches_with_hooks) {
        lock.unlock();
        log_hook_failure(key, "the hooks of too many branches wait, so these are dropped");
        return;
    }
    if (outcome) {
        due_.push_back({key, *outcome, std::move(hooks)});
        changed_.notify_all();
    } else {
        Branch& branch = kept_[key];
        branch.since = Clock::now();
        std::ranges::move(hooks, std::back_inserter(branch.hooks));
    }
    if (!thread_.joinable()) {
        thread_ = std::jthread([this](const std::stop_token& stop) { serve(stop); });
    }
}

void BranchHooks::ended(const BranchKey& key, Outcome outcome) {
    const std::lock_guard lock(mutex_);
    if (const auto found = kept_.find(key); found != kept_.end()) {
        due_.push_back({key, outcome, std::move(found->second.hooks)});
        kept_.erase(found);
        changed_.notify_all();
    }
}

void BranchHooks::wait() {
    std::unique_lock lock(mutex_);
    if (std::this_thread::get_id() != thread_.get_id()) {
        changed_.wait(lock, [this] { return due_.empty() && !is_running_; });
    }
}

void BranchHooks::serve(const std::stop_token& stop) {
    auto next_poll = Clock::now() + pause_between_polls;
    while (true) {
        std::unique_lock lock(mutex_);
        is_running_ = false;
        changed_.notify_all();
        if (changed_.wait_until(lock, stop, next_poll, [this] { return !due_.empty(); })) {
            const Due due = std::move(due_.front());
            due_.pop_front();
            is_running_ = true;
            lock.unlock();
            run_hooks(due.key, due.outcome, due.hooks);
        } else if (stop.stop_requested()) {
            return;
        } else {
            lock.unlock();
        }
        if (!stop.stop_requested() && Clock::now() >= next_poll) {
            poll();
            next_poll = Clock::now() + pause_between_polls;
        }
    }
}

void BranchHooks::poll() {
    std::vector<BranchKey> keys;
    {
        const std::lock_guard lock(mutex_);
        const auto latest = Clock::now() - pause_between_polls;
        for (const auto& [key, branch] : kept_) {
            if (branch.since <= latest) {
                keys.push_back(key);
            }
        }
    }
    if (!keys.empty()) {
        for (const auto& [key, outcome] : poll_(keys)) {
            ended(key, outcome);
        }
    }
}

void run_hooks(const BranchKey& key, Outcome outcome, const Hooks& hooks) {
    for (const Hook& hook : hooks) {
        try {
            if (hook.after == outcome) {
                hook.run();
            }
        } catch (const std::exception& error) {
            log_hook_failure(key, error.what());
        } catch (...) {
            log_hook_failure(key, "a hook threw something that is not a std::exception");
        }
    }
}

} // namespace concordat::store
