#pragma once

// What stores answer when they have not done what they were asked for.

#include <concordat/resource.hpp>
#include <concordat/vocabulary.hpp>

#include <chrono>
#include <optional>
#include <string>
#include <utility>

namespace concordat::store {

/// Why a branch is refused whose name was given to other work before.
inline constexpr const char* other_work =
    "another payload was submitted under this xid before: begin a new transaction";
using vocabulary::conflict_mark;

/// How soon it is worth asking again when another delivery holds the branch.
inline constexpr std::chrono::milliseconds soon{50};

[[nodiscard]] inline NotDone later(std::string reason) {
    return {NotDone::Kind::later, std::move(reason), std::nullopt, soon};
}
[[nodiscard]] inline NotDone refused(std::string reason, std::optional<Outcome> outcome,
                                     FirstUse first_use = {}) {
    return {NotDone::Kind::refused, std::move(reason), outcome, {}, std::move(first_use)};
}

/// Repeats a call once if its effect is unknown: the second attempt reads what the first one did.
template <class Act>
[[nodiscard]] auto twice(const Act& act) {
    auto result = act();
    if (!result && result.error().kind == NotDone::Kind::unknown) {
        result = act();
        if (!result && result.error().kind == NotDone::Kind::later) {
            result.error().kind = NotDone::Kind::unknown;
        }
    }
    return result;
}

inline constexpr const char* needs_route_for_decisions =
    "a pooler shares the database's sessions, so work that waits for a prepared row could keep its "
    "commit from running: set SERVICE_DECISION_DATABASE, --decision-database or "
    "postgres.decision_url to a direct connection, or to a second pool with another name";

} // namespace concordat::store
