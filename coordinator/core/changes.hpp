#pragma once

// What the commands of the log have done, for those who follow it. A command may do nothing,
// because another one came first, or two things at once.

#include "coordinator/core/commands.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace concordat::core {

struct Change {
    enum class Kind : std::uint8_t {
        begun,
        precommitted,
        decided,
        finished,
        step,   ///< of a saga: what became of it, where the log says so before the decision or the
                ///< end
        skipped ///< a snapshot took the place of entries: what they did is not told
    };
    Kind kind = Kind::begun;
    LogIndex index;
    Xid xid{};                        ///< not with skipped
    std::size_t branches = 0;         ///< begun
    std::optional<Outcome> outcome{}; ///< decided
    std::string name{};               ///< step
    StepEnd how = StepEnd::done;      ///< step
};

/// A transaction of this leader was aborted.
struct Abort {
    Xid xid;
    DecisionReason reason = DecisionReason::client_aborted;
    std::vector<ParticipantName> because_of; ///< who refused, or did not vote in time
    std::string detail;
};

/// A service has contradicted the log of a saga, which may be finished. Its books may be wrong.
struct SagaAlarm {
    Xid xid;
    std::string step;
    std::string detail;
};

} // namespace concordat::core
