#pragma once

// What a transaction of two-phase commit needs next. Pure functions of what is known about it:
// whoever wants to know when it may commit reads this file, and nothing else. abort_rule.hpp says
// when it may abort without a no vote.
//
//   two-phase commit         BEGIN is durable ──▶ every vote ──▶ decision ──▶ delivery ──▶ END
//   one-phase (one branch)   BEGIN is durable ──▶ the participant decides ──▶ decision ──▶ …
//
// How calls are made, repeated and given up, and what is logged, is the work of TwoPhaseDriver.

#include "coordinator/core/participant_calls.hpp"
#include "coordinator/core/transactions/volatile_transaction.hpp"

#include <cstdint>
#include <vector>

namespace concordat::core {

struct NextStep {
    enum class Kind : std::uint8_t {
        wait,      ///< for an answer, or for an entry of the log
        call,      ///< `branches`, with `operation`
        precommit, ///< quorum only: log that all have voted yes
        commit,    ///< log the decision
        abort,     ///< log the decision: a participant has refused
        end        ///< log that nobody needs to be told any more
    };
    Kind kind = Kind::wait;
    Operation operation = Operation::prepare;
    std::vector<BranchNumber> branches;
};

/// Into `next`, whose memory is used again.
void plan(const VolatileTransaction& transaction, NextStep& next);

/// A submitted single branch: the participant decides by itself (one-phase commit). A function of
/// replicated facts only, so that every leader comes to the same conclusion.
[[nodiscard]] inline bool is_one_phase(Mode mode, std::size_t branches) noexcept {
    return mode == Mode::submit && branches == 1;
}

/// Who has to be told the decision: everybody who may be prepared.
[[nodiscard]] bool needs_delivery(const VolatileBranch& branch, Outcome outcome) noexcept;

} // namespace concordat::core
