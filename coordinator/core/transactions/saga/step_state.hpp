#pragma once

// How far a step of a saga has come at the leader, and which changes are allowed.
//
//   a step     waiting ──▶ running ──▶ done | refused
//   on hold    waiting ──▶ reserving ──▶ held ──▶ confirming ──▶ confirmed
//   its undo   waiting ──▶ undoing ──▶ undone
//
//   the saga turns back    waiting, running, reserving, held ──▶ closing ──▶ closed | done |
//   refused an operator settles    running, reserving, confirming, closing, undoing ──▶ settled
//
// may_follow() has the other, rarer changes.

#include <algorithm>
#include <cstdint>
#include <initializer_list>

namespace concordat::core {

/// Of a step, or of its undo.
enum class StepState : std::uint8_t {
    waiting,
    running,
    reserving, ///< a step on hold
    held,
    done,
    refused,
    closing,    ///< the leader finds out whether it happened, and makes sure that it never will
    closed,     ///< it has no effect and never will
    confirming, ///< what was held
    confirmed,
    undoing,
    undone,
    settled ///< by a person
};

[[nodiscard]] constexpr bool may_follow(StepState from, StepState to) noexcept {
    using enum StepState;
    const auto is_one_of = [to](std::initializer_list<StepState> states) {
        return std::ranges::find(states, to) != states.end();
    };
    switch (from) {
    case waiting:
        // A hook or a seal may tell what an earlier leader has begun: done, refused, undone.
        return is_one_of({running, reserving, undoing, closing, closed, done, refused, undone});
    case running:
        // A person says that the call of a plain service did not happen: waiting.
        return is_one_of({done, refused, closing, closed, settled, waiting});
    case reserving:
        // The seal before a settlement may find it committed: done.
        return is_one_of({held, refused, closing, closed, settled, done});
    case held:
        return is_one_of({confirming, closing});
    case confirming:
        return is_one_of({confirmed, settled});
    case closing:
        return is_one_of({closed, done, refused, settled});
    case undoing:
        return is_one_of({undone, settled});
    case done:
    case refused:
    case closed:
    case confirmed:
    case undone:
    case settled:
        break;
    }
    return false;
}

// An effect is never forgotten, and a step that never happens does not begin.
static_assert(!may_follow(StepState::done, StepState::closed));
static_assert(!may_follow(StepState::held, StepState::closed));
static_assert(!may_follow(StepState::closed, StepState::running));
static_assert(!may_follow(StepState::closing, StepState::running));

} // namespace concordat::core
