#pragma once

// What the observer of a run knows of locks: who has got one, who may still believe to have it, and
// what a resource behind it has taken. It throws a Violation as soon as one of the invariants L1 to
// L10 is broken (docs/internals/simulator.md).

#include "coordinator/core/locks/lock_requests.hpp"
#include "coordinator/core/locks/lock_table.hpp"
#include "coordinator/log/log_types.hpp"
#include "tests/simulation/timeline.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace concordat::simulation {

class LockLedger {
public:
    explicit LockLedger(const Timeline& timeline) : timeline_(timeline) {}

    /// The log has moved locks; `table` is what follows from it. `joined`: whoever holds now has
    /// joined the hold of somebody else.
    void moved(log::Index index, const core::LockTable& table, bool joined);

    // What clients do.

    /// A renewal that was sent `ttl` before this moment was answered: until then the client
    /// believes to have what it was given.
    void believes_until(const core::SessionId& session, Milliseconds moment);
    /// From now on it does not.
    void gives_back(const core::SessionId& session, const std::string& claim);
    /// Somebody was told that he holds the locks. The entry that says so.
    [[nodiscard]] log::Index told_held(const core::ClaimReply& reply) const;
    /// A write that the holder of `token` has sent reaches the resource, which compares tokens.
    void write(const core::SessionId& session, const std::string& claim,
               const core::LockGrant& lock);

private:
    using Holder = std::pair<core::SessionId, std::string>; ///< session and claim
    struct Grant {
        log::Index index = 0;
        std::map<std::string, std::uint64_t> tokens;
    };

    [[nodiscard]] bool believes(const Holder& holder) const;
    void check_lease(const core::SessionId& session) const;
    static void check_turn(const core::ClaimRecord& claim, const core::LockTable& table);
    static void check_slots(const core::ClaimRecord& claim, const core::LockTable& table);
    void check_grant(const Holder& holder, const core::ClaimedLock& lock,
                     const core::LockTable& table) const;

    const Timeline& timeline_;
    std::map<Holder, Grant> grants_;
    std::set<Holder> ended_;
    std::set<core::SessionId> ended_sessions_;
    /// Who may believe to have the lock, and which slot of it; 0: it has none.
    std::map<std::string, std::map<Holder, std::uint32_t>> holders_;
    /// The last one of each lock, or of each of its slots.
    std::map<std::pair<std::string, std::uint32_t>, std::uint64_t> tokens_;
    /// The highest that the resource has seen: one for the lock, and one for each slot.
    std::map<std::pair<std::string, std::uint32_t>, std::uint64_t> written_;
    std::map<core::SessionId, Milliseconds> until_;
};

} // namespace concordat::simulation
