#pragma once

// The rules by which the stores of all databases tell the uses of one xid apart, and by which an
// undo must find its step. An empty use stands for none, and differs from no other.
//
// Threading: pure.

#include "participant-sdk/base/wire/participant_contract.hpp"
#include "participant-sdk/src/store/answers.hpp"
#include "participant-sdk/src/store/branch_context.hpp"

#include <concordat/resource.hpp>

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace concordat::store {

[[nodiscard]] inline bool digests_differ(std::string_view first, std::string_view use) {
    return !first.empty() && !use.empty() && wire::digest_of_use(first) != wire::digest_of_use(use);
}

[[nodiscard]] inline bool stamps_differ(std::string_view first, std::string_view use) {
    return !first.empty() && !use.empty() && wire::stamp_of_use(first) != wire::stamp_of_use(use);
}

/// The context that replaces the stored text `earlier`. A branch keeps its first use, and the
/// coordinators whose URLs hold that stamp.
[[nodiscard]] inline BranchContext next_context(BranchContext told, std::string_view earlier,
                                                const std::string& first) {
    if (stamps_differ(first, told.use)) {
        told.coordinators = decode_context(earlier).value_or(told).coordinators;
    }
    told.use = first;
    return told;
}

/// The answer to an abort that is meant for another use than that of the branch.
[[nodiscard]] inline std::optional<NotDone> refusal_of_abort(const FirstUse& first,
                                                             std::string_view use) {
    if (first.state == BranchState::prepared && stamps_differ(first.use, use)) {
        return refused(std::string("the branch was prepared under the stamp ")
                           .append(wire::stamp_of_use(first.use))
                           .append(", and this abort has the stamp ")
                           .append(wire::stamp_of_use(use)),
                       std::nullopt, first);
    }
    if (first.state == BranchState::committed && !first.use.empty() && !use.empty() &&
        first.use != use) {
        return refused("the branch is committed", Outcome::committed, first);
    }
    return std::nullopt;
}

inline constexpr const char* step_is_missing =
    "this database has no record of the step, so there is nothing to undo";

/// The step whose row an undo must find. Even if the clock leaps, outcomes stay for a quarter of
/// the retention.
[[nodiscard]] inline std::optional<BranchKey> step_to_find(const PrepareOrder& order,
                                                           std::chrono::seconds retention) {
    if (!order.step_age || order.key.branch < wire::first_undo_branch ||
        (retention.count() > 0 && *order.step_age >= retention / 4)) {
        return std::nullopt;
    }
    const auto undo = wire::decode_undo(order.payload);
    return undo ? std::optional(BranchKey{order.key.xid, undo->branch}) : std::nullopt;
}

} // namespace concordat::store
