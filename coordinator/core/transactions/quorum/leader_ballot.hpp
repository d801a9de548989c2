#pragma once

// The ballot of an outbid leader. Participants send theirs to the addresses of their PREPARE, which
// may be dead. The leader knows the registered ones.
//
// All leaders share one proposer number. An acceptor grants a promise once, so only one of them
// gets a quorum for a round.

#include "coordinator/core/commands.hpp"

#include <cstdint>
#include <optional>
#include <set>
#include <utility>

namespace concordat::core {

struct LeaderBallot {
    static constexpr std::uint16_t proposer = 0xFFFF; ///< no branch has it

    Ballot ballot;
    Ballot highest_seen;
    std::optional<std::pair<Ballot, Outcome>> accepted; ///< the highest among the promises
    std::optional<Outcome> value;                       ///< nothing: it collects promises
    std::size_t granted = 0;
    std::set<BranchNumber> unasked;
    /// Branches that have shown that they are prepared. A stranger would answer with a tombstone.
    std::set<BranchNumber> acceptors;
};

} // namespace concordat::core
