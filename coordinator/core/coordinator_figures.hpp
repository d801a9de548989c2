#pragma once

// What the transaction core counts.

#include "coordinator/core/duration_histogram.hpp"
#include "coordinator/core/history.hpp"
#include "coordinator/core/ids.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace concordat::core {

/// Transactions that were aborted because of one participant.
struct AbortsByParticipant {
    std::uint64_t refused = 0;
    std::uint64_t silent = 0; ///< no vote before the deadline
    double recent_ratio = 0;  ///< see WorkCounts::abort_ratio()
};

struct CutFigures {
    std::uint64_t confirmed = 0;
    std::uint64_t broken = 0;
    std::uint64_t refused = 0;
    Duration held{};
};

/// Figures for metrics, all since start except the gauges.
struct CoordinatorFigures {
    std::uint64_t started[3]{};           ///< by Protocol
    std::uint64_t decided[3][2]{};        ///< by Protocol, Outcome
    std::uint64_t decided_by_reason[8]{}; ///< by DecisionReason
    std::map<ParticipantName, AbortsByParticipant> aborts;
    std::uint64_t calls[7]{}; ///< by Operation
    std::uint64_t retries[7]{};
    DurationHistogram decision_times[3]; ///< by Protocol: from the request to the decision
    std::uint64_t prepared_in_order = 0; ///< branch after branch
    std::uint64_t late_answers_dropped = 0;
    std::uint64_t heuristic_alarms = 0; ///< commit refused, or prepared transaction lost
    std::uint64_t steps[4]{};           ///< of sagas, by StepEnd
    std::size_t steps_needing_help = 0; ///< gauge: they wait for a person
    std::size_t steps_in_doubt = 0;     ///< gauge: those of them that wait for an answer
    std::size_t sessions = 0;           ///< gauge, and the next two
    std::size_t claims_held = 0;
    std::size_t claims_waiting = 0;
    std::uint64_t sessions_expired = 0;
    std::size_t waiting_for_room = 0;  ///< gauge: transactions in the WaitingRoom
    std::size_t in_flight = 0;         ///< gauge: unfinished
    std::size_t undecided = 0;         ///< gauge
    std::size_t pending_bytes = 0;     ///< gauge: what max_pending_bytes limits
    std::size_t undelivered = 0;       ///< gauge: decided, acknowledgements missing
    std::size_t waiting_requests = 0;  ///< gauge
    std::size_t queued_calls = 0;      ///< gauge: waiting for a participant's slot
    std::size_t needing_attention = 0; ///< gauge
    std::string refuses; ///< why new transactions are refused now; empty: they are not
    /// Gauge: how long ago the oldest remembered xid ended. Nothing: none is forgotten yet.
    std::optional<Duration> xid_memory;
    CutFigures cuts;
    std::map<ParticipantName, std::size_t> lost_commits; ///< gauge
    History history;
};

} // namespace concordat::core
