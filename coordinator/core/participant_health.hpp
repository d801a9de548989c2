#pragma once

#include "coordinator/core/commands.hpp"
#include "coordinator/core/ids.hpp"
#include "coordinator/core/recent_work.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace concordat::core {

/// The transactions of one caller with the same participants and a similar timeout, as one of those
/// participants sees them.
struct FlowHealth {
    std::string caller;                        ///< empty without authentication
    std::vector<ParticipantName> participants; ///< those that the transactions begin with
    Protocol protocol = Protocol::two_phase;
    Duration timeout{};      ///< of the latest transaction
    std::size_t running = 0; ///< the unfinished transactions that are not `waiting`
    std::size_t waiting = 0; ///< those that wait for room, or for their turn at this participant
    WorkCounts recent;       ///< without answers
};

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
    /// The five largest flows, the largest first. The one with the highest abort ratio is among
    /// them, or follows.
    std::vector<FlowHealth> flows;
};
using ParticipantsHealth = std::map<ParticipantName, ParticipantHealth>;

} // namespace concordat::core
