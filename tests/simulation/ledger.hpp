#pragma once

// The observer of a run: it sees what nobody in the system can see at once, and throws a Violation
// as soon as an invariant is broken. Invariants: docs/internals/testing.md.

#include "coordinator/core/commands.hpp"
#include "coordinator/core/coordinator.hpp"
#include "coordinator/core/replicated_state.hpp"
#include "coordinator/log/log_types.hpp"
#include "tests/simulation/lock_ledger.hpp"
#include "tests/simulation/result_ledger.hpp"
#include "tests/simulation/saga_ledger.hpp"
#include "tests/simulation/timeline.hpp"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace concordat::simulation {

class Ledger {
public:
    /// Is this entry on the disks of a majority?
    using DurableOnMajority = std::function<bool(const log::Entry&)>;

    /// Is this transaction in doubt anywhere?
    using PreparedSomewhere = std::function<bool(const std::string& xid)>;

    Ledger(DurableOnMajority is_durable, PreparedSomewhere is_prepared,
           core::RetentionLimits limits, const Timeline& timeline)
        : is_durable_(std::move(is_durable)),
          is_prepared_(std::move(is_prepared)),
          limits_(limits),
          state_(limits),
          sagas_(timeline),
          locks_(timeline) {}

    /// A node won an election. There is at most one leader in a term.
    void leads(log::Peer node, log::Term term);

    /// A node applied a committed entry. All nodes must see one history.
    void applied(const log::Entry& entry, const std::vector<core::Command>& commands);

    /// All disks are lost, and the group goes on from this state. What clients were told since then
    /// is void; what participants did is not.
    void restored(core::SnapshotContent content);
    void left_tombstone(const std::string& xid) { with_tombstone_.insert(xid); }
    /// The lost history has aborted it, and no participant would vote no to a retry.
    [[nodiscard]] bool has_unrecorded_abort(const std::string& xid) const {
        return lost_aborts_.contains(xid) && !with_tombstone_.contains(xid);
    }
    /// A branch that was rolled back does its work again. If the abort is unrecorded, that work may
    /// commit, and the branch has not ended. Returns whether that is so.
    [[nodiscard]] bool reopens(const std::string& xid, const std::string& participant);

    /// A person corrects its books, whatever its client was told.
    void left_to_people(const std::string& xid) { told_.erase(xid); }

    /// A node is about to call a participant: what it says must be in the log already.
    void calling(const core::ParticipantCall& call);

    /// A participant voted yes (or read-only), or ended a branch.
    void voted_yes(const std::string& xid, const std::string& participant);
    void ended(const std::string& xid, const std::string& participant, core::Outcome outcome);
    /// C10. A PREPARE of `epoch` is answered with a vote, by one who is in doubt because of the
    /// vote that it gave to the PREPARE of `seen`.
    static void obeyed(const std::string& xid, const std::string& participant, core::Epoch epoch,
                       core::Epoch seen);
    /// A participant was told to commit a branch that it never prepared.
    [[noreturn]] static void commit_without_vote(const std::string& xid);

    /// The coordinator told a client or a participant an outcome.
    void told(const std::string& xid, core::Outcome outcome);
    /// The group has answered a ballot.
    void told_ballot(const core::BallotReply& reply) const;
    /// A client was told that it holds locks.
    void told_held(const core::ClaimReply& reply) const;
    /// A client was told that the transaction is known.
    void told_begun(const std::string& xid) { begun_.insert(xid); }

    /// I8. What everybody may know when a read starts, and the read must not contradict.
    struct Knowledge {
        bool begun = false;
        std::optional<core::Outcome> outcome;
    };
    [[nodiscard]] Knowledge known(const std::string& xid) const;
    /// What the read says: not found, or found with or without an outcome.
    void read_not_found(const std::string& xid, const Knowledge& known) const;
    void read(const std::string& xid, const Knowledge& known,
              std::optional<core::Outcome> outcome) const;

    /// After everything has healed and drained: what participants hold is what the log says.
    void audit(const std::map<std::string, std::int64_t>& balances) const;

    [[nodiscard]] SagaLedger& sagas() noexcept { return sagas_; }
    [[nodiscard]] const SagaLedger& sagas() const noexcept { return sagas_; }
    [[nodiscard]] LockLedger& locks() noexcept { return locks_; }
    [[nodiscard]] ResultLedger& results() noexcept { return results_; }
    /// Records expire by their age, so only the number of names says how long an xid is known.
    void expect_expiry() noexcept { expects_expiry_ = true; }
    /// With which somebody holds the lock now; 0: nobody does.
    [[nodiscard]] std::uint64_t token_of(const std::string& lock) const;
    [[nodiscard]] bool has_applied(log::Index index) const { return history_.contains(index); }
    /// The committed entry at this index; null if nobody has applied it.
    [[nodiscard]] const log::Entry* find(log::Index index) const {
        const auto found = history_.find(index);
        return found == history_.end() ? nullptr : &found->second;
    }
    [[nodiscard]] bool is_committed_somewhere(const std::string& xid) const;
    /// What the log decided, if it did.
    [[nodiscard]] std::optional<core::Outcome> decision_of(const std::string& xid) const;
    /// The entry at this index has ended it.
    [[nodiscard]] bool has_ended_at(const core::Xid& xid, log::Index index) const;
    /// It was decided, and no node knows it any more: its name can be given to another one.
    [[nodiscard]] bool is_forgotten(const core::Xid& xid) const {
        return decisions_.contains(xid.value()) && state_.find(xid) == nullptr;
    }
    /// The group has rightly dropped even its name, so a repetition runs as a new transaction.
    [[nodiscard]] bool has_expired(const core::Xid& xid) const {
        return is_forgotten(xid) && may_be_forgotten(xid.value()) &&
               !state_.transactions().find_name(core::FinishedNames::Kind::xid, xid.value());
    }
    /// Clients repeat requests at a group that does not know that it has lost them.
    void expect_repetitions() {
        for (const auto& [xid, voters] : yes_votes_) {
            past_ends_.try_emplace(xid);
        }
        expects_repetitions_ = true;
    }
    /// The name was forgotten and is used by another transaction now.
    [[nodiscard]] bool has_begun_again(const std::string& xid) const {
        return past_ends_.contains(xid);
    }
    /// So many transactions have finished since it was decided that it may be forgotten.
    [[nodiscard]] bool may_be_forgotten(const std::string& xid) const;
    [[nodiscard]] std::size_t committed() const noexcept { return committed_; }
    [[nodiscard]] std::size_t aborted() const noexcept { return aborted_; }

private:
    struct Decision {
        core::Outcome outcome = core::Outcome::aborted;
        log::Index index = 0;
        std::uint64_t finished_before = 0;
    };
    using Amounts = std::map<std::string, std::int64_t>;

    void begun(const core::Begin& begin);
    void decided(const std::string& xid, core::Outcome outcome, log::Index index);
    void add_branch(const std::string& xid, const core::BranchSpec& branch);
    void ending(const core::End& end) const;
    void check_nothing_is_left(const core::End& end) const;
    void check_decided(const std::string& xid, core::Outcome outcome) const;
    void check_no_late_abort(const core::Decide& decide) const;
    /// The participants must still agree with each other.
    [[nodiscard]] bool may_miss_commit(const std::string& xid, core::Outcome logged) const;
    void check_first_stands(const core::Xid& xid) const;
    [[nodiscard]] Amounts expected_balances() const;

    DurableOnMajority is_durable_;
    PreparedSomewhere is_prepared_;
    core::RetentionLimits limits_;
    core::ReplicatedState state_; ///< what a node that applied everything knows
    SagaLedger sagas_;
    LockLedger locks_;
    ResultLedger results_;
    std::map<std::string, Amounts> plans_;
    std::map<log::Term, log::Peer> leaders_;
    std::map<log::Index, log::Entry> history_;
    std::map<std::string, Decision> decisions_; ///< the first in the log
    std::map<std::string, core::Outcome> told_;
    std::set<std::string> begun_;
    std::set<std::string> lost_aborts_;
    std::set<std::string> with_tombstone_; ///< at any participant
    std::map<std::string, std::map<std::string, core::Outcome>> ends_;
    /// Of earlier transactions of the same name.
    std::map<std::string, std::map<std::string, core::Outcome>> past_ends_;
    std::map<std::string, std::set<std::string>> yes_votes_;
    std::uint64_t finished_ = 0;
    std::size_t committed_ = 0;
    std::size_t aborted_ = 0;
    Amounts expected_; ///< by the decisions
    bool expects_repetitions_ = false;
    bool expects_expiry_ = false;
    bool was_restored_ = false;
};

} // namespace concordat::simulation
