#pragma once

// The room of one participant, as the WaitingRoom counts it. The rules have the numbers of
// docs/internals/places.md.

#include "coordinator/core/transactions/calls/flows.hpp"

#include <chrono>
#include <cstddef>

namespace concordat::core {

struct LaneRoom : LinkedList<LaneRoom>::Link {
    std::size_t places = 1;   ///< its max_concurrent_calls. The reserve has as many.
    std::size_t owed = 0;     ///< answers
    std::size_t reserved = 0; ///< places of the reserve that are used or booked
    // The callers whose flows wait for it, in the order of their turns.
    LinkedList<CallerShare> callers;
    LinkedList<CallerShare::SmallTurn> with_small_flows;
    std::size_t flows = 0; ///< that wait for it

    // An admitted transaction counts here only when its call is due. So one free place would admit
    // all waiting flows that call another participant first. For a second after several flows have
    // found it full, it therefore admits only one transaction for each answer.
    Instant rationed_until{};
    std::size_t ration = 0;

    // Rule 4: the time for which it counts as failing, unless a call succeeds.
    Instant fails_from{};
    Instant fails_until{};

    [[nodiscard]] bool has_place(Instant now) const noexcept {
        return owed < places && (ration > 0 || now >= rationed_until);
    }
    /// Rule 3: a caller gets a place of the reserve while it has fewer than are free.
    [[nodiscard]] bool has_reserve_for(const CallerShare& caller) const noexcept {
        return caller.reserved + reserved < places;
    }
    [[nodiscard]] bool is_failing(Instant now) const noexcept {
        return fails_from <= now && now < fails_until;
    }

    void note_answer(Instant now) noexcept {
        ration = owed >= places ? 1 : ration + 1;
        if (owed == places && flows > 1) {
            rationed_until = now + std::chrono::seconds{1};
        }
        --owed;
    }
};

} // namespace concordat::core
