#pragma once

// Requests about waits that replace a guess, and their replies.

#include "coordinator/core/commands.hpp"

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace concordat::core {

struct BranchPlace {
    ParticipantName participant;
    BranchNumber branch;
    auto operator<=>(const BranchPlace&) const = default;
};

struct ListedWait {
    enum class Cause : std::uint8_t {
        other_group,     ///< a branch asks with the stamp of another group
        unknown_history, ///< the group may have lost or forgotten the record of a branch
        unproven_abort,  ///< a lost group may have committed the transaction
        unproven_undo,   ///< the same, of a saga
        awaited_service, ///< see ParticipantDefinition::awaited
        other_database,  ///< calls reach a database that is not that of their branch
    };
    Cause cause = Cause::other_group;
    Xid xid{};                        ///< empty for a service
    ParticipantName service{};        ///< awaited_service
    DatabaseId database{};            ///< the one that is expected
    std::string step{};               ///< unproven_undo: one whose participant is silent
    Stamp stamp{};                    ///< with which the branches ask
    std::set<BranchPlace> branches{}; ///< those that have asked, or those that are silent
    Duration age{};                   ///< under this leader
    bool needs_attention = false;
    bool commits = false; ///< other_database: the transaction can no longer abort
};

/// Only the leader knows the waits. The reply is a WaitsReply.
struct ListWaitsRequest {};
struct WaitsReply {
    static constexpr std::size_t most_items = 1'000;
    std::vector<ListedWait> items; ///< the oldest first
    std::size_t total = 0;
};

/// An operator decides a transaction that the group cannot. The reply is a ResolveReply, or
/// already_decided if the log or a participant has the other outcome. It may be repeated.
struct ResolveRequest {
    Xid xid;
    Outcome outcome = Outcome::aborted;
    std::set<BranchPlace> branches{}; ///< besides those that have asked this leader
    std::string who{};
    std::string why{};
    bool force = false;          ///< decide although the participants' answers speak against it
    bool all_registered = false; ///< the operator says that the group knows all participants
};
/// Released clients know no further reasons.
[[nodiscard]] constexpr DecisionReason reason_of_resolution(Outcome outcome) noexcept {
    return outcome == Outcome::aborted ? DecisionReason::operator_aborted
                                       : DecisionReason::participants_terminated;
}
struct ResolveReply {
    Xid xid;
    Outcome outcome = Outcome::aborted;
    std::set<BranchPlace> ended{};       ///< they have confirmed the outcome
    std::set<BranchPlace> unconfirmed{}; ///< they may still be prepared
    std::set<ParticipantName> silent{};  ///< they were asked for an outcome, and did not tell
};

} // namespace concordat::core
