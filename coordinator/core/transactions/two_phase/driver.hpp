#pragma once

// Drives a transaction of two-phase commit from its BEGIN to its END: carries out what the plan
// wants next, takes down what participants answer, and proposes what is to be logged. A decision is
// delivered only after the log has committed it (I3).
//
// driver.cpp: proposals, and what follows when they are committed; calls.cpp: what participants are
// asked, and what they answer; sealing.cpp: aborts that need a proof.
//
// Sources: Gray & Reuter, Transaction Processing, ch. 10 (two-phase commit, presumed abort);
// Mohan, Lindsay & Obermarck 1986 (presumed abort, read-only optimisation); Gray & Lamport 2006
// (a decision that is replicated). Rules and crash points: docs/guarantees.md.

#include "coordinator/core/transactions/calls/branch_calls.hpp"
#include "coordinator/core/transactions/driver.hpp"
#include "coordinator/core/transactions/leader_context.hpp"
#include "coordinator/core/transactions/lifecycle.hpp"
#include "coordinator/core/transactions/two_phase/abort_rule.hpp"
#include "coordinator/core/transactions/two_phase/plan.hpp"
#include "coordinator/core/transactions/waiting_clients.hpp"

#include <optional>
#include <string>
#include <vector>

namespace concordat::core {

class TwoPhaseDriver : public Driver, protected LeaderContext {
public:
    TwoPhaseDriver(const LeaderContext& context, BranchCalls& calls, WaitingClients& clients,
                   Lifecycle& life)
        : LeaderContext(context), calls_(calls), clients_(clients), life_(life) {}

    void begin(VolatileTransaction& transaction, std::vector<BranchSpec> branches) override;
    /// An interactive one stays open.
    void start(VolatileTransaction& transaction) override;
    void enlist(VolatileTransaction& transaction, BranchSpec branch) override;
    [[nodiscard]] std::optional<std::string> commit(VolatileTransaction& transaction,
                                                    const DecideRequest& request) override;
    [[nodiscard]] bool may_abort(const VolatileTransaction& transaction) const override;
    void abort(VolatileTransaction& transaction, DecisionReason reason,
               std::string detail) override;
    void deadline_passed(VolatileTransaction& transaction) override;
    void admitted(VolatileTransaction& transaction) override { advance(transaction); }
    void resume(const TransactionRecord& record) override;

    void fill(VolatileBranch& branch, ParticipantCall& call) override;
    void answered(VolatileBranch& branch, CallResult& result) override;
    [[nodiscard]] bool is_in_doubt(const VolatileBranch& branch) const override {
        return branch.vote == VoteState::yes;
    }

    void begun(VolatileTransaction& transaction, const TransactionRecord& record) override;
    void enlisted(VolatileTransaction& transaction, const TransactionRecord& record) override;
    void decided(VolatileTransaction& transaction, const TransactionRecord& record) override;
    /// An operator decides a transaction that is sealing.
    void resolve(VolatileTransaction& transaction, Outcome outcome, std::string detail);

protected:
    // What a quorum does in another way.

    virtual void advance(VolatileTransaction& transaction);
    virtual void voted(VolatileBranch& branch, Vote vote, std::string reason);

    void carry_out(VolatileTransaction& transaction, const NextStep& next);
    /// With its branches.
    [[nodiscard]] VolatileTransaction& take_over(const TransactionRecord& record);
    /// Participants terminated without us: what they decided is what is logged and reported (Q9).
    void participants_decided(VolatileBranch& branch, Outcome outcome);

    BranchCalls& calls_;
    WaitingClients& clients_;
    Lifecycle& life_;
    NextStep next_; ///< its memory is used again

private:
    void start_voting(VolatileTransaction& transaction);
    void call(VolatileTransaction& transaction, const NextStep& next);

    void decide(VolatileTransaction& transaction, Outcome outcome, DecisionReason reason,
                std::string detail);
    void decide_by_refusal(VolatileTransaction& transaction);
    void deliver(VolatileTransaction& transaction, const TransactionRecord& record);
    [[nodiscard]] static std::vector<ParticipantName>
    because_of(const VolatileTransaction& transaction, DecisionReason reason);

    [[nodiscard]] AbortFacts abort_facts(const VolatileTransaction& transaction) const;
    void seal_single_branch(VolatileTransaction& transaction, DecisionReason reason,
                            std::string detail);

    // These matter only if the group has lost or forgotten an earlier use of the xid.
    [[nodiscard]] bool needs_proof(const VolatileTransaction& transaction) const;
    [[nodiscard]] bool frees_lost_branches(const VolatileTransaction& transaction) const;
    void follow_earlier_commit(VolatileTransaction& transaction);
    void seek_proof(VolatileTransaction& transaction, DecisionReason reason, std::string detail);
    [[nodiscard]] bool others_may_know(const VolatileTransaction& transaction) const;
    void ask_the_others(VolatileTransaction& transaction, std::string detail);
    void stop_asking_the_others(VolatileTransaction& transaction);
    void proof_answered(VolatileBranch& branch, CallResult& result);

    void prepare_answered(VolatileBranch& branch, CallResult& result);
    /// False if the branch was asked for a result, and has none.
    bool keep_result(VolatileBranch& branch, SharedBytes result);
    [[nodiscard]] bool abort_without_result(VolatileBranch& branch);
    void one_phase_answered(VolatileBranch& branch, CallResult& result);
    void seal_answered(VolatileBranch& branch, CallResult& result);
    void delivery_answered(VolatileBranch& branch, CallResult& result);
    void acknowledged(VolatileBranch& branch, VoteState state);
    void alarm(VolatileBranch& branch, std::string detail);
};

} // namespace concordat::core
