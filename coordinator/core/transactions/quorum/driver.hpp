#pragma once

// Three-phase commit by a quorum: between votes and decision the votes are logged, and a majority
// accepts the commit. So the participants can finish without the coordinators: see Q1 to Q9 in
// docs/guarantees.md. All else is as in two-phase commit.
//
// acceptor.cpp: the coordinator group as one of the acceptors; leader_ballot.cpp: as a proposer.

#include "coordinator/core/transactions/two_phase/driver.hpp"

#include <string>

namespace concordat::core {

class QuorumDriver : public TwoPhaseDriver {
public:
    using TwoPhaseDriver::TwoPhaseDriver;

    void resume(const TransactionRecord& record) override;
    void fill(VolatileBranch& branch, ParticipantCall& call) override;
    void answered(VolatileBranch& branch, CallResult& result) override;
    void woken(VolatileTransaction& transaction) override;

    /// PRECOMMIT is committed.
    void precommitted(VolatileTransaction& transaction);

private:
    void advance(VolatileTransaction& transaction) override;
    void voted(VolatileBranch& branch, Vote vote, std::string reason) override;
    void pre_commit_answered(VolatileBranch& branch, CallResult& result);
    void learn_answered(VolatileBranch& branch, CallResult& result);

    void outbid_at(const VolatileBranch& branch);
    void ask_acceptors(VolatileTransaction& transaction);
    void ballot_answered(VolatileBranch& branch, const CallResult::Balloted& answer);
};

} // namespace concordat::core
