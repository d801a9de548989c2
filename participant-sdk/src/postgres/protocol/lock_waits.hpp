#pragma once

// Finds out which branches wait for a lock in vain.
//
// Why: two branches of one transaction may need the same row of one database. The first holds it
// until the decision, and the decision needs the vote of the second. The server sees no deadlock,
// because the first branch is a prepared transaction, and when lock_timeout ends the wait, it does
// not say who held the lock. So this is asked while the branch waits.
//
// Threading: any thread. The first watch() starts a thread, which the destructor joins. It asks on
// a connection of the pool, and only about branches that have worked for a quarter of lock_timeout.

#include "participant-sdk/src/postgres/protocol/branch_store.hpp"

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>

namespace concordat::postgres {

class LockWaits {
public:
    explicit LockWaits(BranchStore& store) : store_(store) {}

    /// A branch at work, until its end.
    class Watch {
    public:
        Watch(LockWaits& waits, std::uint64_t number) : waits_(waits), number_(number) {}
        ~Watch();
        Watch(const Watch&) = delete;
        Watch& operator=(const Watch&) = delete;

    private:
        LockWaits& waits_;
        const std::uint64_t number_;
    };
    /// `connection` works on the branch.
    [[nodiscard]] Watch watch(const Connection& connection, const BranchKey& key);
    /// Why the watched branch has waited in vain; empty: it has not, as far as is known.
    [[nodiscard]] std::string cause(const BranchKey& key);

private:
    using Clock = std::chrono::steady_clock;
    struct Branch {
        BranchKey key;
        Clock::time_point since;
        std::string cause{};
    };
    void run(const std::stop_token& stop);
    void look(std::unique_lock<std::mutex>& lock);
    [[nodiscard]] std::string ask(const BranchKey& key);

    BranchStore& store_;
    std::mutex mutex_;
    std::condition_variable_any begun_;
    std::map<std::uint64_t, Branch> branches_; ///< at work, the oldest first
    std::uint64_t last_ = 0;
    std::chrono::milliseconds pause_{0};
    bool is_idle_ = false;
    std::jthread thread_; // last: it uses all of the above
};

} // namespace concordat::postgres
