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
    LinkedList<Line> small;   ///< the lines that wait for it
    LinkedList<Line> large;

    // An admitted transaction counts here only when its call is due. So one free place would admit
    // all waiting lines that call another participant first. For a second after several lines have
    // found it full, it therefore admits only one transaction for each answer.
    Instant rationed_until{};
    std::size_t ration = 0;

    // Rule 4: the time for which it counts as failing, unless a call succeeds.
    Instant fails_from{};
    Instant fails_until{};

    [[nodiscard]] bool has_place(Instant now) const noexcept {
        return owed < places && (ration > 0 || now >= rationed_until);
    }
    /// Rule 3: a small flow may enter a full participant.
    [[nodiscard]] bool has_room(bool is_small, Instant now) const noexcept {
        return has_place(now) || (is_small && reserved < places);
    }
    [[nodiscard]] bool is_failing(Instant now) const noexcept {
        return fails_from <= now && now < fails_until;
    }

    void note_answer(Instant now) noexcept {
        ration = owed >= places ? 1 : ration + 1;
        if (owed == places && (small.has_several() || large.has_several())) {
            rationed_until = now + std::chrono::seconds{1};
        }
        --owed;
    }
};

} // namespace concordat::core
