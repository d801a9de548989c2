#pragma once

// What clients and operators ask about sessions and locks, and the answers.

#include "coordinator/core/commands.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace concordat::core {

struct OpenSessionRequest {
    std::string key; ///< the same again: the same session
    std::string owner;
    Duration ttl{};
    Duration delay{};
    Metadata metadata;
};
struct RenewSessionRequest {
    SessionId session;
};
struct CloseSessionRequest {
    SessionId session;
    std::optional<std::string> who{}; ///< an operator, for the audit trail
    std::string why{};
};
struct DescribeSessionRequest { ///< what it says of itself from now on
    SessionId session;
    Metadata metadata;
};
/// The same again: the same claim, held or in its place.
struct ClaimRequest {
    SessionId session;                       ///< or
    std::optional<OpenSessionRequest> opens; ///< this one first
    std::string claim;
    std::string under; ///< see ClaimLocks
    std::vector<LockWish> locks;
    bool may_wait = true;
    Duration wait_limit{};
};
struct ReleaseRequest {
    SessionId session;
    std::string claim;
};
struct FreeLockRequest { ///< operator: ends the claims that hold it
    std::string lock;
    std::uint64_t token = 0; ///< of the hold that is meant
    std::string who;
    std::string why;
};
struct GetLockRequest {
    std::string lock;
    std::optional<std::uint64_t> unless_token;   ///< long poll: answer when it is another one
    std::optional<std::uint64_t> unless_version; ///< the same
    Duration wait_limit{};
};
/// Work that was done under a lock is known by the lock and a name of the client's.
struct NoteDoneRequest {
    std::string lock;
    std::string name;
};
struct WasDoneRequest {
    std::string lock;
    std::string name;
};
struct ListLocksRequest {
    std::string prefix;
    std::string owner;
    std::string after; ///< cursor: the last name of the previous page
    std::size_t limit = 50;
    bool only_contended = false; ///< locks for which a claim waits
};
struct ListSessionsRequest {
    std::string owner;
    std::string after; ///< cursor: the last id of the previous page
    std::size_t limit = 50;
};

// -------------------------------------------------------------------------------------- replies

struct LockGrant {
    std::string name;
    bool is_shared = false;
    std::uint64_t token = 0; ///< once it is held
    std::uint32_t slots = 0; ///< so many may share it; 0: it has none
    std::uint32_t slot = 0;  ///< which of them this is, from 1
};
struct ClaimView {
    std::string id;
    bool is_held = false;
    std::vector<LockGrant> locks;
};
struct SessionView {
    SessionId id;
    std::string owner;
    Duration ttl{};
    Duration delay{};
    Metadata metadata;
    WallTime opened_at;
    std::vector<ClaimView> claims;
};
/// What a lock's holder says about himself.
struct HolderView {
    std::string owner; ///< of a transaction, its xid
    Metadata metadata;
    bool is_shared = false;
    WallTime since;
    bool is_transaction = false;
    std::uint64_t token = 0;
    std::uint32_t slot = 0; ///< 0: the lock has no slots
};
struct LockView {
    std::string name;
    std::uint64_t token = 0;         ///< of all holders, or the highest of their slots; 0: free
    std::vector<HolderView> holders; ///< at most max_holders_shown
    std::size_t waiting = 0;
    std::uint32_t slots = 0;   ///< the lowest number that a holder has named; 0: none has
    std::uint64_t version = 0; ///< another one when holders have changed, or what they say
    /// The first max_waiters_shown of the queue, without metadata; `since` they wait.
    std::vector<HolderView> waiters{};
};
inline constexpr std::size_t max_claims_listed = 5;
inline constexpr std::size_t max_waiters_shown = 10;
inline constexpr std::size_t max_holders_shown = 100;

struct SessionReply {
    SessionView session;
};
struct ClaimReply {
    SessionId session;
    Duration ttl{};
    ClaimView claim;
    std::size_t place = 0; ///< in the queue; 0: it holds
};
struct LockReply {
    LockView lock;
};
struct DoneReply {
    std::string lock;
    std::string name;
    std::optional<WallTime> done_at; ///< nothing: it was not
};
struct LockPage {
    std::vector<LockView> items;
    std::string next_after;    ///< empty on the last page
    bool is_suspended = false; ///< after a restore: see lost_group()
};
struct SessionPage {
    std::vector<SessionView> items;
    std::string next_after;
};

} // namespace concordat::core
