#pragma once

// Which answers of a participant the node's log reports.

#include "coordinator/calls/plain/function.hpp"
#include "coordinator/calls/trouble_record.hpp"
#include "coordinator/core/participant_calls.hpp"
#include "participant-sdk/base/transport/client.hpp"

#include <optional>

namespace concordat::calls {

/// What the participant did wrong, if it did. `function` is null unless it is a plain service.
[[nodiscard]] std::optional<ParticipantTrouble> trouble_of(const core::CallResult& one,
                                                           const transport::Client::Result& answer,
                                                           const plain::Function* function);

} // namespace concordat::calls
