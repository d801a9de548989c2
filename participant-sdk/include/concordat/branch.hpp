#pragma once

// What the participants of a transaction tell each other about its branches. Like vocabulary.hpp it
// needs the standard library only and is shared with the coordinator.
//
// Threading: values.

#include <compare>
#include <cstdint>
#include <string>

namespace concordat {

enum class BranchState : std::uint8_t {
    unknown, ///< never prepared here, and free to be
    prepared,
    committed,
    aborted, ///< or refused for ever
};

/// Number of a proposal in quorum 3PC. Ballot (0, 0) belongs to the coordinator group; a
/// participant proposes as (round, its branch + 1).
struct Ballot {
    std::uint32_t round = 0;
    std::uint16_t proposer = 0;
    auto operator<=>(const Ballot&) const = default;
};

/// Another participant of the same transaction.
struct Peer {
    std::uint16_t branch = 0;
    std::string participant;
    std::string base_url;
    std::string database{}; ///< the id of the database that holds the branch; empty: unknown
    bool operator==(const Peer&) const = default;
};

} // namespace concordat
