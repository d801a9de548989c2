#pragma once

// A *use* of an xid is one BEGIN with all that follows from it. Usually an xid has only one. But a
// group that has lost or forgotten the xid takes a client's retry for a new transaction. If it then
// aborted, it could roll back one half of what the earlier use has committed.
//
// Three facts say how much the log itself may have lost, and they are not interchangeable:
//
//   ReplicatedState::is_restored()        The group was restored from a backup at some time.
//   ReplicatedState::may_lack_history()   That was so recently that clients may repeat lost work.
//   is_of_lost_group()                    This very transaction was undecided in the backup.

#include "coordinator/core/assert.hpp"
#include "coordinator/core/commands.hpp"

#include <algorithm>

namespace concordat::core {

/// Holds what the participants' answers have shown about the earlier uses of one xid.
///
/// The evidence only grows: from none, to the work of an earlier use, to proof that no earlier use
/// has committed. A commit needs the work of every branch, and a proof shows one at which the
/// earlier use can never have done any. It does not say that this use has left nothing to undo.
/// A saga also accepts an operator's word as proof, and two kinds of refusal
/// (saga/repeated_sagas.cpp).
///
/// Aborts and the notes of steps log the evidence. A new leader learns the rest again by asking.
class EarlierUses {
public:
    EarlierUses() = default;
    /// Only a BEGIN with a nonce can be a retry. Any other transaction never gathers evidence.
    explicit EarlierUses(const Begin& begin, Evidence logged = Evidence::none) noexcept
        : evidence_(logged), are_possible_(begin.nonce != 0) {}

    /// A branch has a tombstone, or has done its work first for this use.
    void note_proof() noexcept {
        if (are_possible_) {
            evidence_ = Evidence::never_committed;
        }
    }
    /// A branch has the work of an earlier use. `is_committed` must be about the whole request.
    void note_work(bool is_committed) noexcept {
        CONCORDAT_ASSERT(are_possible_);
        evidence_ = std::max(evidence_, Evidence::earlier_use);
        has_seen_work_ = true;
        has_committed_branch_ |= is_committed;
    }
    /// Seals have found work and no proof. A participant without a database id names no use.
    void note_sealed_work() noexcept {
        CONCORDAT_ASSERT(are_possible_ && !cannot_have_committed());
        has_sealed_work_ = true;
    }

    [[nodiscard]] Evidence evidence() const noexcept { return evidence_; }
    [[nodiscard]] bool are_possible() const noexcept { return are_possible_; }
    [[nodiscard]] bool has_committed_branch() const noexcept { return has_committed_branch_; }
    [[nodiscard]] bool has_sealed_work() const noexcept { return has_sealed_work_; }
    /// An earlier use is known to exist, and nothing rules out its commit.
    [[nodiscard]] bool may_have_committed() const noexcept {
        return evidence_ == Evidence::earlier_use;
    }
    [[nodiscard]] bool cannot_have_committed() const noexcept {
        return evidence_ == Evidence::never_committed;
    }
    /// This stays true after a proof, because an earlier use that has aborted can leave work too.
    [[nodiscard]] bool are_known_to_exist() const noexcept {
        return has_seen_work_ || may_have_committed();
    }
    /// This does not apply to sagas, whose steps commit one by one.
    [[nodiscard]] bool have_committed() const noexcept {
        return has_committed_branch_ && may_have_committed();
    }
    /// Says whether an abort must wait for a proof. `may_be_lost` is true if the log may have lost
    /// an earlier use that no answer has shown yet.
    [[nodiscard]] bool need_proof(bool may_be_lost) const noexcept {
        return !cannot_have_committed() &&
               (may_have_committed() || has_sealed_work_ || may_be_lost);
    }

private:
    Evidence evidence_ = Evidence::none;
    bool are_possible_ = false;
    bool has_seen_work_ = false;
    bool has_committed_branch_ = false;
    bool has_sealed_work_ = false;
};

} // namespace concordat::core
