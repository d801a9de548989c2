#pragma once

// Locks between services, with tokens that tell who is late (docs/guides/locks.md).
//
//   concordat::Locks locks({.coordinators = urls}, {.owner = "billing-2"});
//   auto lock = locks.acquire("invoices", 30s);
//   if (!lock) …                                        // lock.error(): somebody else has it
//   while (lock->is_held() && send_next(lock->token())) {}
//
// One Locks is one session: a thread renews it, and when that fails for `ttl` all its locks are
// lost. The last copy of a Lock frees it.
//
// Threading: every member from any thread. Errors: ClientError. Nothing throws.

#include <concordat/client.hpp>
#include <concordat/component.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace concordat {

namespace client {
struct Hold;
}

struct LockOrder {
    std::string name; ///< `[A-Za-z0-9._:/-]{1,128}`; any is a lock
    bool shared = false;
    /// Up to so many may have it, at most 1,000; 0: one alone, or all who share it. Of holders that
    /// name different numbers the lowest counts.
    std::uint32_t slots = 0;
};

struct LocksOptions {
    /// `[A-Za-z0-9._:/-]{1,128}`, for people and for those who look for a leader
    std::string owner;
    /// From 1 to 60 s: so long after the last renewal others may get the locks.
    std::chrono::milliseconds ttl{15000};
    /// And so much later, at most 60 s: for resources that cannot compare tokens.
    std::chrono::milliseconds delay{0};
    std::map<std::string, std::string> metadata{}; ///< shown with the locks: where you are, for one
    /// Lock::claim() of the program that has started this one and waits for it. So both get
    /// "lock-deadlock" instead of waiting for others that wait for them.
    std::string under{};
};

struct LockHolder {
    std::string owner;
    std::map<std::string, std::string> metadata{};
    std::uint64_t token = 0;
    std::uint32_t slot = 0; ///< of a lock with slots
};

/// Who has a lock: nobody, one holder, or all who share it, of whom at most 100 are named.
struct LockState {
    std::string name;
    std::uint64_t token = 0; ///< of all holders, or the highest of their slots; 0: it is free
    std::vector<LockHolder> holders{};
};

class Lock {
public:
    /// No call: false as soon as others may have it, by this machine's clock.
    [[nodiscard]] bool is_held() const;
    /// How much longer that is so without another renewal.
    [[nodiscard]] std::chrono::milliseconds time_left() const;
    /// Above those of all earlier holders. Send it with each write, to where it is compared.
    [[nodiscard]] std::uint64_t token() const;                      ///< of the first lock
    [[nodiscard]] std::uint64_t token(std::string_view name) const; ///< 0: none of these
    /// Which slot of the first lock this is, from 1 to `slots`. Nobody else has it, and tokens rise
    /// for each slot: compare them under a name of its own. 0: the lock is shared without slots.
    [[nodiscard]] std::uint32_t slot() const;
    /// For LocksOptions::under. Whoever knows it can enter the locks.
    [[nodiscard]] std::string claim() const;
    /// Asked to stop when the lock is lost.
    [[nodiscard]] std::stop_token lost() const;
    /// Frees it now, for all copies, and waits for no answer.
    void release();

private:
    friend class Locks;
    explicit Lock(std::shared_ptr<client::Hold> hold) : hold_(std::move(hold)) {}
    std::shared_ptr<client::Hold> hold_;
};

class Locks {
public:
    CONCORDAT_OF_CLIENT Locks(ClientOptions coordinators, LocksOptions options);
    /// Frees all locks.
    ~Locks();
    Locks(const Locks&) = delete;
    Locks& operator=(const Locks&) = delete;

    /// Waits for its turn, in whole seconds. When the time is over the error is "lock-taken". The
    /// error is "lock-deadlock" when the holder waits for a lock that this thread keeps.
    [[nodiscard]] ClientResult<Lock> acquire(const std::string& name,
                                             std::chrono::milliseconds wait);
    /// The same for several, which are granted together.
    [[nodiscard]] ClientResult<Lock> acquire(const std::vector<LockOrder>& locks,
                                             std::chrono::milliseconds wait);
    /// "lock-taken" at once when somebody has it or waits for it.
    [[nodiscard]] ClientResult<Lock> try_acquire(const std::string& name);
    [[nodiscard]] ClientResult<Lock> try_acquire(const std::vector<LockOrder>& locks);

    /// Runs `work` whenever this process has the lock, until stop(). It gets the token, and is
    /// asked to return when the lock is lost; when it returns by itself, another one may lead. The
    /// error is one that waiting does not mend.
    [[nodiscard]] ClientResult<void>
    lead(const std::string& office,
         const std::function<void(std::stop_token lost, std::uint64_t token)>& work);

    /// Runs `work` under the lock, unless that was done before under this `name`, which belongs to
    /// the lock. `work` returns whether it is done now. The value is false if somebody had done it.
    /// If `work` has failed or the lock is lost, the error is "not-done", and the next one may try.
    /// Coordinators remember the newest 1,000,000 names. Inside a branch, which can still abort,
    /// it needs TransactionContext::outside().
    [[nodiscard]] ClientResult<bool> once(const std::string& lock, const std::string& name,
                                          std::chrono::milliseconds wait,
                                          const std::function<bool(const Lock& lock)>& work);
    /// The two halves of once(), for work that is not a function. Ask while you have the lock, and
    /// note it before you free it.
    [[nodiscard]] ClientResult<bool> was_done(const std::string& lock, const std::string& name);
    [[nodiscard]] ClientResult<void> note_done(const std::string& lock, const std::string& name);

    /// What others see with the locks from now on, instead of LocksOptions::metadata.
    [[nodiscard]] ClientResult<void>
    set_metadata(const std::map<std::string, std::string>& metadata);

    /// Calls `changed` with who has the lock: at once, and whenever that or what a holder says of
    /// himself has changed. Changes that follow each other closely are one. It ends with the thread
    /// that is returned, also after this object. The error is one that waiting does not mend.
    [[nodiscard]] ClientResult<std::jthread>
    follow(const std::string& lock, std::function<void(const LockState& state)> changed);

    /// Frees all locks and ends all calls, those that run and later ones, with the error "stopped".
    /// Takes up to a second when no coordinator answers.
    void stop();

private:
    [[nodiscard]] const ClientOptions& coordinators() const;

    class Impl;
    std::unique_ptr<Impl> impl_;
};

} // namespace concordat
