#pragma once

// A protocol, as the rest of the core sees it: what clients, time, participants and the log bring
// comes here, and commands and calls follow from it. What all protocols have in common is the work
// of Lifecycle.
//
//   two_phase/  every vote ──▶ decision ──▶ delivery
//   quorum/     every vote ──▶ PRECOMMIT ──▶ a majority accepts ──▶ decision ──▶ delivery
//   saga/       step after step ──▶ decision ──▶ the steps behind it, or undos
//
// In each folder plan.hpp says what comes next, by pure functions, and view.hpp what clients see.

#include "coordinator/core/client_requests.hpp"
#include "coordinator/core/participant_calls.hpp"
#include "coordinator/core/transactions/volatile_transaction.hpp"

#include <optional>
#include <string>
#include <vector>

namespace concordat::core {

/// What becomes of a call whose turn has come.
enum class SendDecision : std::uint8_t {
    now,
    when_logged, ///< it keeps its turn until all is committed that was proposed so far
    never,
};

class Driver {
public:
    Driver() = default;
    virtual ~Driver() = default;
    Driver(const Driver&) = delete;
    Driver& operator=(const Driver&) = delete;

    // What clients, operators and time want.

    /// Why no transaction can begin so.
    [[nodiscard]] virtual std::optional<Rejected> check(const BeginRequest& request) const;
    /// Proposes BEGIN.
    virtual void begin(VolatileTransaction& transaction, std::vector<BranchSpec> branches) = 0;
    /// It has its locks, if it asked for any. No branch starts before BEGIN is committed.
    virtual void start(VolatileTransaction& transaction) = 0;
    virtual void enlist(VolatileTransaction& transaction, BranchSpec branch) = 0;
    /// Interactive: its client has what it wants. Why it cannot be committed, or nothing.
    [[nodiscard]] virtual std::optional<std::string> commit(VolatileTransaction& transaction,
                                                            const DecideRequest& request) = 0;
    /// Whether abort() decides at once: nobody else can have decided it.
    [[nodiscard]] virtual bool may_abort(const VolatileTransaction& transaction) const = 0;
    /// As far as that is still possible.
    virtual void abort(VolatileTransaction& transaction, DecisionReason reason,
                       std::string detail) = 0;
    virtual void deadline_passed(VolatileTransaction& transaction) = 0;
    /// See Lifecycle::wake_at.
    virtual void woken(VolatileTransaction& /*transaction*/) {}
    /// The WaitingRoom lets it send its first call now.
    virtual void admitted(VolatileTransaction& transaction) = 0;
    /// Calls that wait for a person; the others are repeated already.
    virtual void retry(VolatileTransaction& /*transaction*/) {}
    /// Of one that an earlier leader has left unfinished.
    virtual void resume(const TransactionRecord& record) = 0;

    // What participants are asked, and what they answer.

    /// The branch as its participant knows it, and back; null: there is none.
    [[nodiscard]] virtual BranchNumber called_as(const VolatileBranch& branch) const;
    [[nodiscard]] virtual VolatileBranch* find(VolatileTransaction& transaction,
                                               BranchNumber called) const;
    /// Of a branch of a plain service. After `when_logged` the question comes again, with
    /// `is_logged`.
    [[nodiscard]] virtual SendDecision gate_call(VolatileBranch& /*branch*/, bool /*is_logged*/) {
        return SendDecision::now;
    }
    /// What the branch's operation says beside the names.
    virtual void fill(VolatileBranch& branch, ParticipantCall& call) = 0;
    /// The call that the participant takes along instead of being called; null: none.
    [[nodiscard]] virtual std::shared_ptr<const ParticipantCall>
    call_to_carry(VolatileBranch& /*branch*/) const {
        return nullptr;
    }
    /// The answer to the branch's present call.
    virtual void answered(VolatileBranch& branch, CallResult& result) = 0;
    /// It has voted yes and waits for the decision.
    [[nodiscard]] virtual bool is_in_doubt(const VolatileBranch& branch) const = 0;

    // What the log has committed.

    virtual void begun(VolatileTransaction& transaction, const TransactionRecord& record) = 0;
    virtual void enlisted(VolatileTransaction& transaction, const TransactionRecord& record) = 0;
    virtual void decided(VolatileTransaction& transaction, const TransactionRecord& record) = 0;
};

} // namespace concordat::core
