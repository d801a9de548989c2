#pragma once

// Decides whether a new leader keeps the run of the group's stamp.
//
// A disk may be an old copy, but the memory of a process never is. So a node vouches for its log
// only after it has caught up with a serving leader in this life. A leader serves once its first
// command, the LeaderEpoch, is committed. Until then it may have an old log under the old run.
//
// Message::vouches says so in the AppendEntries of a serving leader, and in votes. If a majority
// vouches with its votes, the winner has all that was committed in the run.
//
// Threading: none; one caller at a time.

#include "coordinator/log/log_types.hpp"

#include <optional>
#include <set>
#include <vector>

namespace concordat::log {

class RunWitness {
public:
    /// This node leads, and a command of its own term is committed.
    void serves_in(Term term);
    [[nodiscard]] bool vouches_in(const Message& outgoing) const;

    /// Before the engine gets the message. `term`: this node's.
    void hear(const Message& message, Term term);
    /// After the engine has taken it. `committed`: by this node's log.
    void compare(Position committed);

    [[nodiscard]] bool keeps_run(Peer self, Term won,
                                 const std::vector<VotingMember>& members) const;

private:
    bool has_caught_up_ = false;
    Term served_term_ = 0;
    std::optional<Position> leader_commit_; ///< between hear() and compare()
    Term election_ = 0;
    std::set<Peer> vouching_voters_; ///< in that election
};

} // namespace concordat::log
