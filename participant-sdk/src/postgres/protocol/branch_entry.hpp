#pragma once

// How an attempt to enter a prepared branch or a step has ended. An unknown effect makes
// store::twice() try again.

#include "participant-sdk/src/postgres/protocol/branch_store.hpp"

#include <algorithm>
#include <vector>

namespace concordat::postgres {

/// What is known when the branch could not even be claimed: nothing was done now, but a repetition
/// is worth while at once if the connection was a stale one, or another delivery has just finished.
[[nodiscard]] inline NotDone not_entered(const SqlError& error) {
    const bool repeat = error.connection_lost || error.sqlstate == sqlstate::serialization_failure;
    return not_done(error, repeat ? NotDone::Kind::unknown : NotDone::Kind::later);
}

/// The work was not begun: the branch is not new, or the connection broke.
[[nodiscard]] inline NotDone not_new() {
    return {.kind = NotDone::Kind::unknown,
            .reason = "the connection to the database broke",
            .outcome = {},
            .retry_after = soon};
}

/// Nothing was done, but the second attempt has what it needs.
[[nodiscard]] inline NotDone stale() {
    return {.kind = NotDone::Kind::unknown,
            .reason = "prepared statements were out of date",
            .outcome = {},
            .retry_after = soon};
}

/// In the answers to commands that end with those of BranchStore::enter().
[[nodiscard]] inline bool has_claimed(const std::vector<Rows>& entered) {
    const auto claim = std::find_if(entered.rbegin(), entered.rend(), [](const auto& answer) {
        return answer.tag().starts_with("INSERT");
    });
    return claim != entered.rend() && claim->affected() != 0;
}

} // namespace concordat::postgres
