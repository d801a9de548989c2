#pragma once

// What every node knows about transactions after applying the log up to an index: a function of the
// log's commands alone. A command that comes too late has no effect.

#include "coordinator/core/applied.hpp"
#include "coordinator/core/commands.hpp"
#include "coordinator/core/shared_pages.hpp"
#include "coordinator/core/transactions/rechecks/last_commits.hpp"
#include "coordinator/core/transactions/records/finished_names.hpp"
#include "coordinator/core/transactions/records/forgotten_aborts.hpp"

#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <unordered_map>
#include <utility>

namespace concordat::core {

struct SnapshotContent;

/// Replicated life of a transaction.
///
///   active ──▶ precommitted (3PC) ──▶ committing ──▶ committed
///      │                │                              (END applied, kept for readers until
///      ├────────────────┼───────────▶ committing       `finished_retained` newer ones exist)
///      └────────────────┴───────────▶ aborting ─────▶ aborted
enum class TransactionState : std::uint8_t {
    active,
    precommitted,
    committing,
    aborting,
    committed,
    aborted
};

[[nodiscard]] constexpr bool may_follow(TransactionState from, TransactionState to) noexcept {
    switch (from) {
    case TransactionState::active:
        return to == TransactionState::precommitted || to == TransactionState::committing ||
               to == TransactionState::aborting;
    case TransactionState::precommitted:
        return to == TransactionState::committing || to == TransactionState::aborting;
    case TransactionState::committing:
        return to == TransactionState::committed;
    case TransactionState::aborting:
        return to == TransactionState::aborted;
    case TransactionState::committed:
    case TransactionState::aborted:
        return false;
    }
    return false;
}
static_assert(!may_follow(TransactionState::committed, TransactionState::aborted));
static_assert(!may_follow(TransactionState::committing, TransactionState::aborting));
static_assert(!may_follow(TransactionState::aborting, TransactionState::committing));

[[nodiscard]] constexpr bool is_decided(TransactionState state) noexcept {
    return state != TransactionState::active && state != TransactionState::precommitted;
}
[[nodiscard]] constexpr bool is_finished(TransactionState state) noexcept {
    return state == TransactionState::committed || state == TransactionState::aborted;
}

/// What the coordinator group promised and accepted as an acceptor of quorum 3PC.
struct AcceptorRecord {
    Ballot promised;
    Ballot accepted; ///< (0, 0) by PRECOMMIT itself
    Outcome accepted_value = Outcome::committed;
    bool operator==(const AcceptorRecord&) const = default;
};

/// What the log knows of a saga's step. Less than its participant does.
struct StepRecord {
    std::optional<StepEnd> how; ///< `refused`: for good
    std::uint16_t run = 0;      ///< that may be called now
    std::uint16_t undo_run = 0;
    SharedBytes result; ///< `refused`: the reason
    // Of plain services:
    CallStage call = CallStage::none;
    CallStage undo_call = CallStage::none;
    /// See StepBegun. In a saga with delays also when the step was done.
    WallTime at{};
    SharedBytes poll_target{}; ///< of the call that is `accepted`
};

/// Instead of the index of its BEGIN: undecided in a saved state, from which this group goes on.
inline constexpr LogIndex in_lost_group{0};

/// One transaction as the log knows it.
struct TransactionRecord {
    /// Payloads are dropped (null-equivalent empty) once decided; those of sagas at the end.
    Begin begin;
    TransactionState state = TransactionState::active;
    std::optional<Decide> decision;
    LogIndex begun_index;   ///< or in_lost_group
    LogIndex changed_index; ///< of the last command about it; the API's ETag
    std::optional<WallTime> precommitted_at;
    std::optional<WallTime> finished_at;
    /// From PRECOMMIT on, where the coordinator group is an acceptor.
    std::optional<AcceptorRecord> acceptor;
    std::vector<StepRecord> steps; ///< sagas, as many as branches
    /// It is the transaction of its idempotency key. False: it has none, or an earlier one has it.
    bool has_key = false;
    Evidence evidence = Evidence::none; ///< the strongest that was logged
    /// Orders the transactions of one entry, so that a new leader resumes them in the order in
    /// which they began. It differs between nodes, and snapshots lack it.
    std::uint32_t arrival = 0;
    /// Two-phase and three-phase commit: by branch, and empty until one has a result.
    std::vector<SharedBytes> results{};
    bool is_outcome_only = false; ///< It stands in for a forgotten record, and is never stored.
};

using FinishedRecords = SharedPages<std::shared_ptr<const TransactionRecord>>;

/// Of a decided one.
[[nodiscard]] const Decide& decision_of(const TransactionRecord& record);

/// Of metadata, details and results, and of the branches and steps of a large record.
[[nodiscard]] std::size_t text_bytes(const TransactionRecord& record) noexcept;

/// What readers see of a branch's or a step's result, or null. Prepared work has it only with its
/// commit, and a step on hold until its abort.
[[nodiscard]] SharedBytes visible_result(const TransactionRecord& record, std::size_t branch);

/// The coordinator group is one more acceptor iff the participants are even in number, so that the
/// number of acceptors is odd.
[[nodiscard]] constexpr bool coordinator_accepts(std::size_t participants) noexcept {
    return participants % 2 == 0;
}

class TransactionTable {
public:
    explicit TransactionTable(RetentionLimits limits);

    // A Decide for a decided transaction, a Begin for a known xid, an End for an undecided one have
    // no effect. Bugs (illegal transitions) end the process. A Decide(aborted) for an unknown xid
    // makes a finished, aborted record: a tombstone that refuses a late Begin. In `precommitted`
    // only a decision that participants reached can be an abort (Q4).
    Applied take(LogIndex index, Begin&& begin);
    Applied take(LogIndex index, Enlist&& enlist);
    Applied take(LogIndex index, const Precommit& precommit);
    Applied take(LogIndex index, Decide&& decide);
    Applied take(LogIndex index, const End& end);
    Applied take(LogIndex index, const Promise& promise);
    Applied take(LogIndex index, const Accept& accept);
    Applied take(LogIndex index, const LeaderEpoch& epoch);
    Applied take(LogIndex index, const StepBegun& begun);
    Applied take(LogIndex index, StepEnded&& ended);
    Applied take(LogIndex index, BranchResult&& returned);
    Applied take(LogIndex index, const Expire& expire);

    /// What exceeds them is dropped when the next transaction ends.
    void set_limits(const RetentionLimits& limits);
    [[nodiscard]] const RetentionLimits& limits() const noexcept { return limits_; }

    void capture(SnapshotContent& content) const;
    void restore(SnapshotContent& content);

    [[nodiscard]] const TransactionRecord* find(const Xid& xid) const;
    [[nodiscard]] const TransactionRecord* find_by_key(std::string_view idempotency_key) const;
    /// How a transaction ended whose record is forgotten.
    [[nodiscard]] std::optional<FinishedNames::Found>
    find_name(FinishedNames::Kind kind, std::string_view name, const Digest& digest = {}) const;
    [[nodiscard]] const FinishedNames& names() const noexcept { return names_; }
    [[nodiscard]] const FinishedNames& plain_names() const noexcept { return plain_names_; }
    /// Why transactions were aborted whose records are forgotten.
    [[nodiscard]] const ForgottenAborts& forgotten_aborts() const noexcept { return aborts_; }
    [[nodiscard]] const LastCommits& last_commits() const noexcept { return last_commits_; }
    /// A server-made xid (`g<group>-<epoch>-<sequence>`, see make_server_xid) of an epoch below the
    /// current one, or one whose sequence was already given out, that is not in the table was
    /// forgotten: it is closed, never new. So is one that another group has made with such numbers.
    [[nodiscard]] bool is_closed(const Xid& xid) const;
    [[nodiscard]] Epoch epoch() const noexcept { return epoch_; }
    /// Xids of transactions in order; for listing.
    [[nodiscard]] const std::set<std::string_view>& unfinished() const noexcept {
        return unfinished_;
    }
    [[nodiscard]] const std::set<std::string_view>& finished(Outcome outcome) const noexcept {
        return outcome == Outcome::committed ? committed_ : aborted_;
    }
    /// Whether an Expire with this time would forget something.
    [[nodiscard]] bool has_texts_before(WallTime before) const;
    [[nodiscard]] WallTime expired_before() const noexcept { return expired_before_; }
    /// No record is missing that ended later.
    [[nodiscard]] WallTime complete_since() const;
    /// In the order of their end.
    [[nodiscard]] const FinishedRecords& finished_in_order() const noexcept { return finished_; }

private:
    [[nodiscard]] TransactionRecord* find_to_change(const Xid& xid);
    /// The record of an xid, and whether it is a new one.
    std::pair<const std::shared_ptr<TransactionRecord>&, bool> find_or_make(const Xid& xid);
    Applied make_tombstone(LogIndex index, Decide&& decide);
    void note_server_xid(const Xid& xid);
    static void move_to(TransactionRecord& record, TransactionState state);
    void finish(const std::shared_ptr<TransactionRecord>& ended, WallTime at);
    [[nodiscard]] std::set<std::string_view>& finished_like(const TransactionRecord& record) {
        return record.state == TransactionState::committed ? committed_ : aborted_;
    }
    void forget_oldest();
    /// A copy of it.
    void restore(const TransactionRecord& captured);
    static void drop_payloads(TransactionRecord& record);

    RetentionLimits limits_;
    Epoch epoch_;
    NodeId leader_;
    LogIndex closed_below_{1};
    std::unordered_map<Xid, std::shared_ptr<TransactionRecord>> transactions_;
    // They hold views of the keys of transactions_, whose addresses are stable.
    std::set<std::string_view> unfinished_;
    std::uint32_t arrivals_ = 0;
    std::set<std::string_view> committed_;
    std::set<std::string_view> aborted_;
    /// The same as in transactions_, oldest first. They never change: snapshots share them.
    FinishedRecords finished_;
    std::size_t finished_bytes_ = 0;
    WallTime expired_before_{};
    /// By their idempotency keys, which the records hold.
    std::unordered_map<std::string_view, const TransactionRecord*> by_key_;
    FinishedNames names_;
    /// Of sagas with plain steps again. No participant would keep their repetition from running.
    FinishedNames plain_names_;
    ForgottenAborts aborts_;
    LastCommits last_commits_;
};

} // namespace concordat::core
