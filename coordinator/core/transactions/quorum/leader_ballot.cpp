#include "coordinator/core/transactions/quorum/driver.hpp"
#include "coordinator/core/transactions/quorum/plan.hpp"

#include <algorithm>
#include <limits>

namespace concordat::core {
namespace {

/// Participants go on raising their rounds between two ballots of the leader.
constexpr std::uint32_t lead_in_rounds = 1'000;

} // namespace

void QuorumDriver::outbid_at(const VolatileBranch& branch) {
    VolatileTransaction& transaction = *branch.transaction;
    if (!transaction.ballot) {
        transaction.ballot = std::make_unique<LeaderBallot>();
        life_.wake_at(transaction, turn_.now() + options_.ballot_after);
    }
    transaction.ballot->acceptors.insert(branch.branch);
}

void QuorumDriver::woken(VolatileTransaction& transaction) {
    LeaderBallot& own = *transaction.ballot;
    if (transaction.decision ||
        own.highest_seen.round > std::numeric_limits<std::uint32_t>::max() - lead_in_rounds) {
        return;
    }
    life_.wake_at(transaction, turn_.now() + options_.ballot_after);
    for (const VolatileBranch& branch : transaction.branches) {
        if (branch.vote == VoteState::accepted) {
            own.acceptors.insert(branch.branch);
        }
    }
    if (own.acceptors.size() >= quorum_of(transaction.branches.size()).accepts_needed) {
        own.ballot = {own.highest_seen.round + lead_in_rounds, LeaderBallot::proposer};
        own.highest_seen = own.ballot;
        own.accepted.reset();
        own.value.reset();
        ask_acceptors(transaction);
    }
}

/// Answers to earlier questions are late from now on.
void QuorumDriver::ask_acceptors(VolatileTransaction& transaction) {
    LeaderBallot& own = *transaction.ballot;
    own.granted = 0;
    own.unasked = own.acceptors;
    for (const BranchNumber number : own.acceptors) {
        calls_.start(transaction.branches[number.value()], Operation::learn);
    }
}

void QuorumDriver::ballot_answered(VolatileBranch& branch, const CallResult::Balloted& answer) {
    VolatileTransaction& transaction = *branch.transaction;
    LeaderBallot& own = *transaction.ballot;
    own.highest_seen = std::max(own.highest_seen, answer.promised);
    own.accepted = answer.granted ? std::max(own.accepted, answer.accepted) : own.accepted;
    own.granted += answer.granted ? 1 : 0;
    if (own.granted < quorum_of(transaction.branches.size()).accepts_needed) {
        calls_.again_later(branch, "the ballot needs more acceptors");
    } else if (own.value) {
        participants_decided(branch, *own.value);
    } else {
        own.value = own.accepted ? own.accepted->second : Outcome::aborted; // Q7
        ask_acceptors(transaction);
    }
}

} // namespace concordat::core
