#pragma once

// What every transaction has in common, whatever its protocol: branches, BEGIN, DECIDE and END. The
// driver of its protocol says when; what is logged, counted and told to clients is the same.

#include "coordinator/core/changes.hpp"
#include "coordinator/core/transactions/calls/branch_calls.hpp"
#include "coordinator/core/transactions/leader_context.hpp"
#include "coordinator/core/transactions/waiting_clients.hpp"

#include <optional>
#include <utility>
#include <vector>

namespace concordat::core {

class Lifecycle : LeaderContext {
public:
    Lifecycle(const LeaderContext& context, BranchCalls& calls, WaitingClients& clients)
        : LeaderContext(context), calls_(calls), clients_(clients) {}

    VolatileBranch& add_branch(VolatileTransaction& transaction, BranchSpec spec);
    /// BEGIN is committed; `record` is what it made.
    void begun(VolatileTransaction& transaction, const TransactionRecord& record);
    /// Proposes BEGIN with these branches, and sets the deadline.
    void begin(VolatileTransaction& transaction, std::vector<BranchSpec> branches);
    /// One that an earlier leader has left unfinished, without its branches.
    [[nodiscard]] VolatileTransaction& take_over(const TransactionRecord& record, Driver& driver);
    void set_deadline(VolatileTransaction& transaction, Duration from_now);
    /// Of one that an earlier leader has begun.
    void set_deadline(VolatileTransaction& transaction, const Begin& begin);
    /// Driver::woken() comes then at the latest, and once for all who have asked.
    void wake_at(VolatileTransaction& transaction, Instant at);
    /// Nobody can have been called for it, by no leader.
    [[nodiscard]] bool waits_for_locks(const Xid& xid) const;
    [[nodiscard]] bool has_locks(const Xid& xid) const;

    /// During a cut, a commit counts as proposed but waits for release_commits(). So neither its
    /// deadline nor its client can abort it.
    void propose_decision(VolatileTransaction& transaction, Decide&& decision);
    /// The same for the PRECOMMIT of quorum three-phase commit.
    void propose_precommit(VolatileTransaction& transaction);
    void release_commits();
    /// This leader has aborted it, and because of whom.
    void note_abort(const VolatileTransaction& transaction, const Decide& decision,
                    std::vector<ParticipantName> because_of);
    /// DECIDE is committed, under this leader or an earlier one.
    void decided(VolatileTransaction& transaction, const Decide& decision);

    void propose_end(VolatileTransaction& transaction);
    Ticket propose_end_now(VolatileTransaction& transaction);
    /// END travels with whatever else is appended; alone only when it has waited long enough.
    void propose_late_ends();
    void ended(VolatileTransaction& transaction);
    /// A transaction that was aborted at its BEGIN may still be calling participants when its
    /// record is forgotten. It ends then, because the drivers rely on a record for each that has
    /// begun.
    void end_forgotten();

    [[nodiscard]] std::optional<Instant> next_timer() const;
    void end_leadership() {
        late_ends_.clear();
        finished_at_begin_.clear();
        held_commits_.clear();
    }
    [[nodiscard]] std::vector<Abort> take_aborts() { return std::exchange(aborts_, {}); }
    /// For the metric and the node's log.
    void raise(SagaAlarm alarm) {
        ++figures_.heuristic_alarms;
        alarms_.push_back(std::move(alarm));
    }
    [[nodiscard]] std::vector<SagaAlarm> take_alarms() { return std::exchange(alarms_, {}); }

private:
    /// In front of the command that lets the transaction commit, after which nobody votes again.
    void propose_results(const VolatileTransaction& transaction);

    BranchCalls& calls_;
    WaitingClients& clients_;
    std::vector<VolatileTransaction*> late_ends_;
    Instant late_ends_since_{};
    std::vector<VolatileTransaction*> finished_at_begin_;
    std::vector<std::pair<Xid, Command>> held_commits_;
    std::vector<Abort> aborts_;
    std::vector<SagaAlarm> alarms_;
};

} // namespace concordat::core
