#pragma once

// Keeps the hooks of branches, and runs them when the outcome is known.
//
// Another replica may get the decision. So the thread that runs the hooks also polls for the
// outcomes of branches that have waited for a second. It starts with the first hook.
//
// Threading: any thread. Errors: a hook's exception is logged, and so are hooks beyond the limit,
// which are dropped. Ownership: the destructor runs the hooks that are due, and drops the others.

#include <concordat/identifiers.hpp>
#include <concordat/vocabulary.hpp>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <span>
#include <stop_token>
#include <thread>
#include <utility>
#include <vector>

namespace concordat::store {

struct Hook {
    Outcome after = Outcome::committed;
    std::function<void()> run;
};
using Hooks = std::vector<Hook>;

/// Runs those for this outcome, and logs what they throw.
void run_hooks(const BranchKey& key, Outcome outcome, const Hooks& hooks);

class BranchHooks {
public:
    /// Returns the outcomes of those branches that have ended.
    using Poll = std::function<std::map<BranchKey, Outcome>(std::span<const BranchKey>)>;
    explicit BranchHooks(Poll poll) : poll_(std::move(poll)) {}

    /// Adds to the hooks of the branch. With an outcome they are due at once, and its others stay.
    void keep(const BranchKey& key, Hooks hooks, std::optional<Outcome> outcome = {});
    /// Makes the hooks for this outcome due, and drops the others. It may be called repeatedly.
    void ended(const BranchKey& key, Outcome outcome);
    /// Returns when no hook is due or running. In a hook it returns at once.
    void wait();

private:
    using Clock = std::chrono::steady_clock;
    struct Branch {
        Hooks hooks;
        Clock::time_point since;
    };
    struct Due {
        BranchKey key;
        Outcome outcome;
        Hooks hooks;
    };
    void serve(const std::stop_token& stop);
    void poll();

    const Poll poll_;
    std::mutex mutex_;
    std::condition_variable_any changed_;
    std::map<BranchKey, Branch> kept_;
    std::deque<Due> due_;
    bool is_running_ = false; ///< the hooks of a branch
    std::jthread thread_;     // last: it uses all of the above
};

} // namespace concordat::store
