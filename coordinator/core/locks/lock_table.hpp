#pragma once

// What every node knows about sessions and locks: a function of the log's commands alone.
//
// A claim asks for one or more locks and holds them when it has them all. Each lock has one queue
// of claims in the order of the log; shared claims at its head hold together. Because a claim
// enters all its queues at one position, claims wait for older ones only and cannot block each
// other in a circle. The exception are claims inside another one, which keeps its locks while it
// waits for them: the one that would close a circle is refused.
//
// A lock that is granted while nobody holds it gets a token above all before it. Resources that
// compare it refuse a holder that has lost the lock without noticing.
//
// A claim may share a lock with a limited number of others: the lock then has slots, and each hold
// has one of them, with a token of its own. The lowest limit among the holders and the claim that
// asks is the one that counts.
//
// Transactions hold locks, too, each in a session of its own that ends with it and has no lease.

#include "coordinator/core/applied.hpp"
#include "coordinator/core/commands.hpp"
#include "coordinator/core/locks/done_names.hpp"
#include "coordinator/core/locks/ended_names.hpp"
#include "coordinator/core/locks/queue_ranks.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace concordat::core {

struct SnapshotContent;

struct ClaimedLock {
    std::string name;
    bool is_shared = false;
    std::uint64_t place = 0; ///< in the queue: the claim's number, or that of the one it is inside
    std::uint64_t token = 0; ///< once it is held
    std::uint32_t slots = 0; ///< so many may share it; 0: all who share it, or one alone
    std::uint32_t slot = 0;  ///< which of them it has, from 1

    /// Nobody who came later passes it.
    [[nodiscard]] bool is_limited() const noexcept { return !is_shared || slots > 0; }
};

struct ClaimRecord {
    SessionId session;
    std::string id;
    std::string under; ///< the claim that it is inside (ClaimLocks); empty: none
    std::vector<ClaimedLock> locks;
    std::uint64_t number = 0; ///< in the order of the log
    bool is_held = false;
    WallTime since; ///< held or, before that, asked for
};
// Neither ever changes: snapshots share them.
using ClaimPointer = std::shared_ptr<const ClaimRecord>;
using SessionPointer = std::shared_ptr<const OpenSession>;

enum class ClaimRefusal : std::uint8_t {
    session_ended,
    claim_ended,
    claim_reused,      ///< for other locks
    outer_is_not_held, ///< the claim that it is to be inside
    taken,             ///< and it may not wait
    deadlock,
    lost, ///< the hold that it was to join
};

/// What the last command did, for those who wait and those who follow.
struct LockNews {
    std::vector<ClaimPointer> held;
    std::vector<ClaimPointer> ended; ///< held before, or waited
    ClaimPointer waits;              ///< from now on
    std::vector<ClaimPointer> told;  ///< held, and their session says something new
    SessionPointer ended_session;
    std::optional<ClaimRefusal> refusal; ///< of the command's claim
};

/// The claim is the one that is asked for.
[[nodiscard]] bool is_same(const ClaimRecord& record, const ClaimLocks& claim);

/// After a restore: holds every lock until all sessions of the lost group must have noticed that
/// they have ended.
[[nodiscard]] const SessionId& lost_group();
inline constexpr Duration longest_lease = std::chrono::seconds{60};
inline constexpr Duration longest_delay = std::chrono::seconds{60};
[[nodiscard]] SessionPointer session_of_lost_group();

[[nodiscard]] SessionId session_for(const Xid& xid);
/// Nothing: the session is a client's.
[[nodiscard]] std::optional<Xid> transaction_of(const SessionId& session);

class LockTable {
public:
    struct Place {
        ClaimPointer* claim = nullptr;
        bool is_shared = false;
        std::uint32_t slots = 0;
        std::uint32_t slot = 0;
        std::uint64_t token = 0;
    };
    using Order = QueueRanks::Order;
    using Queue = std::map<Order, Place>;
    /// One that nobody asks for does not exist.
    struct Lock {
        Queue holders;
        std::size_t exclusive_holders = 0;
        std::size_t slot_holders = 0;
        Queue waiting_exclusive; ///< and those with slots
        Queue waiting_shared;
        QueueRanks ranks;        ///< of both kinds of waiters
        std::uint64_t token = 0; ///< of all holders, or the highest of their slots
    };
    struct Session {
        SessionPointer opened;
        std::map<std::string, ClaimPointer, std::less<>> claims;
    };

    // What concerns a session or claim that has ended, or one that is there already, has no effect.
    Applied take(LogIndex index, OpenSession&& session);
    Applied take(LogIndex index, const EndSession& end);
    Applied take(LogIndex index, const ClaimLocks& claim);
    Applied take(LogIndex index, const ReleaseClaim& release);
    Applied take(LogIndex index, DescribeSession&& words);
    Applied take(LogIndex index, const NoteDone& note);
    /// For a transaction that has just become known. `lost`: it has asked for nothing.
    std::optional<ClaimRefusal> claim_for(const Xid& xid, std::vector<LockWish>&& locks,
                                          WallTime at);
    /// Nobody gets a lock before the holders of the lost group must have noticed.
    void follow_lost_group();
    /// False: it has none.
    bool free_those_of(const Xid& xid, WallTime at);

    void capture(SnapshotContent& content) const;
    void restore(const SnapshotContent& content);

    [[nodiscard]] const LockNews& news() const noexcept { return news_; }

    [[nodiscard]] const Session* find(const SessionId& session) const;
    [[nodiscard]] const ClaimRecord* find(const SessionId& session, std::string_view claim) const;
    /// Of a transaction; nullptr: it has none, or none any more.
    [[nodiscard]] const ClaimRecord* find(const Xid& xid) const;
    [[nodiscard]] const Lock* find_lock(const std::string& name) const;
    /// Whether any claim waits for a lock that this transaction names.
    [[nodiscard]] bool keeps_others_waiting(const Xid& xid) const;
    /// Somebody holds it, or a slot of it, with this token.
    [[nodiscard]] bool is_held_with(const std::string& name, std::uint64_t token) const;
    /// The claim that one of this session is under; nullptr: none that is there.
    [[nodiscard]] const ClaimRecord* find_outer(const SessionId& session,
                                                std::string_view under) const;
    /// Of the client's key.
    [[nodiscard]] std::optional<SessionId> session_of(const std::string& key) const;
    [[nodiscard]] bool has_ended(const SessionId& session, std::string_view claim) const {
        return ended_.contains(name_of(session, claim));
    }
    /// A session that had this key.
    [[nodiscard]] bool has_ended(const std::string& key) const { return ended_.contains(key); }
    [[nodiscard]] std::optional<WallTime> done_at(std::string_view lock,
                                                  std::string_view name) const {
        return done_.find(lock, name);
    }
    /// It would hold its locks at once.
    [[nodiscard]] bool is_free_for(const ClaimLocks& claim) const;
    /// Of a waiting claim: 1 when it is next in all queues.
    [[nodiscard]] std::size_t place_of(const ClaimRecord& claim) const;

    [[nodiscard]] const std::map<std::string, Lock>& locks() const noexcept { return locks_; }
    [[nodiscard]] const std::map<SessionId, Session>& sessions() const noexcept {
        return sessions_;
    }
    /// Of clients.
    [[nodiscard]] std::size_t leases() const noexcept { return sessions_.size() - transactions_; }
    [[nodiscard]] std::size_t waiting() const noexcept { return waiting_; }
    [[nodiscard]] std::size_t held() const noexcept { return held_; }
    /// The weight of all sessions and claims, see MemoryBudget.
    [[nodiscard]] std::size_t bytes() const noexcept { return bytes_; }

private:
    [[nodiscard]] static Order order_of(const ClaimRecord& claim, const ClaimedLock& lock) {
        return {lock.place, claim.number};
    }
    [[nodiscard]] static std::string name_of(const SessionId& session, std::string_view claim) {
        return session.value() + '/' + std::string(claim);
    }
    [[nodiscard]] static std::string name_of_outer(const SessionId& session,
                                                   const std::string& under) {
        return under.empty() || under.contains('/') ? under : name_of(session, under);
    }
    [[nodiscard]] static std::pair<std::string, std::uint64_t> inner_key(const ClaimRecord& claim) {
        return {name_of_outer(claim.session, claim.under), claim.number};
    }
    [[nodiscard]] std::optional<ClaimRefusal> validation_error(const ClaimLocks& claim) const;
    [[nodiscard]] ClaimRecord make_record(const ClaimLocks& claim) const;
    void enter(ClaimPointer& claim);
    void leave(const ClaimRecord& claim);
    void hold(ClaimPointer& claim, WallTime at);
    /// Without giving its locks to others.
    void remove(Session& session, std::string_view claim);
    /// Claims inside the one that has ended are inside the one around that, if there is one.
    void move_inner_claims(const ClaimRecord& ended);
    /// Gives the locks of `ended` to those who are next.
    void hand_on(const std::vector<ClaimPointer>& ended, WallTime at);
    void hand_on(const std::string& lock, WallTime at);
    /// A claim that only shared a lock was not in the way of the shared waiters of that lock. This
    /// skips them, unless the order of several grants is at stake. False: it has done nothing.
    [[nodiscard]] bool hand_on_to_one(const std::vector<ClaimPointer>& ended, WallTime at);
    /// Who may get the lock next, if nothing is in their way.
    [[nodiscard]] std::vector<ClaimPointer*> next_for(const std::string& lock) const;

    // lock_conflicts.cpp: who is in whose way.
    [[nodiscard]] bool can_hold(const ClaimRecord& claim) const;
    [[nodiscard]] bool can_join(const ClaimRecord& claim) const;
    [[nodiscard]] bool excludes(const Place& holder, const ClaimedLock& wish,
                                const ClaimRecord& claim) const;
    [[nodiscard]] static bool has_slot(const Lock& lock, const ClaimedLock& wish);
    [[nodiscard]] static std::uint32_t free_slot(const Lock& lock);
    /// Makes the wish, which has the token of a hold, a part of that.
    static void join_slot(const Lock& lock, ClaimedLock& wish);
    /// The hold that the lock becomes a part of: of the claim around it, of the one that a
    /// transaction joins, or of all who share the lock. nullptr: it begins another one.
    [[nodiscard]] static const Place* joined_hold(const Lock& lock, const ClaimedLock& wish);
    [[nodiscard]] bool is_inside(const ClaimRecord& claim, const ClaimRecord& outer) const;
    [[nodiscard]] bool is_awaited_around(const ClaimRecord& claim) const;
    [[nodiscard]] bool closes_circle(const ClaimRecord& last) const;

    std::map<SessionId, Session> sessions_;
    std::unordered_map<std::string, SessionId> keys_;
    std::map<std::string, Lock> locks_;
    /// Claims inside others, by the name of the outer claim and their own number.
    std::map<std::pair<std::string, std::uint64_t>, ClaimPointer*> inner_;
    EndedNames ended_;
    DoneNames done_;
    std::uint64_t last_number_ = 0;
    std::uint64_t last_token_ = 0;
    std::size_t transactions_ = 0; ///< among the sessions
    std::size_t waiting_ = 0;      ///< claims
    std::size_t held_ = 0;
    std::size_t bytes_ = 0;
    LockNews news_;
};

} // namespace concordat::core
