#pragma once

#include "coordinator/core/ids.hpp"
#include "coordinator/core/recent_work.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

namespace concordat::core {

/// What the leader has met with in its last calls.
struct ParticipantHealth {
    enum class State : std::uint8_t {
        unused,   ///< not called by this leader
        ok,       ///< it answers
        refusing, ///< it answers that it cannot work now, or lets nobody in
        silent,   ///< no response comes back
        failing   ///< it responds with errors, or with something that is no answer
    };
    State state = State::unused;
    WallTime since;
    WallTime last_call_at;  ///< when the last call ended
    std::string last_error; ///< also of a time before that
    std::size_t in_flight = 0;
    std::size_t queued = 0;
    std::size_t waiting = 0; ///< transactions that wait for it
    std::size_t lost = 0;    ///< commits that it no longer has
    WorkCounts recent;
};
using ParticipantsHealth = std::map<ParticipantName, ParticipantHealth>;

} // namespace concordat::core
