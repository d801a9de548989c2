#pragma once

// This file says what the leader does when a deadline, a client or an operator asks for the abort
// of a two-phase or three-phase transaction. A no vote aborts without this rule: see plan.cpp.
//
// The invariant is that the leader logs an abort only while nothing else can commit the
// transaction. Three things can: a single participant that was told to commit, a quorum of
// participants after PRECOMMIT, and an earlier use of the xid that the log has lost or forgotten.

#include "coordinator/core/transactions/stage.hpp"

#include <cstdint>

namespace concordat::core {

struct AbortFacts {
    Stage stage = Stage::created;
    /// The leader has proposed a decision, and the first one in the log is final.
    bool has_decision = false;
    /// The call of a one-phase commit may have arrived, or PRECOMMIT is proposed.
    bool participants_may_commit = false;

    // The remaining facts matter only for an xid that the group has lost or forgotten.

    /// A branch has committed the same request before.
    bool earlier_use_has_committed = false;
    /// An earlier use may have committed, and no branch has shown the opposite yet.
    bool needs_proof = false;
    /// The client has chosen the xid, and a branch has not been asked.
    bool others_may_know = false;
    /// An operator asks, and takes the responsibility for an abort without proof.
    bool by_operator = false;
};

/// To *seal* a branch is to ask what it has done, and to forbid its work if it has done nothing.
enum class AbortVerdict : std::uint8_t {
    abort,                 ///< The leader logs the abort.
    wait,                  ///< The request changes nothing, because a decision is on its way.
    seal_single_branch,    ///< The leader seals the only branch, and logs what that returns.
    seek_proof,            ///< The leader seals all branches, and aborts if one has no work.
    ask_the_others,        ///< The leader seals those branches, and waits for them only briefly.
    follow_earlier_commit, ///< The leader logs a commit, so that the other branches commit too.
};

[[nodiscard]] constexpr bool leader_decides_alone(const AbortFacts& facts) noexcept {
    return !facts.has_decision && !facts.participants_may_commit &&
           (facts.stage == Stage::queued || facts.stage == Stage::open ||
            facts.stage == Stage::preparing || facts.stage == Stage::one_phase);
}

[[nodiscard]] constexpr AbortVerdict judge(const AbortFacts& facts) noexcept {
    if (facts.has_decision) {
        return AbortVerdict::wait;
    }
    const bool is_seeking_proof = facts.stage == Stage::sealing;
    if (!leader_decides_alone(facts) && !is_seeking_proof) {
        return facts.stage == Stage::one_phase ? AbortVerdict::seal_single_branch
                                               : AbortVerdict::wait;
    }
    if (facts.earlier_use_has_committed) {
        return AbortVerdict::follow_earlier_commit;
    }
    if (facts.by_operator) {
        return AbortVerdict::abort;
    }
    if (is_seeking_proof) {
        return AbortVerdict::wait;
    }
    if (facts.needs_proof) {
        return AbortVerdict::seek_proof;
    }
    return facts.others_may_know ? AbortVerdict::ask_the_others : AbortVerdict::abort;
}

// A missing vote aborts an ordinary transaction, but not one that may have committed before.
static_assert(judge(AbortFacts{.stage = Stage::preparing}) == AbortVerdict::abort);
static_assert(judge(AbortFacts{.stage = Stage::preparing, .needs_proof = true}) !=
              AbortVerdict::abort);
// Nor does `txn abort` overrule participants. Only the commands with --force can do that.
static_assert(judge(AbortFacts{.stage = Stage::preparing,
                               .participants_may_commit = true,
                               .by_operator = true}) == AbortVerdict::wait);
static_assert(judge(AbortFacts{.stage = Stage::sealing,
                               .earlier_use_has_committed = true,
                               .by_operator = true}) != AbortVerdict::abort);

} // namespace concordat::core
